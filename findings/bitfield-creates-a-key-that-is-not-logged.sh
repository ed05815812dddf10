#!/usr/bin/env bash
# Guess: With appendfsync always, a server has the same data after a clean restart.
# Seen:  In Redis 8.8.0 and Valkey 9.1.0, a BITFIELD whose only write is rejected by OVERFLOW FAIL
#        still creates a zero-filled key, but is not logged. A later APPEND extends that value, so
#        it is 2 bytes long before the restart and 1 byte long afterward.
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
  ask BITFIELD k OVERFLOW FAIL INCRBY u2 0 10 >/dev/null
  before=$(ask APPEND k x)
  stop
  start $server
  after=$(ask STRLEN k)
  stop
  echo "$server: $before bytes before the restart, $after after it"
  [ "$before $after" = "2 1" ]
done
