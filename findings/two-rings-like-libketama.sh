#!/usr/bin/env bash
# Guess: Two libraries that both claim to implement libketama's algorithm map a key to the same
#        server.
# Seen:  With five servers, hashring 3.2.0 (npm) and github.com/serialx/hashring (2020-07-27) agree
#        on 396 of 2,000 keys, which is no better than chance. If services in two languages share a
#        cache through these libraries, four out of five lookups and deletions go to the wrong
#        server.
set -euo pipefail
dir=$(mktemp -d)
trap 'chmod -R u+w "$dir"; rm -rf "$dir"' EXIT
cd "$dir"
npm install --silent --no-fund --no-audit --ignore-scripts hashring@3.2.0
cat > main.go <<'GO'
package main

import (
	"fmt"

	"github.com/serialx/hashring"
)

func main() {
	ring := hashring.New([]string{"cache1", "cache2", "cache3", "cache4", "cache5"})
	for i := range 2000 {
		server, _ := ring.GetNode(fmt.Sprint("user:", i))
		fmt.Println(server)
	}
}
GO
go mod init example >/dev/null 2>&1
go get github.com/serialx/hashring@v0.0.0-20200727003509-22c0c7ab6b1b >/dev/null 2>&1
go run . > go.txt
node -e 'const HashRing = require("hashring");
  const ring = new HashRing(["cache1", "cache2", "cache3", "cache4", "cache5"]);
  for (let i = 0; i < 2000; i++) console.log(ring.get("user:" + i));' > node.txt
same=$(paste go.txt node.txt | awk '$1 == $2' | wc -l)
echo "the same server for $same of $(wc -l < go.txt) keys"
[ "$same" = 396 ]
