#!/usr/bin/env bash
# Guess: A RESP3 client that converts a map with two integer keys to a Go map either keeps both
#        entries or returns an error.
# Seen:  rueidis v1.0.80 reads each key as a string, which is empty for integers. ToAny and AsStrMap
#        return a single entry with the key "" and silently discard the others. AsMap returns an
#        error. Redis sends such maps in script replies, for example for redis.setresp(3); return
#        {map = {[1] = "one", [2] = "two"}}.
set -euo pipefail
dir=$(mktemp -d)
trap 'chmod -R u+w "$dir"; rm -rf "$dir"' EXIT
cd "$dir"
cat > main.go <<'GO'
package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/redis/rueidis"
)

// serve replies to HELLO and EVAL on one connection as Redis does.
func serve(l net.Listener) {
	c, err := l.Accept()
	if err != nil {
		return
	}
	lines := bufio.NewScanner(c)
	for lines.Scan() {
		switch strings.ToUpper(lines.Text()) {
		case "HELLO":
			fmt.Fprint(c, "%2\r\n+version\r\n+7.2.0\r\n+proto\r\n:3\r\n")
		case "CLIENT":
			fmt.Fprint(c, "+OK\r\n")
		case "EVAL":
			fmt.Fprint(c, "%2\r\n:1\r\n+one\r\n:2\r\n+two\r\n")
		}
	}
}

func main() {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go serve(l)
	client, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{l.Addr().String()}, ForceSingleClient: true, DisableCache: true,
	})
	if err != nil {
		panic(err)
	}
	reply := client.Do(context.Background(), client.B().Arbitrary("EVAL", "script", "0").Build())
	v, err := reply.ToAny()
	fmt.Printf("%v %v\n", v, err)
}
GO
go mod init example >/dev/null 2>&1
go get github.com/redis/rueidis@v1.0.80 >/dev/null 2>&1
got=$(timeout 60 go run .)
echo "sent:     1 => one, 2 => two"
echo "received: $got"
[ "$got" = "map[:two] <nil>" ]
