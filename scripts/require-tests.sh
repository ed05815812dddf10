#!/usr/bin/env bash
# Runs a command that calls go test, and fails if no test has run:  scripts/require-tests.sh go test -run Name ./pkg
#
# go test itself succeeds if -run matches nothing, for example after a test was renamed or got a build tag.
set -euo pipefail

log="$(mktemp)"
trap 'rm -f "$log"' EXIT

"$@" | tee "$log"
if ! awk '$1 == "ok" && !/no tests to run/ { ran = 1 } END { exit !ran }' "$log"; then
	echo "no test has run; check the pattern and the build tags of: $*" >&2
	exit 1
fi
