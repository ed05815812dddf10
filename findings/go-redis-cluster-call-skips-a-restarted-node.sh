#!/usr/bin/env bash
# Guess: A cluster client call that still has retries left succeeds once the slot's master has
#        restarted.
# Seen:  go-redis v9.24.1 uses up the remaining retries without dialing that address again. It
#        returns the original "connection refused" error seconds after a newer call on the same
#        client has succeeded there (Redis 8.8.0). If the options specify any Dialer, the call
#        succeeds. The 9.24.0 release notes describe the dialing rule.
set -euo pipefail
dir=$(mktemp -d)
trap 'chmod -R u+w "$dir"; rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/redis" -c conda-forge redis-server=8.8.0 >/dev/null
cat > main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"time"

	"github.com/redis/go-redis/v9"
)

const addr = "127.0.0.1:17391"

var ctx = context.Background()

// start runs a one-node cluster and waits until it accepts a write.
func start() (stop func()) {
	server := exec.Command("redis/bin/redis-server", "--bind", "127.0.0.1", "--port", "17391", "--save", "",
		"--cluster-enabled", "yes", "--cluster-announce-ip", "127.0.0.1")
	if err := server.Start(); err != nil {
		panic(err)
	}
	c := redis.NewClient(&redis.Options{Addr: addr})
	defer c.Close()
	for i := 0; i < 50 && c.Set(ctx, "k", "v", 0).Err() != nil; i++ {
		c.Do(ctx, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
		time.Sleep(100 * time.Millisecond)
	}
	return func() {
		server.Process.Kill()
		server.Wait()
	}
}

func try(name string, o redis.ClusterOptions) {
	o.Addrs = []string{addr}
	o.MaxRedirects = 20
	o.MinRetryBackoff = 500 * time.Millisecond
	o.MaxRetryBackoff = 500 * time.Millisecond
	c := redis.NewClusterClient(&o)
	defer c.Close()
	stop := start()
	c.Set(ctx, "k", "v", 0)
	stop()
	old := make(chan error, 1)
	go func() { old <- c.Set(ctx, "k", "v", 0).Err() }()
	time.Sleep(2 * time.Second)
	stop = start()
	defer stop()
	newer := c.Set(ctx, "k", "v", 0).Err()
	since := time.Now()
	err := <-old
	fmt.Printf("%s: newer call %v; old call %v; seconds later: %v\n", name, newer, err, time.Since(since) > 2*time.Second)
}

func main() {
	try("default", redis.ClusterOptions{})
	try("dialer", redis.ClusterOptions{Dialer: new(net.Dialer).DialContext})
}
GO
go mod init example >/dev/null 2>&1
go get github.com/redis/go-redis/v9@v9.24.1 >/dev/null 2>&1
go build -o try .
seen=$(timeout 120 ./try 2>/dev/null)
echo "$seen"
[ "$seen" = "default: newer call <nil>; old call dial tcp 127.0.0.1:17391: connect: connection refused; seconds later: true
dialer: newer call <nil>; old call <nil>; seconds later: false" ]
