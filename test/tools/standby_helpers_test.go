//go:build integration || long

package tools

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

const waitLimit = 2 * time.Minute

// start starts a cluster, or a standalone node if nodes is 1, and returns a client for it.
func start(t *testing.T, nodes, partitions int, options ...func(*vegadb.Config)) (*vegadb.DevCluster, *client.Client) {
	t.Helper()
	c := vegadbtest.StartCluster(t, nodes,
		append(options, inprocess.StandaloneIfAlone(nodes), func(c *vegadb.Config) { c.Partitions = partitions })...)
	return c, connect(t, c.Addrs()...)
}

// A node is a single node that keeps its address across restarts.
type node struct {
	*vegadb.Node
	db      *client.Client
	dir     string
	restart func(options ...func(*vegadb.Config))
}

func startNode(t *testing.T, partitions int) *node {
	n := &node{}
	dir := t.TempDir()
	address := "127.0.0.1:0"
	n.restart = func(options ...func(*vegadb.Config)) {
		if n.Node != nil {
			vegadbtest.Stop(t, n.Node)
		}
		n.Node = vegadbtest.Start(t, append(options, func(c *vegadb.Config) {
			c.InMemory = false
			c.DataDir = dir
			c.Addr = address
			c.Partitions = partitions
			c.Fsync = "never"
		})...)
	}
	n.dir = dir
	n.restart()
	address = n.Addr()
	n.db = connect(t, address)
	return n
}

// run executes commands that must succeed, and returns the last reply.
func run(t *testing.T, db *client.Client, commands ...[]any) (reply any) {
	t.Helper()
	for _, c := range commands {
		var err error
		if reply, err = db.Do(t.Context(), c[0].(string), c[1:]...); err != nil {
			t.Fatalf("the command %.100v failed: %v", c, err)
		}
	}
	return reply
}

// words builds a command for run from its name and arguments.
func words(all ...any) []any { return all }

// dial opens a RESP connection.
func dial(t *testing.T, address string) *redis.Conn {
	t.Helper()
	c, err := (&redis.Server{Dialer: bubble.Dialer(t), Address: address, Timeout: waitLimit}).Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// A runningFollower is a standby.Follower that runs in its own goroutine. It copies a source
// cluster to a read-only standby cluster and keeps the standby up to date.
type runningFollower struct {
	*standby.Follower
	t      *testing.T
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

func startFollower(t *testing.T, f *standby.Follower) *runningFollower {
	ctx, cancel := context.WithCancel(t.Context())
	f.Logf = t.Logf
	r := &runningFollower{Follower: f, t: t, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.err = f.Run(ctx)
	}()
	t.Cleanup(r.stop)
	return r
}

func (f *runningFollower) stop() {
	f.cancel()
	<-f.done
}

// result waits for Run to return without being canceled, and returns its error.
func (f *runningFollower) result() error {
	f.t.Helper()
	select {
	case <-f.done:
	case <-time.After(waitLimit):
		f.t.Fatal("timed out waiting for the follower to exit")
	}
	return f.err
}

// await waits until the follower reports that the standby has all earlier writes.
func (f *runningFollower) await() {
	f.t.Helper()
	goal := time.Now().Add(25 * time.Millisecond) // allow for error in the node's clock
	suite.EventuallySucceeds(f.t, func() error {
		select {
		case <-f.done:
			f.t.Fatalf("the follower exited unexpectedly: %v", f.err)
		default:
		}
		if s := f.Status(); s.Complete.Before(goal) {
			return fmt.Errorf("the follower is behind: %+v", s)
		}
		return nil
	})
}

// awaitEqual waits until both clusters contain the same data, ignoring keys that are about to
// expire.
func (f *runningFollower) awaitEqual() {
	f.t.Helper()
	f.await()
	suite.EventuallySucceeds(f.t, func() error { return diffClusters(f.t.Context(), f.Source, f.Target) })
}

// A storedValue is a key's value and expiration time. If typed is set, bytes holds a DUMP payload
// rather than a plain string.
type storedValue struct {
	bytes    string
	typed    bool
	expireAt int64
}

// diffClusters returns an error that describes one difference between the two clusters, or nil if
// they are equal. It ignores the standby's state key and keys that expire within a second.
func diffClusters(ctx context.Context, source, target *client.Client) error {
	var all [2]map[string]storedValue
	var errs [2]error
	var wg sync.WaitGroup
	soon := time.Now().Add(time.Second).UnixMilli()
	for i, db := range []*client.Client{source, target} {
		all[i] = map[string]storedValue{}
		wg.Go(func() {
			_, errs[i] = backup.Scan(ctx, db, backup.Options{}, func(e backup.Entry) error {
				if string(e.Key) != standby.Key && (e.ExpireAt == 0 || e.ExpireAt > soon) {
					all[i][string(e.Key)] = storedValue{string(e.Value), e.Typed, e.ExpireAt}
				}
				return nil
			})
		})
	}
	wg.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	for key, want := range all[0] {
		if got, ok := all[1][key]; !ok || !got.equal(want) {
			return fmt.Errorf("key %q = %.200q on the target, want %.200q", key, fmt.Sprint(got), fmt.Sprint(want))
		}
		delete(all[1], key)
	}
	for key := range all[1] {
		return fmt.Errorf("key %q exists only on the standby", key)
	}
	return nil
}

// equal reports whether two values have the same contents. Equal collections may have different
// DUMP payloads, so payloads that differ are decoded and compared.
func (v storedValue) equal(other storedValue) bool {
	if v == other || !v.typed || !other.typed || v.expireAt != other.expireAt {
		return v == other
	}
	a, errA := new(rdb.Restorer).RestoreAtMost([]byte(v.bytes), 0)
	b, errB := new(rdb.Restorer).RestoreAtMost([]byte(other.bytes), 0)
	return errA == nil && errB == nil && types.Table().Equal(a, b)
}
