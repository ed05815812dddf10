#!/usr/bin/env bash
# Guess: Every command receives exactly one reply, so SET with GET and an invalid digest returns
#        only an error.
# Seen:  Redis 8.8.0 sends the old value followed by the error. The client mistakes the error for
#        the reply to its next command.
set -euo pipefail
dir=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill "$pid" 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/redis" -c conda-forge redis-server=8.8.0 >/dev/null
ask() { redis/bin/redis-cli -s "$dir/socket" "$@"; }
redis/bin/redis-server --port 0 --unixsocket "$dir/socket" --save "" >/dev/null &
pid=$!
for _ in $(seq 100); do [ "$(ask ping 2>/dev/null)" = PONG ] && break; sleep 0.1; done
ask SET k old >/dev/null
seen=$(printf 'SET k new IFDEQ abc GET\nPING\n' | ask)
echo "$seen"
[ "$seen" = $'old\nERR must be exactly 16 hexadecimal characters' ]
