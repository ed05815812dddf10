# What every program needs: checks that end the program when they fail.

# shows STEP PATTERN COMMAND… runs the command. Its output must match the pattern and have no error. Exit code 124 is that of timeout.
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
