package nodeclient_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file tests that the client sends each request to the leader of its key's partition, and that
// it learns about new leaders from redirects (NOT_LEADER replies) and from pushed topologies. A
// topology lists the nodes and each partition's leader and Raft term, and its epoch is its version
// number.
//
// clusterBubble(t, nodes, partitions, f) runs f on a simulated clock, against a fake cluster fc in
// which partition p is initially led by node p modulo the number of nodes. The tests use these
// methods:
//
//   - keyIn(p) returns a key in partition p.
//   - lead(n, p...) makes node n the leader of the listed partitions, or leaves them without a
//     leader if n is -1. It pushes the topology unless fc.pushing is false.
//   - rejections counts the redirects so far, and executed returns a line "node op key" for each
//     executed request.
//   - setHooks installs a function that sees each request first, and returns true to skip it.

func TestRouting_EachRequestGoesToTheLeaderOfItsKey(t *testing.T) {
	clusterBubble(t, 3, 8, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		for i := range 100 {
			key := fmt.Sprint("key-", i)
			_, err := c.Put(ctx, key, []byte("1"))
			must(t, err)
			if n, err := c.Increment(ctx, key, 4); n != 5 || err != nil {
				t.Fatalf("Increment() = %d, %v, want 5", n, err)
			}
			if v, err := c.Get(ctx, key); string(v) != "5" || err != nil {
				t.Fatalf("Get() = %q, %v, want 5", v, err)
			}
			_, err = c.Expire(ctx, key, time.Hour)
			must(t, err)
			_, err = c.Persist(ctx, key)
			must(t, err)
			_, err = c.Delete(ctx, key)
			must(t, err)
			_, err = c.DoKey(ctx, []byte(key), [][]byte{[]byte("SET"), []byte(key), nil}, false, 2)
			must(t, err)
		}
		if n := fc.rejections(); n != 0 {
			t.Errorf("%d requests went to a node that is not the leader, want 0", n)
		}
		for _, line := range fc.executed() {
			var node int
			var op, key string
			fmt.Sscan(line, &node, &op, &key)
			// The log does not record the key of a COMMAND request.
			if op == "COMMAND" {
				continue
			}
			if p := fc.partitionOf(&wire.Request{Op: wire.OpGet, Body: []byte(key)}); p%3 != node {
				t.Errorf("request %q was executed on node %d, want the leader of partition %d", line, node, p)
			}
		}
	})
}

func TestRouting_OneConnectionPerNode(t *testing.T) {
	clusterBubble(t, 4, 8, func(t *testing.T, fc *fakeCluster, c *Client) {
		for i := range 50 {
			_, err := c.Put(context.Background(), fmt.Sprint(i), nil)
			must(t, err)
		}
		for i, s := range fc.nodes {
			if n := s.Accepted.Load(); n != 1 {
				t.Errorf("got %d connections to node %d, want 1", n, i)
			}
		}
	})
}

func TestRouting_RedirectIsFollowedImmediately(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.pushing = false
		// Move partitions 0 and 3 to node 1 without notifying the client.
		fc.lead(1, 0, 3)
		began := time.Now()
		_, err := c.Put(context.Background(), fc.keyIn(0), nil)
		must(t, err)
		if time.Since(began) != 0 || fc.rejections() != 1 {
			t.Errorf("Put() took %v with %d redirects, want no delay and 1 redirect",
				time.Since(began), fc.rejections())
		}
		time.Sleep(2 * retry.RefreshPauses.Last)
		// The redirect triggered a refresh of the whole topology, so the other partition needs no
		// redirect.
		_, err = c.Put(context.Background(), fc.keyIn(3), nil)
		must(t, err)
		if n := fc.rejections(); n != 1 {
			t.Errorf("got %d redirects in total, want 1", n)
		}
	})
}

func TestRouting_PushedTopologyAvoidsRedirects(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.lead(2, 0, 1, 2, 3, 4, 5)
		synctest.Wait()
		for p := range 6 {
			_, err := c.Put(context.Background(), fc.keyIn(p), nil)
			must(t, err)
		}
		if n := fc.rejections(); n != 0 {
			t.Errorf("got %d redirects after the topology was pushed, want 0", n)
		}
	})
}

func TestRouting_StaleTopologyIsIgnored(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.mu.Lock()
		old := fc.topology()
		fc.mu.Unlock()
		fc.lead(2, 0)
		synctest.Wait()
		// A lagging node pushes the topology from before the leader change. The client must keep
		// sending to node 2.
		fc.nodes[1].Push(wire.AppendTopologyPush(nil, old))
		synctest.Wait()
		_, err := c.Put(context.Background(), fc.keyIn(0), nil)
		must(t, err)
		// A stale topology must not replace a leader that the client has learned from a redirect
		// either.
		fc.mu.Lock()
		before := fc.topology()
		fc.mu.Unlock()
		fc.pushing = false
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool { // prevent topology refreshes
			if r.Op == wire.OpTopology {
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Loading, 0, "")
			}
			return r.Op == wire.OpTopology
		}, nil)
		fc.lead(1, 0)
		_, err = c.Put(context.Background(), fc.keyIn(0), nil)
		must(t, err)
		fc.nodes[0].Push(wire.AppendTopologyPush(nil, before))
		synctest.Wait()
		_, err = c.Put(context.Background(), fc.keyIn(0), nil)
		must(t, err)
		if n := fc.rejections(); n != 1 {
			t.Errorf("got %d redirects, want only the one that announced the new leader", n)
		}
		// A topology from an earlier epoch must be ignored entirely.
		older := *before
		older.Epoch = 0
		fc.nodes[0].Push(wire.AppendTopologyPush(nil, &older))
		synctest.Wait()
		if top, err := c.Topology(context.Background()); err != nil || top.Epoch != 1 {
			t.Errorf("Topology() = %+v, %v, want epoch 1", top, err)
		}
	})
}

func TestRouting_PartitionWithoutALeaderIsServedSoonAfterTheElection(t *testing.T) {
	for _, hints := range []bool{true, false} {
		for _, pushing := range []bool{true, false} {
			t.Run(fmt.Sprintf("hints=%v,pushing=%v", hints, pushing), func(t *testing.T) {
				clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
					// hints controls whether redirects name the leader, and pushing whether the
					// nodes push new topologies.
					fc.hints = hints
					fc.pushing = pushing
					fc.lead(-1, 0)
					synctest.Wait()
					var wg sync.WaitGroup
					for range 20 {
						wg.Go(func() {
							_, err := c.Increment(context.Background(), fc.keyIn(0), 1)
							must(t, err)
						})
					}
					began := time.Now()
					time.Sleep(700 * time.Millisecond)
					fc.lead(1, 0)
					wg.Wait()
					if took := time.Since(began); took > 950*time.Millisecond {
						t.Errorf("the calls took %v, want at most 950ms for an election that takes 700ms", took)
					}
					if n, err := c.Increment(context.Background(), fc.keyIn(0), 0); n != 20 || err != nil {
						t.Errorf("Increment() = %d, %v, want 20", n, err)
					}
				})
			})
		}
	}
}

// A session read carries a token, the highest log index that the client has seen in the partition.
// After a split, the client has no valid token for the new partition. Its first session read there
// must be linearizable, and later reads must carry the token from that reply.
func TestRouting_SessionReadsRenewTheirTokenAfterASplit(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		keys := fc.keysIn(0, 50)
		for _, key := range keys {
			_, err := c.Put(ctx, key, []byte(key))
			must(t, err)
		}
		// Split partition 0, with node 2 as the leader of the new partition.
		newPart := fc.split(0, 2)
		time.Sleep(time.Second)
		var levels []wire.Consistency
		fc.setHooks(func(_ int, _ *fakeSession, r *wire.Request) bool {
			if r.Op == wire.OpGet && fc.partitionOf(r) == newPart {
				if levels = append(levels, r.Consistency); len(levels) > 1 && r.ConsistencyArg < fc.applied[newPart] {
					t.Errorf("a session read carried the token %d, want at least %d",
						r.ConsistencyArg, fc.applied[newPart])
				}
			}
			return false
		}, nil)
		for _, key := range keys {
			if v, err := c.Get(ctx, key, WithConsistency(SessionReads)); string(v) != key || err != nil {
				t.Fatalf("Get() = %q, %v, want %q", v, err, key)
			}
		}
		_, err := c.GetBatch(ctx, keys)
		must(t, err)
		if len(levels) < 2 || levels[0] != wire.Linearizable ||
			slices.ContainsFunc(levels[1:], func(c wire.Consistency) bool { return c != wire.SessionReads }) {
			t.Errorf("reads of the new partition used the levels %v, want Linearizable once and "+
				"then SessionReads", levels)
		}
		if n := fc.rejections(); n != 0 {
			t.Errorf("%d requests went to a node that is not the leader, want 0", n)
		}
	})
}

func TestRefresh_BacksOffAlthoughEveryReplyDiffers(t *testing.T) {
	clusterBubble(t, 3, 1, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.lead(-1, 0)
		var requests atomic.Int64
		fc.setHooks(func(_ int, _ *fakeSession, r *wire.Request) bool {
			if r.Op == wire.OpTopology {
				requests.Add(1)
				fc.mu.Lock()
				defer fc.mu.Unlock()
				fc.terms[0]++
			}
			return false
		}, nil)
		var calls sync.WaitGroup
		for range 100 {
			time.Sleep(time.Millisecond)
			calls.Go(func() { _, _ = c.Put(t.Context(), "k", nil) }) // times out without a leader
		}
		calls.Wait()
		if n := requests.Load(); n == 0 || n > 150 {
			t.Errorf("the client requested the topology %d times in five seconds, want 1 to 150", n)
		}
	})
}
