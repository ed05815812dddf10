#!/usr/bin/env bash
# Fails if a Go file is not formatted.
set -euo pipefail
cd "$(dirname "$0")/.."

files="$(gofmt -l ./*.go bench client cmd examples internal lab learn packaging scripts sim test vegadbtest)"
if [ -n "$files" ]; then
	printf 'not formatted (run: gofmt -w FILE):\n%s\n' "$files"
	exit 1
fi
