package nodeclient_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests how the client behaves when a node dies or hangs. The tests run against a
// fakeCluster on a simulated clock, so elapsed times are exact. The two numbers passed to
// clusterBubble are the numbers of nodes and partitions, and an optional last argument adjusts the
// client's options. Initially, partition p is led by node p modulo the number of nodes, and
// fc.keyIn(p) is a key in that partition. Incrementing a counter by 0 reads it.
//
// The fake cluster never elects leaders on its own. The tests drive it with these methods:
//
//   - kill(n) closes node n's connections and rejects new ones until revive(n).
//   - hang(n) keeps the connections open, but stops processing requests until unhang(n).
//   - failOver(n) moves node n's partitions to a healthy node, and notifies the client if
//     fc.pushing is set, as it is by default.
//   - setHooks installs a function that sees each request first. It can append a reply to fs.Out
//     and return true to skip the request.

// Node 1 dies, and its partitions fail over one second later. Writes to the other partitions must
// not be delayed, and writes to its partitions must complete soon after the failover, with or
// without topology pushes.
func TestFailover_DeadNodeStallsOnlyItsOwnPartitions(t *testing.T) {
	for _, pushing := range []bool{true, false} {
		clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
			fc.pushing = pushing
			fc.kill(1)
			synctest.Wait()
			began := time.Now()
			var wg sync.WaitGroup
			for p := range 6 {
				wg.Go(func() {
					_, err := c.Put(context.Background(), fc.keyIn(p), nil)
					took := time.Since(began)
					if err != nil {
						t.Errorf("the call to partition %d returned %v, want success after the failover", p, err)
					}
					if p%3 != 1 && took != 0 {
						t.Errorf("Put() to partition %d, whose leader is healthy, took %v, want no delay", p, took)
					}
					if p%3 == 1 && (took < time.Second || took > 1150*time.Millisecond) {
						t.Errorf("Put() to partition %d, whose leader died, took %v, want 1s to 1.15s", p, took)
					}
				})
			}
			time.Sleep(time.Second)
			fc.failOver(1)
			wg.Wait()
		})
	}
}

func TestFailover_DeadNodeWithoutASuccessorIsUnavailableAtTheDeadline(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.kill(1)
		synctest.Wait()
		began := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		_, err := c.Put(ctx, fc.keyIn(1), nil)
		e := wantErr(t, err, ErrUnavailable)
		if took := time.Since(began); took != 3*time.Second || e.Node != fakeAddress(1) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Put() = %v after %v, want DeadlineExceeded on node 1 after 3s", err, took)
		}
		fc.revive(1)
		_, err = c.Put(context.Background(), fc.keyIn(1), nil) // waits for the connection
		must(t, err)
	})
}

func TestFailover_TheDeadlineDoesNotHideWhyAPartitionIsUnavailable(t *testing.T) {
	const reason = "partition 1 has no majority"
	// With each of these delays, a naive client would be in the middle of an attempt when the
	// deadline expires.
	for _, delay := range []time.Duration{290 * time.Millisecond, 1100 * time.Millisecond, 4 * time.Second} {
		clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
			fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
				if r.Op != wire.OpPut && r.Op != wire.OpGet {
					return false
				}
				time.Sleep(delay)
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Unavailable, 0, reason)
				return true
			}, nil)
			for name, call := range map[string]func(context.Context) error{
				"write": func(ctx context.Context) error { _, err := c.Put(ctx, fc.keyIn(1), nil); return err },
				"read":  func(ctx context.Context) error { _, err := c.Get(ctx, fc.keyIn(1)); return err },
			} {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				err := call(ctx)
				cancel()
				time.Sleep(delay) // let the node finish the last attempt
				if e := wantErr(t, err, ErrUnavailable); e.Message != reason {
					t.Errorf("%s with rejections delayed by %v returned %v, want the message %q",
						name, delay, err, reason)
				}
			}
		})
	}
}

// The first attempt has an unknown outcome, and every retry finds the partition unavailable. The
// final error must report both facts.
func TestFailover_AnUnknownOutcomeNamesTheUnavailablePartition(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		status := wire.UnknownOutcome
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			if r.Op != wire.OpPut {
				return false
			}
			fs.Out = wire.AppendErrorReply(fs.Out, r.ID, status, 0, "no leader")
			status = wire.Unavailable
			return true
		}, nil)
		_, err := c.Put(t.Context(), fc.keyIn(1), nil)
		if e := wantErr(t, err, ErrUnknownOutcome); !strings.Contains(e.Message, "partition 1 was unavailable") {
			t.Error(err)
		}
	})
}

// A hung node keeps its connections open but never replies. Once it has been silent for silentAfter
// (one second), its pending calls must move to the new leader. Resending the increment is safe
// because it carries a session ID and a sequence number, by which the cluster recognizes a
// duplicate.
func TestFailover_HungNodesCallsMoveToTheNewLeader(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		key := fc.keyIn(1)
		_, err := c.Increment(context.Background(), key, 1)
		must(t, err)
		fc.hang(1)
		began := time.Now()
		var wg sync.WaitGroup
		wg.Go(func() {
			if n, err := c.Increment(context.Background(), key, 1); n != 2 || err != nil {
				t.Errorf("Increment() = %d, %v, want 2", n, err)
			}
		})
		wg.Go(func() {
			// Read a second key in the same partition, which has never been written.
			_, err := c.Get(context.Background(), fc.keysIn(1, 2)[1])
			if !errors.Is(err, ErrNotFound) {
				t.Error(err)
			}
		})
		synctest.Wait()
		time.Sleep(300 * time.Millisecond)
		fc.failOver(1)
		wg.Wait()
		if took := time.Since(began); took < nodeclient.SilentAfter || took > nodeclient.SilentAfter+200*time.Millisecond {
			t.Errorf("the calls moved to the new leader after %v, want about %v", took, nodeclient.SilentAfter)
		}
		// New calls must not wait, and the request that the hung node eventually executes must have
		// no effect.
		began = time.Now()
		if n, err := c.Increment(context.Background(), key, 1); n != 3 || err != nil || time.Since(began) != 0 {
			t.Errorf("Increment() = %d, %v after %v, want 3 without a wait", n, err, time.Since(began))
		}
		fc.unhang(1)
		synctest.Wait()
		if n, err := c.Increment(context.Background(), key, 0); n != 3 || err != nil {
			t.Errorf("Increment() = %d, %v, want 3", n, err)
		}
	})
}

// A node that is slow but remains the leader must keep its calls, which must not be sent again.
func TestFailover_SlowLeaderKeepsItsCalls(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.hang(1)
		result := make(chan error)
		go func() { _, err := c.Increment(context.Background(), fc.keyIn(1), 1); result <- err }()
		time.Sleep(4 * time.Second)
		fc.unhang(1)
		must(t, <-result)
		if log := fc.executed(); len(log) != 1 {
			t.Errorf("the cluster executed %v, want one request", log)
		}
	}, func(o *Options) { o.Timeout = time.Minute })
}

func TestFailover_HungWriteWithoutASessionIsAnUnknownOutcome(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.hang(1)
		result := make(chan error)
		go func() { _, err := c.Increment(context.Background(), fc.keyIn(1), 1); result <- err }()
		synctest.Wait()
		fc.failOver(1)
		// Without a session, the new leader could not recognize a retry, so the client must not
		// send the write again.
		wantErr(t, <-result, ErrUnknownOutcome)
	}, func(o *Options) { o.NoSessions = true })
}

// Only two of the five calls are sent to the hung node, because of MaxInFlight. The three that are
// still queued must move to the new leader as well.
func TestFailover_CallsThatWaitForAHungNodesWindowMove(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.hang(1)
		var wg sync.WaitGroup
		for range 5 {
			wg.Go(func() {
				_, err := c.Increment(context.Background(), fc.keyIn(1), 1)
				must(t, err)
			})
		}
		synctest.Wait()
		fc.failOver(1)
		wg.Wait()
		if n, err := c.Increment(context.Background(), fc.keyIn(1), 0); n != 5 || err != nil {
			t.Errorf("Increment() = %d, %v, want 5", n, err)
		}
	}, func(o *Options) { o.MaxInFlight = 2 })
}
