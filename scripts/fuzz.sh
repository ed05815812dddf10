#!/usr/bin/env bash
# Runs each fuzz target in the module for TIME (10s by default).
#
# Usage: scripts/fuzz.sh [TIME] [PACKAGE...]
#
# The script discovers targets by searching the test files, so new targets run automatically.
#
# `go test -fuzz` occasionally reports "context deadline exceeded" as a failure when it reaches its
# own time limit. The script ignores that error unless the fuzzer also saved a failing input.
set -euo pipefail
cd "$(dirname "$0")/.."

time="${1:-10s}"
shift || true
packages=("${@:-./...}")

log="$(mktemp)"
trap 'rm -f "$log"' EXIT

targets=0
failed=0
while read -r package dir; do
	# shellcheck disable=SC2013 # Function names contain no spaces, so word splitting is safe.
	for target in $(grep -hoE '^func Fuzz[A-Za-z0-9_]+' "$dir"/*_test.go 2>/dev/null | cut -d' ' -f2); do
		targets=$((targets + 1))
		echo "fuzz $target  ($package, $time)"
		if ! go test -tags integration -run '^$' -fuzz "^${target}\$" -fuzztime "$time" "$package" >"$log" 2>&1 </dev/null; then
			if grep -q 'Failing input written to' "$log" || ! grep -q 'context deadline exceeded' "$log"; then
				cat "$log"
				failed=$((failed + 1))
			fi
		elif ! grep -q '^fuzz: elapsed' "$log"; then
			echo "$target did not run: does it need a build tag?"
			failed=$((failed + 1))
		fi
	done
done < <(go list -tags integration -f '{{.ImportPath}} {{.Dir}}' "${packages[@]}")

echo "fuzz: $targets targets, $failed failed"
[ "$failed" -eq 0 ]
