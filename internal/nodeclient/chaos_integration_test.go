//go:build integration || long

package nodeclient_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file checks that writes are applied at most once, and acknowledged writes exactly once,
// under random faults. The client relies on sessions for this: each write carries a session ID and
// a sequence number, by which the cluster recognizes a retry.
//
// The tests run on a simulated clock against a fakeCluster fc, a set of fake nodes that share one
// data store, in which only a partition's leader serves it. The faults use these methods:
//
//   - lead(n, p) makes node n the leader of partition p, and failOver(n) moves node n's partitions
//     to a healthy node.
//   - kill closes a node's connections and rejects new ones until revive. hang leaves them open,
//     but stops processing requests until unhang.
//   - setHooks(before, after) runs functions around each request. Either can change the pending
//     reply in fs.Out, and before returns true to skip the request.

// The faults that nemesis injects.
const (
	faultLeaderChange = iota
	faultElection     // a partition has no leader for a while
	faultCrash
	faultHang
	faultDroppedConnections
	faultNoHints       // toggles leader hints and topology pushes
	faultStaleTopology // a lagging node pushes an old topology
	faultLostReplies   // writes are executed, but their replies are lost or replaced by UnknownOutcome
	faultRejections
	faultKinds
)

// nemesis injects random faults until stop is closed, and then repairs the cluster. At any time, at
// most one node is down and at most one node is hung.
func nemesis(fc *fakeCluster, rng *rand.Rand, stop <-chan struct{}) {
	nodes := len(fc.nodes)
	partitions := len(fc.leaders)
	down := -1
	hung := -1
	for {
		select {
		case <-stop:
			fc.setHooks(nil, nil)
			fc.unhang(hung)
			fc.revive(down)
			for p := range partitions {
				fc.lead(p%nodes, p)
			}
			return
		case <-time.After(time.Duration(rng.IntN(400)) * time.Millisecond):
		}
		node := rng.IntN(nodes)
		p := rng.IntN(partitions)
		switch rng.IntN(faultKinds) {
		case faultLeaderChange:
			fc.lead(node, p)
		case faultElection:
			// Node -1 means that the partition has no leader.
			fc.lead(-1, p)
			time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
			fc.lead(node, p)
		case faultCrash:
			fc.revive(down)
			down = node
			fc.kill(node)
			if rng.IntN(2) == 0 {
				time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
			}
			fc.failOver(node)
		case faultHang:
			fc.unhang(hung)
			hung = node
			fc.hang(node)
			time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
			fc.failOver(node)
		case faultDroppedConnections:
			fc.nodes[node].DropConnections()
		case faultNoHints:
			fc.mu.Lock()
			fc.hints = rng.IntN(2) == 0
			fc.pushing = rng.IntN(4) > 0
			fc.mu.Unlock()
		case faultStaleTopology:
			fc.mu.Lock()
			old := fc.topology()
			fc.mu.Unlock()
			time.AfterFunc(time.Duration(rng.IntN(300))*time.Millisecond, func() {
				fc.nodes[node].Push(wire.AppendTopologyPush(nil, old))
			})
		case faultLostReplies:
			var left atomic.Int32
			left.Store(int32(rng.IntN(20)))
			// For the next few writes, discard the reply and either close the connection or report
			// an unknown outcome.
			closes := rng.IntN(2) == 0
			fc.setHooks(nil, func(_ int, fs *fakeSession, r *wire.Request) {
				if !r.Writes() || left.Add(-1) < 0 {
					return
				}
				fs.Out = nil
				if closes {
					fs.Close()
				} else {
					fs.Out = wire.AppendErrorReply(nil, r.ID, wire.UnknownOutcome, 0, "")
				}
			})
		case faultRejections:
			var left atomic.Int32
			left.Store(int32(rng.IntN(20)))
			status := []wire.Status{wire.Busy, wire.Unavailable, wire.ShuttingDown, wire.NotLeader}[rng.IntN(4)]
			fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
				if r.Op == wire.OpTopology || left.Add(-1) < 0 {
					return false
				}
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, status, 0, "")
				return true
			}, nil)
		}
	}
}

// Each caller increments its own key while nemesis injects faults. An acknowledged increment must
// be applied exactly once, an increment with an unknown outcome must be applied at most once, and
// all reads must be consistent with that. In addition, the fake cluster validates the client's
// sequence numbers and acknowledgments.
func TestChaos_IncrementsTakeEffectOnceUnderRandomFaults(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			acked, unknown := runChaos(t, seed)
			if acked < 500 {
				t.Errorf("%d increments were acknowledged, want at least 500", acked)
			}
			t.Logf("%d increments acknowledged, %d with an unknown outcome", acked, unknown)
		})
	}
}

// runChaos runs 12 callers against nemesis for 20 seconds of fake time. It returns the number of
// increments that were acknowledged and the number whose outcome is unknown.
func runChaos(t *testing.T, seed uint64) (acked, unknown int64) {
	// The cluster has 5 nodes and 10 partitions.
	clusterBubble(t, 5, 10, func(t *testing.T, fc *fakeCluster, c *Client) {
		stop := make(chan struct{})
		var workers, faults sync.WaitGroup
		faults.Go(func() { nemesis(fc, rand.New(rand.NewPCG(seed, 1)), stop) })
		for w := range 12 {
			workers.Go(func() {
				a, u := runCounter(t, c, fmt.Sprint("counter-", w), rand.New(rand.NewPCG(seed, uint64(100+w))), stop)
				atomic.AddInt64(&acked, a)
				atomic.AddInt64(&unknown, u)
			})
		}
		time.Sleep(20 * time.Second)
		close(stop)
		faults.Wait()
		workers.Wait()
	}, func(o *Options) { o.MaxInFlight = 8 })
	return acked, unknown
}

// runCounter reads and increments one key until stop is closed. Every value that it observes must
// be between two bounds: low counts the increments that have definitely been applied, and high also
// includes those that may have been applied.
func runCounter(t *testing.T, c *Client, key string, rng *rand.Rand, stop <-chan struct{}) (acked, unknown int64) {
	var low, high int64
	check := func(n int64, what string) {
		if n < low || n > high {
			t.Errorf("%s of %s returned %d, want %d to %d", what, key, n, low, high)
		}
		low = max(n, low) // high is unchanged, because an unknown write may still take effect
	}
	for {
		select {
		case <-stop:
			// The cluster has been repaired, so every earlier request has either finished or will
			// never be executed.
			n, err := c.Increment(context.Background(), key, 0)
			must(t, err)
			check(n, "the final read")
			return acked, unknown
		default:
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(500+rng.IntN(4000))*time.Millisecond)
		var err error
		// Choose a read, a batch of reads, a batch of two increments or, half of the time, a single
		// increment. A write raises high before it is sent, and lowers it again only if it has
		// definitely failed.
		switch rng.IntN(6) {
		case 0:
			var value []byte
			if value, err = c.Get(ctx, key); err == nil {
				n, _ := strconv.ParseInt(string(value), 10, 64)
				check(n, "a read")
			}
		case 1:
			var results []Result
			if results, err = c.GetBatch(ctx, []string{"x", key, "y", "z"}); err == nil && results[1].Found() {
				n, _ := strconv.ParseInt(string(results[1].Value), 10, 64)
				check(n, "a batch of reads")
			}
		case 2:
			var b Batch
			b.Increment(key, 1)
			b.Put(key+"-beside", nil)
			b.Increment(key, 1)
			var results []Result
			high += 2
			results, err = c.Batch(ctx, &b)
			lastErr := err // the second increment's error, or the batch's if there are no results
			if results != nil {
				lastErr = results[2].Err()
			}
			switch {
			case len(results) == 3 && lastErr == nil:
				low += 2
				check(results[2].Int, "a batch")
				acked += 2
			case errors.Is(lastErr, ErrUnknownOutcome):
				unknown += 2
			default:
				high -= 2
			}
		default:
			var n int64
			high++
			n, err = c.Increment(ctx, key, 1)
			switch {
			case err == nil:
				low++
				check(n, "an increment")
				acked++
			case errors.Is(err, ErrUnknownOutcome):
				unknown++
			default:
				high--
			}
		}
		cancel()
		if err != nil && !isExpectedUnderFaults(err) {
			t.Errorf("the call on %s returned %v, want success or an error that a fault explains", key, err)
		}
		time.Sleep(time.Duration(rng.IntN(50)) * time.Millisecond)
	}
}

// isExpectedUnderFaults reports whether err can be explained by an injected fault or by a read that
// precedes the first increment.
func isExpectedUnderFaults(err error) bool {
	expected := []error{ErrUnknownOutcome, ErrUnavailable, ErrTimeout, ErrBusy, ErrNotFound}
	return slices.ContainsFunc(expected, func(target error) bool { return errors.Is(err, target) })
}

// Sessions let the client retry a write whose reply was lost. Even though connections break every
// 10 ms, each increment must succeed and be applied exactly once.
func TestChaos_SessionsMaskBrokenConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The cluster has 3 nodes and 6 partitions.
		fc := newFakeCluster(t, 3, 6)
		c := fc.open(t)
		var wg sync.WaitGroup
		stop := make(chan struct{})
		wg.Go(func() { // keep breaking connections, losing all replies in flight
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(10 * time.Millisecond):
					fc.nodes[i%3].DropConnections()
				}
			}
		})
		var callers sync.WaitGroup
		for w := range 10 {
			callers.Go(func() {
				for i := range int64(200) {
					if n, err := c.Increment(context.Background(), fmt.Sprint(w), 1); n != i+1 || err != nil {
						t.Errorf("Increment() = %d, %v, want %d", n, err, i+1)
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		callers.Wait()
		close(stop)
		wg.Wait()
		must(t, c.Close())
		fc.stop()
	})
}
