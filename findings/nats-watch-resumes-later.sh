#!/usr/bin/env bash
# Guess: Resuming a watch on a NATS key-value bucket from a discarded revision returns an error, as
#        etcd does after a compaction.
# Seen:  nats-server 2.12.1 with nats.go 1.56.0 does not return an error. The watch starts at the
#        oldest remaining revision, with no indication that updates were missed. This script puts 10
#        values into a bucket that retains 2, and a watch that resumes from revision 3 receives only
#        9 and 10.
set -euo pipefail
dir=$(mktemp -d)
trap 'chmod -R u+w "$dir"; rm -rf "$dir"' EXIT
cd "$dir"
cat > main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	s := must(server.NewServer(&server.Options{Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: os.Args[1], NoLog: true, NoSigs: true}))
	s.Start()
	s.ReadyForConnections(10 * time.Second)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	js := must(jetstream.New(must(nats.Connect(s.ClientURL()))))
	bucket := must(js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "example", History: 2}))
	for i := range 10 {
		must(bucket.Put(ctx, "key", []byte{byte(i)}))
	}
	watch := must(bucket.Watch(ctx, "key", jetstream.ResumeFromRevision(3), jetstream.IncludeHistory()))
	for update := range watch.Updates() { // nil marks the end of the existing values
		if update == nil {
			break
		}
		fmt.Print(update.Revision(), " ")
	}
}
GO
go mod init example >/dev/null 2>&1
go get github.com/nats-io/nats-server/v2@v2.12.1 github.com/nats-io/nats.go@v1.56.0 >/dev/null 2>&1
go mod tidy >/dev/null 2>&1
got=$(go run . "$dir/data")
echo "revisions from 3 on: $got"
[ "$got" = "9 10 " ]
