//go:build redis

package differential

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A Follower migrates data by replicating a running Redis server into VegaDB. That server sends
// SELECT in its replication stream only when the database changes, so a Follower that resumes where
// another one stopped must restore the current database itself. The test runs three Followers in
// turn, and checks that a write to database 3 reaches the same database each time.
func TestFollow_NewFollowerContinuesInTheSameDatabase(t *testing.T) {
	for _, program := range servers() {
		t.Run(strings.ReplaceAll(strings.Trim(filepath.Dir(filepath.Dir(program)), "/"), "/", "-"), func(t *testing.T) {
			port := freePort(t)
			// By default, Redis waits several seconds for more replicas before it sends a snapshot.
			realredis.StartProgram(t, program, "--port", port, "--repl-diskless-sync-delay", "0")
			source := redis.Server{Address: "127.0.0.1:" + port}
			node := vegadbtest.Start(t)
			target := redis.Server{Address: node.Addr()}
			db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			old := resptest.Dial(t, source.Address)
			vega := resptest.Dial(t, target.Address)
			// All writes go to database 3, so only the first Follower sees a SELECT in the stream.
			old.Do("SELECT", "3")
			vega.Do("SELECT", "3")
			for _, value := range []string{"first", "second", "third"} {
				f := follow.New(follow.Options{
					Source: source, Target: target, Client: db, Logf: t.Logf,
					Load: loader.LoadOptions{Store: loader.StoreIn(db, false)},
				})
				ctx, cancel := context.WithCancel(t.Context())
				done := make(chan error)
				go func() { done <- f.Run(ctx) }()
				for f.Status().Phase != follow.Following {
					time.Sleep(time.Millisecond)
				}
				// Wait so that the SET comes after the Follower's gap, the range of commands that
				// the previous Follower may already have executed.
				time.Sleep(300 * time.Millisecond)
				old.Do("SET", "k", value)
				for deadline := time.Now().Add(10 * time.Second); !strings.Contains(string(vega.Do("GET", "k")),
					value); time.Sleep(time.Millisecond) {
					if time.Now().After(deadline) {
						t.Errorf("GET k in database 3 = %q, want %q", vega.Do("GET", "k"), value)
						break
					}
				}
				cancel()
				<-done
			}
		})
	}
}
