#!/usr/bin/env bash
# Guess: Redis and Valkey return the same members for the same sorted set range.
# Seen:  With a negative LIMIT offset, Redis 8.8.0 returns nothing. Valkey 9.1.0 also returns
#        nothing if the set is encoded as a listpack, but returns members if the same set is encoded
#        as a skip list.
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
seen=
for server in redis valkey; do
  start $server
  for entries in 128 1; do
    ask CONFIG SET zset-max-listpack-entries $entries >/dev/null
    ask ZADD z$entries 0 a 0 b 0 c 0 d >/dev/null
    members=$(ask ZRANGE z$entries + - BYLEX REV LIMIT -2 1)
    echo "$server, $(ask OBJECT ENCODING z$entries): [$members]"
    seen+=${#members}
  done
  stop
done
[ "$seen" = 0001 ]
