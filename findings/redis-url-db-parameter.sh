#!/usr/bin/env bash
# Guess: The same URL selects the same database in every client library.
# Seen:  With "redis://cache/?db=3", go-redis 9.21.0 and ioredis 6.2.0 use database 3, but
#        node-redis 6.4.0 silently ignores the parameter and uses database 0. If the URL has both a
#        path and a parameter, as in "redis://cache/2?db=3", go-redis uses database 3 and the other
#        two use database 2. Only a path alone ("redis://cache/3") means the same in all three.
set -euo pipefail
dir=$(mktemp -d)
trap 'chmod -R u+w "$dir"; rm -rf "$dir"' EXIT
cd "$dir"
npm install --silent --no-fund --no-audit --ignore-scripts ioredis@6.2.0 redis@6.4.0
cat > main.go <<'GO'
package main

import (
	"fmt"
	"os"

	"github.com/redis/go-redis/v9"
)

func main() {
	for _, url := range os.Args[1:] {
		o, err := redis.ParseURL(url)
		if err != nil {
			panic(err)
		}
		fmt.Print(o.DB, " ")
	}
}
GO
go mod init example >/dev/null 2>&1
go get github.com/redis/go-redis/v9@v9.21.0 >/dev/null 2>&1
urls=("redis://cache/3" "redis://cache/?db=3" "redis://cache/2?db=3")
go_redis=$(go run . "${urls[@]}")
# Neither of these connects.
ioredis=$(node -e 'const Redis = require("ioredis");
  console.log(process.argv.slice(1).map(url => new Redis(url, { lazyConnect: true }).options.db).join(" "));' "${urls[@]}")
node_redis=$(node -e 'const { createClient } = require("redis");
  console.log(process.argv.slice(1).map(url => createClient({ url }).options.database ?? 0).join(" "));' "${urls[@]}")
echo "database of:  ${urls[*]}"
echo "go-redis:     $go_redis"
echo "ioredis:      $ioredis"
echo "node-redis:   $node_redis"
[ "$go_redis" = "3 3 3 " ] && [ "$ioredis" = "3 3 2" ] && [ "$node_redis" = "3 0 2" ]
