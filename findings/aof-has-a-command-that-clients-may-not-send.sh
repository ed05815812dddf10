#!/usr/bin/env bash
# Guess: The commands in an append-only file can be sent by an ordinary client to a server of the
#        same version.
# Seen:  Redis 8.8.0 and Valkey 9.1.0 log "XADD s MAXLEN ~ 5 LIMIT 10 1-1 a b" as "XADD s MAXLEN = 1
#        LIMIT 10 1-1 a b". Both reject that command from a client with "LIMIT cannot be used
#        without the special ~ option", so replaying the file with redis-cli --pipe loses these
#        entries.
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
  ask XADD s MAXLEN '~' 5 LIMIT 10 1-1 a b >/dev/null
  cp $server.data/appendonlydir/*.incr.aof commands
  ask FLUSHALL >/dev/null
  replies=$(ask --pipe <commands 2>&1 || true)
  entries=$(ask XLEN s)
  echo "$server logs: $(grep -v '^[$*]' commands | tr -d '\r' | xargs); replayed: $entries entries"
  grep 'LIMIT cannot be used' <<<"$replies"
  [ "$entries" = 0 ]
  stop
done
