#!/usr/bin/env bash
# Guess: A client library computes the same Redis Cluster slot as the server for every key.
# Seen:  cluster-key-slot 1.1.2, the npm package that ioredis 5 and node-redis 4 and 5 use for
#        routing, computes a different slot if an empty hash tag is followed by another brace. Redis
#        hashes the whole key "foo{}{bar}" (CLUSTER KEYSLOT returns 8363 in Redis 7.0.15), but the
#        library does not. Every request for such a key is redirected.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
npm install --silent --no-fund --no-audit --ignore-scripts cluster-key-slot@1.1.2

got=$(node -e '
  const slot = require("cluster-key-slot");
  console.log(["foo{}", "{}foo", "foo{bar}", "foo{}{bar}"].map(slot).join(" "));')
# The slots that Redis 7.0.15 returns for the same keys.
redis="5542 9500 5061 8363"
echo "cluster-key-slot 1.1.2: $got"
echo "redis 7.0.15:           $redis"
[ "$got" = "5542 9500 5061 4015" ]
