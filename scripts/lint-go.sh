#!/usr/bin/env bash
# Runs gofmt, go vet and staticcheck on every Go file of every module, including the tests. Use
# `make lint-go`, which installs staticcheck and passes its path as the only argument.
#
# No single build contains all files, so each module is checked in several configurations. A
# configuration checks only the packages in which it sees a file that no earlier one has seen. The
# script fails if a file is left over, so a new build tag must be added to the list below.
#
# Most of the time goes into compiling and analyzing dependencies. The checks that share few of them
# with the tests are therefore skipped while the files that they check are unchanged: those of other
# platforms, and those of the modules in rarely_changed. scripts/lint-go.sum records the checksums of
# the files with which they last passed, so commit it when this script updates it. LINT=all skips
# nothing, and also finds the errors that a change to an imported package causes.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
staticcheck=$1

# Each configuration consists of the staticcheck rules, the build tags and the environment. The
# rules are either "all", as in the nearest staticcheck.conf, or "bugs", which omits style rules.
#
# Both linters compile every dependency, and that takes most of the time. The first configuration is
# therefore the one that .ci/run tests, so that the tests reuse its compiled code. UNOPTIMIZED
# names the packages that a configuration cannot share with the tests.
system_tests=container,goredis,memory,operations,platforms,prometheus,record,redis,release,seaweedfs,upgrade,valkey
configurations=(
	"all integration,simulator"
	"all long,scale"
	"bugs integration,$system_tests"
	"all integration,invariants,mutants,simulated UNOPTIMIZED=github.com/prakashpandey/vegadb/..."
	"bugs integration CGO_ENABLED=1 SKIPPABLE=1"
	"bugs integration GOOS=darwin GOARCH=arm64 UNOPTIMIZED=all SKIPPABLE=1"
	"bugs integration GOOS=windows UNOPTIMIZED=all SKIPPABLE=1"
	"bugs integration GOOS=js GOARCH=wasm UNOPTIMIZED=all SKIPPABLE=1"
)
rarely_changed=" bench test/kubernetes test/programs "
checksums=$root/scripts/lint-go.sum
export GOOS=linux GOARCH=amd64 CGO_ENABLED=0
# Staticcheck caches its findings with absolute paths, and -trimpath keeps the directory out of the
# cache's keys. Findings from another checkout would match no file here, and could not be merged.
export STATICCHECK_CACHE=$root/dist/staticcheck-cache

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
status=0

# sources NAME lists the files of the source tree that match NAME.
sources() {
	find "$root" \( -path "$root/dist" -o -name .git -o -name node_modules \) -prune -o -name "$1" -print
}

# unchanged NAME reports whether the check NAME has already passed with the files that standard input
# lists, and with the same linters. Either way, it notes the files' current checksum.
unchanged() {
	local line
	line=$(
		cd "$root"
		{ cat && printf '%s\n' "$root"/{go.mod,staticcheck.conf,scripts/lint-go.sh}; } | sed "s,^$root/,," |
			LC_ALL=C sort -u | xargs cksum | cat - <("$staticcheck" -version) | cksum | cut -d' ' -f1
	)
	echo "$line $1" >>"$work/checksums"
	[ "${LINT-}" != all ] && grep -qxF "$line $1" "$checksums" && echo "-- $1: unchanged"
}

# lint RULES TAGS [NAME=VALUE...] checks the module in the current directory in one configuration.
lint() (
	rules=$1
	tags=$2
	for setting in "${@:3}"; do
		export "${setting?}"
	done
	if [ -n "${UNOPTIMIZED-}" ]; then
		export GOFLAGS="${GOFLAGS-} '-gcflags=$UNOPTIMIZED=-N -l -dwarf=false'"
	fi

	print='{{$.Dir}}/{{.}}{{"\t"}}{{$.ImportPath}}{{"\n"}}{{end}}'
	format="{{range .GoFiles}}$print{{range .CgoFiles}}$print"
	format+="{{range .TestGoFiles}}$print{{range .XTestGoFiles}}$print"
	go list -e -tags "$tags" -f "$format" ./... >"$work/listed" || return
	packages=$(awk -F '\t' 'FILENAME == ARGV[1] {seen[$1]; next} NF && !($1 in seen) {print $2}' \
		"$work/seen" "$work/listed" | uniq)
	if [ -z "$packages" ]; then
		return
	fi
	cut -f1 "$work/listed" >>"$work/seen"
	if [ -n "${SKIPPABLE-}" ] &&
		awk -F '\t' 'FILENAME == ARGV[1] {checked[$1]; next} $2 in checked {print $1}' \
			<(echo "$packages") "$work/listed" | unchanged "$name $GOOS cgo=$CGO_ENABLED"; then
		return
	fi

	echo "-- $name: $*, after $SECONDS s"
	# shellcheck disable=SC2086 # one argument per package
	{
		go vet -tags "$tags" $packages || status=1
		if [ "$rules" = bugs ]; then
			GOGC=400 "$staticcheck" -tags "$tags" -checks 'SA*' $packages || status=1
		else
			GOGC=400 "$staticcheck" -tags "$tags" -f binary $packages >>"$work/findings" || status=1
		fi
	}
	return $status
)

unformatted=$(sources '*.go' | tr '\n' '\0' | xargs -0 gofmt -l)
if [ -n "$unformatted" ]; then
	printf 'not formatted (run: gofmt -w FILE):\n%s\n' "$unformatted"
	status=1
fi

touch "$work/seen"
export GOWORK=$work/go.work
while read -r module; do
	cd "$module"
	name=.${module#"$root"}
	if [[ $rarely_changed == *" ${name#./} "* ]]; then
		find "$module" -name '*.go' -o -name go.mod -o -name staticcheck.conf >"$work/files"
		if unchanged "$name" <"$work/files"; then
			cat "$work/files" >>"$work/seen"
			continue
		fi
	fi
	# The workspace below would hide a dependency that is missing from the module's own files.
	GOWORK=off go list -deps -test -tags "integration,long,$system_tests" ./... >/dev/null || status=1
	# With -trimpath, Go would compile the server again for every module that depends on it. In a
	# workspace, the modules share the compiled code and the results of its analysis.
	rm -f "$GOWORK"
	go work init "$module"
	go work use "$root"
	: >"$work/findings"
	for configuration in "${configurations[@]}"; do
		read -ra words <<<"$configuration"
		lint "${words[@]}" || status=1
	done
	# Merging reports code as unused only if it is unused in every configuration that contains it.
	"$staticcheck" -merge <"$work/findings" || status=1
done < <(sources go.mod | sed 's,/go.mod$,,' | sort)

# The files below sim/seeded compile only as part of, or against, the simulator's patched runtime.
missed=$(sources '*.go' | grep -Ev '/sim/seeded/(_maps|_runtime|testdata)/' | grep -vxFf "$work/seen" || true)
if [ -n "$missed" ]; then
	printf 'not part of any configuration in scripts/lint-go.sh:\n%s\n' "$missed"
	status=1
fi
if [ $status = 0 ]; then
	cp "$work/checksums" "$checksums"
fi
exit $status
