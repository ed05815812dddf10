#!/usr/bin/env bash
# Runs the go command with the race detector enabled, and works around Go issue 78156.
#
# Usage: scripts/go-race.sh test ./pkg
#
# In Go 1.26, all timers of a synctest bubble share one context of the race detector. A goroutine that
# receives from a timer that is already due runs that timer itself, so two such goroutines can use the
# context concurrently, which crashes the test. The overlay gives those timers the context of their
# processor, as timers outside a bubble have.
set -euo pipefail

dir="$(cd "$(dirname "$0")/.." && pwd)/dist/race"
mkdir -p "$dir"
# Overlays may not replace files in the module cache, which holds downloaded toolchains.
ln -sfn "$(go env GOROOT)" "$dir/go"
source=$dir/go/src/runtime/time.go
sed '/^func (t \*timer) unlockAndRun(/,/^}/{
	/var tsLocal \*timers/{n; s/bubble == nil/& || t.ts == nil/;}
	/throw("unexpected racectx")/{n; n; s/bubble == nil/& || ts == nil/;}
}' "$source" >"$dir/time.go.txt"
printf '{"Replace": {"%s": "%s"}}\n' "$source" "$dir/time.go.txt" >"$dir/overlay.json"

export GOROOT=$dir/go CGO_ENABLED=1 GOFLAGS="${GOFLAGS-} -race '-overlay=$dir/overlay.json'"
exec "$GOROOT/bin/go" "$@"
