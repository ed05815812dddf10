//go:build integration || long

package embedded

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that pipelines keep their order while leadership is transferred between nodes and
// partitions are split. The proxy (the part of a node or router that forwards requests) sends a
// connection's requests as a stream, without waiting for each reply, so many requests are in flight
// when their destination changes.
//
// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts three
// nodes whose keys are divided into n partitions, each replicated by its own Raft group.
// admin.Admin sends an operator's request: "transfer" moves a partition's leadership to a node, and
// "split" divides a partition in two. awaitPartitions waits until the cluster has the given number
// of partitions. longTimeoutClient returns a go-redis client that never retries, so that it cannot
// hide a failure.

// Each node is the leader for a while, so the pipelines sent to its client port alternate between
// local execution and forwarding.
func TestClientPort_PipelinesKeepTheirOrderDuringTransfersAndASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})

		const script, depth = "return redis.call('INCR', KEYS[1])", 40
		var stop atomic.Bool
		var rounds atomic.Int64
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop.Store(true)
		// run keeps sending pipelines on a new connection. The replies must never decrease, and for
		// writes each must be exactly one more than the last.
		run := func(addr string, writes bool, command func(i int) []any) {
			c := longTimeoutClient(t, addr)
			if err := c.ScriptLoad(t.Context(), script).Err(); err != nil {
				t.Fatal(err)
			}
			wg.Go(func() {
				for last := 0; !stop.Load(); rounds.Add(1) {
					pipe := c.Pipeline()
					var replies []*redis.Cmd
					for i := range depth {
						replies = append(replies, pipe.Do(t.Context(), command(i)...))
					}
					_, _ = pipe.Exec(t.Context()) // errors are checked for each reply
					for _, reply := range replies {
						got, err := reply.Int()
						if (err != nil && err != redis.Nil) || got < last || (writes && got != last+1) {
							t.Errorf("got %v after the value %d, want the values in order", reply, last)
							return
						}
						last = got
					}
				}
			})
		}
		for n, node := range cluster.Nodes() {
			// Each node gets four pipelines: plain increments, reads of that counter, scripts mixed
			// with increments, and cross-partition scripts mixed with increments.
			plain := fmt.Sprint("plain", n)
			scripted := fmt.Sprint("scripted", n)
			run(node.Addr(), true, func(int) []any { return []any{"INCR", plain} })
			run(node.Addr(), false, func(int) []any { return []any{"GET", plain} })
			run(node.Addr(), true, func(i int) []any {
				if i%8 == 7 {
					return []any{"INCR", scripted}
				}
				return []any{"EVALSHA", redis.NewScript(script).Hash(), 1, scripted}
			})
			across := fmt.Sprint("across", n)
			run(node.Addr(), true, func(i int) []any {
				if i%3 == 2 {
					return []any{"INCR", across}
				}
				return []any{"EVAL", "return redis.call('INCR', KEYS[2])", 2, fmt.Sprint("first", i), across}
			})
		}

		awaitProgress := func() {
			from := rounds.Load()
			suite.EventuallySucceeds(t, func() error {
				if rounds.Load() < from+30 && !t.Failed() {
					return fmt.Errorf("only %d of 30 pipelines have completed", rounds.Load()-from)
				}
				return nil
			})
		}
		// Move the leaders eight times and then split a partition, letting pipelines complete in
		// between.
		members := cluster.Nodes()[0].Facts().Cluster.Members
		for i := range 8 {
			awaitProgress()
			request := fmt.Appendf(nil, `{"op":"transfer","node":%q,"partition":%d}`, members[i%len(members)].ID, i%2)
			if _, err := admin.Admin(t.Context(), request); err != nil {
				t.Logf("transfer %d failed: %v", i, err) // the cluster also moves leaders on its own
			}
		}
		suite.EventuallySucceeds(t, func() error {
			_, err := admin.Admin(t.Context(), []byte(`{"op":"split","partition":0}`))
			return err
		})
		awaitPartitions(t, admin, 3)
		awaitProgress()
	})
}

// A writer pipelines a write to the key "first", a read, and a write to the key "second", with
// increasing values. A reader that reads the keys in the opposite order must never find "first"
// behind "second". The keys share a hash tag, so they stay in one partition.
func TestPipeline_AnotherClientSeesItsWritesInOrderDuringTransfersAndASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		ctx := t.Context()
		var stop atomic.Bool
		var rounds atomic.Int64
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop.Store(true)
		for n, node := range cluster.Nodes() {
			first := fmt.Sprintf("{%d}first", n)
			second := fmt.Sprintf("{%d}second", n)
			writer := longTimeoutClient(t, node.Addr())
			reader := longTimeoutClient(t, cluster.Addrs()[(n+1)%3])
			wg.Go(func() {
				for count := 0; !stop.Load(); rounds.Add(1) {
					pipe := writer.Pipeline()
					for range 10 {
						count++
						pipe.GetSet(ctx, first, count) // GETSET is never bundled with adjacent writes
						pipe.Exists(ctx, first)
						pipe.Set(ctx, second, count, 0)
					}
					if _, err := pipe.Exec(ctx); err != nil && err != redis.Nil {
						t.Error(err)
						return
					}
				}
			})
			wg.Go(func() {
				for !stop.Load() {
					pipe := reader.Pipeline()
					later := pipe.Get(ctx, second)
					earlier := pipe.Get(ctx, first)
					_, err := pipe.Exec(ctx)
					a, _ := earlier.Int() // 0 before the first write
					b, _ := later.Int()
					if a < b || (err != nil && err != redis.Nil) {
						t.Errorf("read %v and then %v, want the second value to be at least the first",
							later, earlier)
						return
					}
				}
			})
		}
		awaitProgress := func() {
			from := rounds.Load()
			suite.Eventually(t, "more pipelines have completed",
				func() bool { return rounds.Load() >= from+6 || t.Failed() })
		}
		for _, member := range cluster.Nodes()[0].Facts().Cluster.Members {
			awaitProgress()
			if _, err := admin.Admin(ctx, fmt.Appendf(nil, `{"op":"transfer","node":%q,"partition":0}`, member.ID)); err != nil {
				t.Logf("transfer failed: %v", err) // the node may already be the leader
			}
		}
		suite.EventuallySucceeds(t, func() error {
			_, err := admin.Admin(ctx, []byte(`{"op":"split","partition":0,"force":true}`))
			return err
		})
		awaitPartitions(t, admin, 2)
		awaitProgress()
	})
}

// Together, the two values exceed the maximum frame size. Each GET must still return its value, and
// must run before the DEL that follows it.
func TestPipeline_ReadsLargeValuesBetweenWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const size = 3 << 20
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions, c.MaxValueBytes = 1, size })
		ctx := t.Context()
		c := longTimeoutClient(t, cluster.Addrs()[0])
		for _, key := range []string{"a", "b"} {
			if err := c.SetRange(ctx, key, size-1, "x").Err(); err != nil {
				t.Fatal(err)
			}
		}
		pipe := c.Pipeline()
		a := pipe.Get(ctx, "a")
		pipe.Del(ctx, "a")
		b := pipe.Get(ctx, "b")
		pipe.Del(ctx, "b")
		if _, err := pipe.Exec(ctx); err != nil || len(a.Val()) != size || len(b.Val()) != size {
			t.Errorf("the GETs returned %d and %d bytes (error: %v), want %d each",
				len(a.Val()), len(b.Val()), err, size)
		}
	})
}

// On the leader, a blocked client waits directly in the engine's queue. After a transfer, its wait
// must move to the new leader.
func TestBLPop_AtTheLeaderSurvivesATransfer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		ctx := t.Context()
		pusher := longTimeoutClient(t, cluster.Addrs()[0])
		for _, member := range cluster.Nodes()[0].Facts().Cluster.Members {
			var all sync.WaitGroup
			for _, addr := range cluster.Addrs() {
				c := longTimeoutClient(t, addr)
				all.Go(func() {
					if err := c.BLPop(ctx, 20*time.Second, "jobs").Err(); err != nil {
						t.Errorf("BLPOP at %s returned %v, want an element", addr, err)
					}
				})
				suite.Eventually(t, "the client is blocked", func() bool {
					return c.InfoMap(ctx, "clients").Item("Clients", "blocked_clients") == "1"
				})
			}
			if _, err := admin.Admin(ctx, fmt.Appendf(nil, `{"op":"transfer","node":%q,"partition":0}`, member.ID)); err != nil {
				t.Logf("transfer failed: %v", err) // the node may already be the leader
			}
			if err := pusher.RPush(ctx, "jobs", 1, 2, 3).Err(); err != nil {
				t.Error(err)
			}
			all.Wait()
		}
	})
}

// For a short time after a split, a proxy still sends the scripts for both new partitions in a
// single stream.
func TestPipeline_OfScriptsAcrossPartitionsSurvivesASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		ctx := t.Context()
		c := longTimeoutClient(t, inprocess.StartRouter(t, cluster.Addrs()).Addr())
		const counter = "a"             // slot 15495
		firstKeys := []string{"b", "c"} // slots 3300 and 7365, which the split separates
		var count int64
		runPipeline := func() {
			pipe := c.Pipeline()
			for i := range 8 {
				pipe.Eval(ctx, "return redis.call('INCR', KEYS[2])", []string{firstKeys[i%2], counter})
			}
			replies, _ := pipe.Exec(ctx)
			for _, reply := range replies {
				count++
				if reply.(*redis.Cmd).Val() != count {
					t.Fatalf("got %v, want %d", reply, count)
				}
			}
		}
		runPipeline()
		suite.EventuallySucceeds(t, func() error {
			_, err := admin.Admin(ctx, []byte(`{"op":"split","partition":0}`))
			return err
		})
		for began := time.Now(); time.Since(began) < 2*time.Second; {
			runPipeline()
			time.Sleep(100 * time.Millisecond) // simulated time
		}
		awaitPartitions(t, admin, 3)
	})
}

// If the reply to a script is lost, a proxy retries the script outside its stream, that is, without
// FlagAfter. The test sends such retries to the coordinator, which executes cross-partition
// requests, while other clients run MSET on the same keys. All of them must succeed.
func TestEvalRO_RetryAtTheCoordinatorDoesNotFailOtherRequests(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		proxy := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		ctx := t.Context()
		first := wire.Request{Op: wire.OpCommand, OpFlags: wire.CommandAcross, Sequence: 1}
		first.Flags = wire.FlagSession | wire.FlagAfter
		binary.BigEndian.PutUint64(first.Session[:], uint64(time.Now().UnixMilli()))
		first.Body = wire.AppendCommand(nil, 2, bytes.Fields([]byte("EVAL_RO return(1) 2 a b")))
		send := func(req wire.Request) {
			var reply wire.Response
			if err := nodeclient.Of(proxy).Forward(ctx, 1, &req, &reply); err != nil || string(reply.Body) != ":1\r\n" {
				t.Errorf("Forward returned %q, %v; want 1", reply.Body, err)
			}
		}
		retry := first
		retry.Flags = wire.FlagSession
		send(first)
		c := longTimeoutClient(t, cluster.Addrs()[0])
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for range 5 {
					if err := c.MSet(ctx, "a", 1, "b", 1).Err(); err != nil {
						t.Error(err)
					}
				}
			})
		}
		for range 5 {
			send(retry)
		}
		all.Wait()
	})
}
