# Shared helpers for the shell programs. A failed check exits the program.
# shellcheck shell=sh

# shows STEP PATTERN COMMAND… runs the command and checks that its output matches PATTERN and
# contains no errors. Exit code 124 is accepted because it means that timeout(1) stopped the
# command.
shows() {
	step=$1 pattern=$2
	shift 2
	"$@" >step.log 2>&1
	code=$?
	if { [ $code != 0 ] && [ $code != 124 ]; } || grep -aqE '^(\(error\)|ERR|WRONG|NOPERM)|rror:|nknown (sub)?command' step.log || ! grep -aqE "$pattern" step.log; then
		cat step.log
		echo "FAIL $step: exit code $code, want $pattern, got $(tail -n 1 step.log)"
		exit 1
	fi
	echo "ok $step"
}
