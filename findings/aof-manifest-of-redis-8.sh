#!/usr/bin/env bash
# Guess: Each line in the manifest of an append-only directory is "file NAME seq N type T", as in
#        Redis 7.
# Seen:  Redis 8.8.0 appends "startoffset N" to the line for an incremental file, and "endoffset N"
#        at shutdown. Valkey 9.1.0 does not. The manifest has no version number. A reader that
#        treats the last word as the type finds only the base file and misses all later writes.
set -euo pipefail
dir=$(mktemp -d)
pid=
trap '[ -z "$pid" ] || kill "$pid" 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/redis" -c conda-forge redis-server=8.8.0 >/dev/null
micromamba create -y -q -p "$dir/valkey" -c conda-forge valkey-server=9.1.0 >/dev/null
ask() { redis/bin/redis-cli -s "$dir/socket" "$@"; }
start() {
  mkdir -p "$1.data"
  "$1/bin/$1-server" --port 0 --unixsocket "$dir/socket" --dir "$1.data" --save "" --appendonly yes --appendfsync always >/dev/null &
  pid=$!
  for _ in $(seq 100); do [ "$(ask ping 2>/dev/null)" = PONG ] && break; sleep 0.1; done
}
stop() { kill "$pid"; wait "$pid"; pid=; }
for server in redis valkey; do
  start $server
  ask SET a 1 >/dev/null
  stop
  echo "$server: $(grep incr $server.data/appendonlydir/*.manifest)"
done
grep -qE 'type i startoffset [0-9]+ endoffset [0-9]+$' redis.data/appendonlydir/*.manifest
grep -qE 'type i$' valkey.data/appendonlydir/*.manifest
