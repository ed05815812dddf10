#!/usr/bin/env bash
# Runs a command that invokes go test, and fails if no tests ran.
#
# Usage: scripts/require-tests.sh go test -run Name ./pkg
#
# go test succeeds even if -run matches nothing, which can happen unnoticed after a test is renamed
# or moved behind a build tag.
set -euo pipefail

log="$(mktemp)"
trap 'rm -f "$log"' EXIT

"$@" | tee "$log"
if ! awk '$1 == "ok" && !/no tests to run/ { ran = 1 } END { exit !ran }' "$log"; then
	echo "no tests ran; check the -run pattern and build tags in: $*" >&2
	exit 1
fi
