#!/usr/bin/env bash
# Runs gofmt, go vet and staticcheck on every Go file of every module, including the tests. Use
# `make lint-go`, which installs staticcheck and passes its path as the only argument.
#
# No single build contains all files, so each module is checked in several configurations. A
# configuration checks only the packages in which it sees a file that no earlier one has seen. The
# script fails if a file is left over, so a new build tag must be added to the list below.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
staticcheck=$1

# Each configuration consists of the staticcheck rules, the build tags and the environment. The
# rules are either "all", as in the nearest staticcheck.conf, or "bugs", which omits style rules.
#
# Both linters compile every dependency, and that takes most of the time. The first configuration is
# therefore the one that .ci/run tests, so that the tests reuse its compiled code. The last four
# share nothing with the tests, so they turn off the optimizer.
system_tests=container,goredis,memory,operations,platforms,prometheus,record,redis,release,seaweedfs,upgrade,valkey
configurations=(
	"all integration,simulator"
	"all long,scale"
	"bugs integration,$system_tests"
	"bugs integration CGO_ENABLED=1"
	"all faketime,integration,invariants,mutants,race UNOPTIMIZED=1"
	"bugs integration GOOS=darwin GOARCH=arm64 UNOPTIMIZED=1"
	"bugs integration GOOS=windows UNOPTIMIZED=1"
	"bugs integration GOOS=js GOARCH=wasm UNOPTIMIZED=1"
)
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

# lint RULES TAGS [NAME=VALUE...] checks the module in the current directory in one configuration.
lint() (
	rules=$1
	tags=$2
	for setting in "${@:3}"; do
		export "${setting?}"
	done
	if [ -n "${UNOPTIMIZED-}" ]; then
		export GOFLAGS="${GOFLAGS-} '-gcflags=all=-N -l -dwarf=false'"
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

	echo "-- ${PWD##*/}: $*, after $SECONDS s"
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
exit $status
