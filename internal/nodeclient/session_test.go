package nodeclient_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file tests sessions, which make it safe to retry writes. Each write carries a session ID and
// a sequence number. The server stores the reply under that pair, and returns it for a retry
// instead of executing the write again. Each write also acknowledges the earlier sequence numbers
// whose replies the server may discard.
//
// clusterBubble(t, nodes, partitions, f) runs f in virtual time against a fake cluster.
// fc.setHooks(before, after) intercepts each request. If before returns true, the request is not
// executed. A hook loses a reply by clearing fs.Out and closing the connection.

// loseReplies makes the cluster execute the next n requests for op and then close the connection
// instead of replying.
func loseReplies(fc *fakeCluster, op wire.Op, n int32) {
	var left atomic.Int32
	left.Store(n)
	fc.setHooks(nil, func(_ int, fs *fakeSession, r *wire.Request) {
		if r.Op == op && left.Add(-1) >= 0 {
			fs.Out = nil
			fs.Close()
		}
	})
}

func TestSession_WriteWhoseReplyWasLostTakesEffectOnce(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		key := fc.keyIn(1)
		// The increment is sent four times, but must add 5 only once.
		loseReplies(fc, wire.OpIncrement, 3)
		if n, err := c.Increment(ctx, key, 5); n != 5 || err != nil {
			t.Errorf("Increment() = %d, %v, want 5", n, err)
		}
		// If the retry were executed again, it would find the key and fail with ErrAlreadyExists.
		loseReplies(fc, wire.OpPut, 2)
		_, err := c.Put(ctx, "absent", nil, IfAbsent())
		must(t, err)
		// Likewise, a second execution would report that there was nothing to delete.
		loseReplies(fc, wire.OpDelete, 1)
		if deleted, err := c.Delete(ctx, "absent"); !deleted || err != nil {
			t.Errorf("Delete() = %v, %v, want true", deleted, err)
		}
		// The batch increments one new key in each partition twice, so its results must be 1, 2, 1,
		// 2, 1, 2.
		loseReplies(fc, wire.OpWriteBatch, 2)
		var b Batch
		for p := range 3 {
			b.Increment(fc.keysIn(p, 2)[1], 1)
			b.Increment(fc.keysIn(p, 2)[1], 1)
		}
		results, err := c.Batch(ctx, &b)
		must(t, err)
		for i := range results {
			if want := int64(i%2 + 1); results[i].Int != want {
				t.Errorf("result %d of Batch() is %+v, want the sum %d", i, results[i], want)
			}
		}
		// Redis commands are retried too. The last two arguments of DoRaw mark this one as a write
		// and select RESP2.
		loseReplies(fc, wire.OpCommand, 1)
		_, err = c.DoRaw(ctx, [][]byte{[]byte("APPEND"), []byte(key), []byte("x")}, false, 2)
		must(t, err)
	})
}

func TestSession_WriteWhoseReplyWasLostInAFailoverTakesEffectOnce(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		key := fc.keyIn(1)
		fc.setHooks(nil, func(node int, fs *fakeSession, r *wire.Request) {
			// Node 1 executes the increment and goes down before it replies. The new leader must
			// return the stored result.
			if r.Op == wire.OpIncrement && node == 1 {
				fs.Out = nil
				fc.mu.Lock()
				fc.down[1] = true
				fc.mu.Unlock()
				fs.Close()
			}
		})
		result := make(chan int64)
		go func() {
			n, err := c.Increment(context.Background(), key, 1)
			must(t, err)
			result <- n
		}()
		time.Sleep(500 * time.Millisecond)
		fc.failOver(1)
		if n := <-result; n != 1 {
			t.Errorf("Increment() across the failover = %d, want 1", n)
		}
	})
}

func TestSession_LostWriteIsUnknownAtTheDeadline(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		loseReplies(fc, wire.OpIncrement, 1)
		fc.kill(0) // leave no node to retry on once the reply is lost
		fc.kill(2)
		fc.setHooks(nil, func(node int, fs *fakeSession, r *wire.Request) {
			if r.Op == wire.OpIncrement {
				fs.Out = nil
				fc.mu.Lock()
				fc.down[1] = true
				fc.mu.Unlock()
				fs.Close()
			}
		})
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := c.Increment(ctx, fc.keyIn(1), 1)
		wantErr(t, err, ErrUnknownOutcome)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

func TestSession_RejectionAfterALostReplyLeavesTheOutcomeUnknown(t *testing.T) {
	for _, status := range []wire.Status{wire.Busy, wire.PermissionDenied, wire.MemoryLimit, wire.SessionExpired} {
		clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
			// The first attempt is executed but loses its reply, and every retry is rejected with
			// status. Reporting that rejection would wrongly suggest that the write did not happen.
			lost := false
			fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
				if r.Op == wire.OpIncrement && lost {
					fs.Out = wire.AppendErrorReply(fs.Out, r.ID, status, 0, "refused")
					return true
				}
				return false
			}, func(_ int, fs *fakeSession, r *wire.Request) {
				if r.Op == wire.OpIncrement {
					lost = true
					fs.Out = nil
					fs.Close()
				}
			})
			_, err := c.Increment(context.Background(), fc.keyIn(1), 1)
			wantErr(t, err, ErrUnknownOutcome)
			text := err.Error()
			if !strings.Contains(text, "may or may not have taken effect") || strings.Contains(text, "refused") {
				t.Errorf("the error after %v is %q, want an unknown outcome that does not mention the rejection",
					status, text)
			}
		})
	}
}

// The server sets ReplyRetryAfter on an error reply that it has not stored in the session. If such
// a reply follows a lost attempt, it says nothing about that attempt, so the outcome must be
// unknown.
func TestDo_UnstoredErrorAfterALostReplyIsUnknown(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		var lose bool
		var flags wire.ReplyFlags
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			switch {
			case r.Op != wire.OpCommand:
				return false
			case lose:
				lose = false
				fs.Close()
			default:
				reply := wire.Response{ID: r.ID, Flags: flags, Body: []byte("-ERR Function not found\r\n")}
				fs.Out = reply.Append(fs.Out)
			}
			return true
		}, nil)
		for _, lost := range []bool{false, true} {
			for _, flags = range []wire.ReplyFlags{wire.ReplyRetryAfter, 0} {
				lose = lost
				_, err := c.DoRaw(context.Background(), [][]byte{[]byte("FCALL"), []byte("f")}, false, 2)
				if unknown := lost && flags != 0; errors.Is(err, ErrUnknownOutcome) != unknown ||
					(!unknown && err != nil) {
					t.Errorf("DoRaw() with lost = %v and flags %v returned %v, want ErrUnknownOutcome: %v",
						lost, flags, err, unknown)
				}
			}
		}
	})
}

// The reply budget limits the total size of the replies that a server stores. When it is exhausted,
// the server may be waiting for the client to acknowledge large replies. Each retry must therefore
// use a new sequence number and acknowledge all earlier ones.
func TestSession_ARetryWithoutReplyBudgetAcknowledgesAllEarlierWrites(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		const timeout = 5 * time.Second
		began := time.Now()
		attempts := uint64(0)
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			if r.Op != wire.OpIncrement {
				return false
			}
			attempts++
			// The client must also stop retrying shortly before its deadline, so no attempt may
			// arrive in the last 5% of the timeout.
			if r.Sequence != attempts || r.Acknowledged != attempts-1 || time.Since(began) > timeout*19/20 {
				t.Errorf("attempt %d after %v has sequence %d and acknowledges %d, want a new sequence, "+
					"all earlier ones acknowledged, and time to spare",
					attempts, time.Since(began), r.Sequence, r.Acknowledged)
			}
			fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Busy, 0, "no room")
			return true
		}, nil)
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := c.Increment(ctx, "k", 1)
		if wantErr(t, err, ErrBusy); attempts < 10 {
			t.Errorf("the client made %d attempts, want at least 10", attempts)
		}
	})
}

// While other writes receive bulky replies, a write that is rejected with BUSY is merely waiting for
// its turn. It must still fail eventually.
func TestSession_ARejectedWriteOutlastsTheTimeoutWhileOthersReceiveBulkyReplies(t *testing.T) {
	for busyFor, want := range map[time.Duration]error{20 * time.Second: nil, time.Minute: ErrBusy} {
		clusterBubble(t, 1, 1, func(t *testing.T, fc *fakeCluster, c *Client) {
			began := time.Now()
			fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
				switch {
				case r.Op == wire.OpDelete:
					fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 1, make([]byte, 300<<10))
				case r.Op == wire.OpIncrement && time.Since(began) < busyFor:
					fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Busy, 0, "no room")
				default:
					return false
				}
				return true
			}, nil)
			takeBulkyReply := func() { _, _ = c.Delete(context.Background(), "job") }
			takeBulkyReply()
			defer timeutil.Every(time.Second, takeBulkyReply)()
			if _, err := c.Increment(context.Background(), "k", 1); !errors.Is(err, want) {
				t.Errorf("Increment with BUSY for %v returned %v, want %v", busyFor, err, want)
			}
		})
	}
}

func TestSession_FinalErrorAfterALostReplyIsReturned(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		_, err := c.Put(context.Background(), "k", []byte("text"))
		must(t, err)
		loseReplies(fc, wire.OpIncrement, 1)
		_, err = c.Increment(context.Background(), "k", 1)
		wantErr(t, err, ErrNotInteger)
		loseReplies(fc, wire.OpPut, 1)
		_, err = c.Put(context.Background(), "k", nil, IfAbsent())
		wantErr(t, err, ErrAlreadyExists)
	})
}

func TestSession_UnknownOutcomeFromTheServerIsRetried(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		injected := 0
		fc.setHooks(nil, func(_ int, fs *fakeSession, r *wire.Request) {
			if r.Op == wire.OpIncrement && injected < 2 { // executed, but leadership was lost
				injected++
				fs.Out = wire.AppendErrorReply(nil, r.ID, wire.UnknownOutcome, 0, "leadership was lost")
			}
		})
		if n, err := c.Increment(context.Background(), "k", 1); n != 1 || err != nil {
			t.Errorf("Increment() = %d, %v, want 1", n, err)
		}
		// The number of retries is limited, after which the outcome remains unknown. Starting the
		// count at -100 makes every attempt fail.
		injected = -100
		_, err := c.Increment(context.Background(), "k", 1)
		wantErr(t, err, ErrUnknownOutcome)
		if injected != -100+1+retry.MaxUnknownOutcomes {
			t.Errorf("the client made %d attempts, want %d", injected+100, 1+retry.MaxUnknownOutcomes)
		}
	})
}

func TestSession_ExpiredSessionIsReplacedWhenNothingWasExecuted(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		sessions := map[wire.SessionID]bool{}
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			if r.Op == wire.OpTopology {
				return false
			}
			sessions[r.Session] = true
			if len(sessions) == 1 {
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.SessionExpired, 0, "too old")
				return true
			}
			return false
		}, nil)
		if n, err := c.Increment(context.Background(), "k", 1); n != 1 || err != nil || len(sessions) != 2 {
			t.Errorf("Increment() = %d, %v in sessions %v, want 1 in two sessions", n, err, sessions)
		}
		var b Batch
		b.Increment("k", 1)
		clear(sessions)
		if results, err := c.Batch(context.Background(), &b); err != nil || results[0].Int != 2 {
			t.Errorf("Batch() = %+v, %v, want the sum 2", results, err)
		}
	})
}

func TestSession_ServerThatExpiresEverySessionGetsPlainWrites(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			if r.Flags&wire.FlagSession != 0 {
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.SessionExpired, 0, "too old")
				return true
			}
			return false
		}, nil)
		for range 2 {
			_, err := c.Put(context.Background(), "k", nil)
			must(t, err)
			time.Sleep(2 * time.Minute) // by the second write, the connection is replaced
		}
	})
}

// recordSessionWrites starts recording the requests that carry a session. The returned function
// returns the requests that were recorded since it was last called.
func recordSessionWrites(fc *fakeCluster) func() []wire.Request {
	var mu sync.Mutex
	var seen []wire.Request
	fc.setHooks(func(_ int, _ *fakeSession, r *wire.Request) bool {
		mu.Lock()
		defer mu.Unlock()
		if r.Flags&wire.FlagSession != 0 {
			seen = append(seen, *r)
		}
		return false
	}, nil)
	return func() []wire.Request {
		mu.Lock()
		defer mu.Unlock()
		old := seen
		seen = nil
		return old
	}
}

func TestSessions_AreNumberedFromOneAndCarryTheServersTime(t *testing.T) {
	clusterBubble(t, 1, 4, func(t *testing.T, fc *fakeCluster, c *Client) {
		// Reconnect to a server whose clock is 17 minutes ahead. Session timestamps must follow
		// that clock rather than the client's.
		ahead := 17 * time.Minute // offset of the server's clock
		fc.nodes[0].Hello = func(h wire.ClientHello) wire.ServerHello {
			return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(), ClusterID: "c", NodeID: "id-0", Features: h.Features,
				TimeMs: uint64(time.Now().Add(ahead).UnixMilli())}
		}
		fc.nodes[0].DropConnections()
		time.Sleep(time.Minute)
		seen := recordSessionWrites(fc)
		for i := range 5 {
			_, err := c.Put(context.Background(), fmt.Sprint(i), nil)
			must(t, err)
		}
		_, err := c.Get(context.Background(), "0")
		must(t, err)
		must(t, c.FlushAll(context.Background()))
		// Six requests carry a session: the five puts and the flush, but not the read.
		requests := seen()
		for i, r := range requests {
			if r.Sequence != uint64(i+1) || r.Acknowledged != uint64(i) || r.Session != requests[0].Session {
				t.Errorf("the server got %+v, want sequence %d of the same session, with all earlier ones acknowledged",
					r, i+1)
			}
		}
		// The first eight bytes of a session ID are its creation time in Unix milliseconds.
		created := time.UnixMilli(int64(binary.BigEndian.Uint64(requests[0].Session[:])))
		if off := time.Now().Add(ahead).Sub(created); off < -time.Second || off > time.Second || len(requests) != 6 {
			t.Errorf("got %d requests in a session whose timestamp is off by %v, want 6 requests and at most 1s",
				len(requests), off)
		}
	})
}

func TestSessions_Rotate(t *testing.T) {
	clusterBubble(t, 1, 4, func(t *testing.T, fc *fakeCluster, c *Client) {
		seen := recordSessionWrites(fc)
		ids := map[wire.SessionID]int{}
		// Write every 10 seconds for 10 minutes. A session is used for 150 seconds, so this takes
		// four sessions.
		for range 60 {
			_, err := c.Put(context.Background(), "k", nil)
			must(t, err)
			for _, r := range seen() {
				ids[r.Session]++
				created := time.UnixMilli(int64(binary.BigEndian.Uint64(r.Session[:])))
				if age := time.Since(created); age > retry.DefaultAges().Use+time.Second {
					t.Errorf("a write used a session that is %v old, want at most %v", age, retry.DefaultAges().Use)
				}
			}
			time.Sleep(10 * time.Second)
		}
		if len(ids) != 4 {
			t.Errorf("the client used %d sessions in 10 minutes, want 4", len(ids))
		}
		// A write must still succeed after the last session has long expired.
		time.Sleep(24 * time.Hour)
		_, err := c.Put(context.Background(), "k", nil)
		must(t, err)
	})
}

// A write that never receives a reply prevents its session from acknowledging later writes. Once
// that session's window is full, the client must start a new session rather than block.
func TestSession_StuckWriteDoesNotStopTheOthers(t *testing.T) {
	clusterBubble(t, 1, 4, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			return r.Op == wire.OpPut && strings.Contains(string(r.Body), "stuck")
		}, nil)
		var wg sync.WaitGroup
		wg.Go(func() {
			_, err := c.Put(context.Background(), "stuck", nil)
			wantErr(t, err, ErrUnknownOutcome)
		})
		synctest.Wait()
		for range 3 * retry.Window {
			_, err := c.Put(context.Background(), "k", nil)
			must(t, err)
		}
		wg.Wait()
		fc.mu.Lock()
		defer fc.mu.Unlock()
		for id, acked := range fc.acked {
			for w := range fc.writes {
				if w.session == id && w.sequence > acked+retry.Window+1 {
					t.Errorf("write %d was sent with only %d acknowledged, want it within the session's window",
						w.sequence, acked)
				}
			}
		}
		if len(fc.acked) != 2 { // the second session has no stuck write, so it never fills up
			t.Errorf("the client used %d sessions, want 2", len(fc.acked))
		}
	})
}

// A write is abandoned when its caller stops waiting for it. The server may still execute it, so
// the client must not acknowledge it, or any later write, until its reply arrives.
func TestSession_AbandonedWriteIsAcknowledgedOnlyAfterItsReply(t *testing.T) {
	clusterBubble(t, 1, 4, func(t *testing.T, fc *fakeCluster, c *Client) {
		returned := make(chan struct{})
		lateReply := make(chan func(), 1)
		fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
			if r.Op != wire.OpIncrement {
				return false
			}
			id := r.ID
			// Hold back the reply to the increment, which is write 1, until the test sends it.
			lateReply <- func() { fs.Push(wire.AppendReply(nil, id, wire.OK, 9, wire.AppendInt(nil, 1))) }
			return true
		}, nil)
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			_, err := c.Increment(ctx, "slow", 1)
			wantErr(t, err, ErrUnknownOutcome)
			close(returned)
		}()
		reply := <-lateReply
		cancel()
		<-returned
		// nextAck makes another write and returns the sequence number that it acknowledges.
		nextAck := func() uint64 {
			seen := recordSessionWrites(fc)
			_, err := c.Put(context.Background(), "k", nil)
			must(t, err)
			return seen()[0].Acknowledged
		}
		if n := nextAck(); n != 0 {
			t.Errorf("Acknowledged = %d while the abandoned write is in flight, want 0", n)
		}
		if n := nextAck(); n != 0 {
			t.Errorf("Acknowledged = %d while the abandoned write is still in flight, want 0", n)
		}
		// Deliver the late reply. Write 4 can then acknowledge the increment and the two puts that
		// followed it.
		reply()
		synctest.Wait()
		if n := nextAck(); n != 3 {
			t.Errorf("Acknowledged = %d after the late reply, want 3", n)
		}
	})
}

func TestSession_WriteThatTimedOutIsAcknowledgedWhenItsConnectionIsGone(t *testing.T) {
	clusterBubble(t, 2, 2, func(t *testing.T, fc *fakeCluster, c *Client) {
		// The write times out on a hung node. It stays outstanding because its reply could still
		// arrive.
		fc.hang(1)
		_, err := c.Increment(context.Background(), fc.keyIn(1), 1)
		wantErr(t, err, ErrUnknownOutcome)
		state := inner(c).SessionState(1)
		if acked, outstanding := state(); acked != 0 || outstanding != 1 {
			t.Errorf("%d writes are acknowledged and %d outstanding, want 0 and 1", acked, outstanding)
		}
		// Once the connection is closed, no reply can arrive, so the write is acknowledged.
		fc.unhang(1)
		fc.nodes[1].DropConnections()
		synctest.Wait()
		if acked, _ := state(); acked != 1 {
			t.Errorf("Acked() = %d after the connection was closed, want 1", acked)
		}
	})
}

// The server's handshake offers no features. Without a session, a write whose reply is lost cannot
// be retried safely, so its outcome is unknown.
func TestSession_IsNotUsedIfTheServerDoesNotSupportIt(t *testing.T) {
	clusterBubble(t, 1, 1, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.nodes[0].Hello = func(h wire.ClientHello) wire.ServerHello {
			return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(), ClusterID: "c", NodeID: "id-0"}
		}
		fc.nodes[0].DropConnections()
		synctest.Wait() // let the client notice, since the old connection still uses sessions
		seen := recordSessionWrites(fc)
		_, err := c.Put(context.Background(), "k", nil)
		must(t, err)
		if n := len(seen()); n != 0 {
			t.Errorf("%d writes carried a session, want 0", n)
		}
		loseReplies(fc, wire.OpPut, 1)
		_, err = c.Put(context.Background(), "k", nil)
		wantErr(t, err, ErrUnknownOutcome)
	})
}

func TestSession_LostWriteIsNotRetriedOnAServerWithoutSessions(t *testing.T) {
	clusterBubble(t, 1, 1, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.setHooks(nil, func(_ int, fs *fakeSession, r *wire.Request) {
			if r.Op != wire.OpIncrement {
				return
			}
			fs.Out = nil
			fc.nodes[0].Hello = func(h wire.ClientHello) wire.ServerHello { // simulate a downgrade
				return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(), ClusterID: "c", NodeID: "id-0"}
			}
			fs.Close()
		})
		_, err := c.Increment(context.Background(), "k", 1)
		wantErr(t, err, ErrUnknownOutcome)
		if n := len(fc.executed()); n != 1 {
			t.Errorf("the write was executed %d times, want 1", n)
		}
	})
}

func TestSession_LargeWritesCarryTheSessionToo(t *testing.T) {
	clusterBubble(t, 2, 2, func(t *testing.T, fc *fakeCluster, c *Client) {
		loseReplies(fc, wire.OpPut, 1)
		_, err := c.Put(context.Background(), fc.keyIn(1), make([]byte, 5*nodeclient.LargeFrame))
		must(t, err)
		seen := recordSessionWrites(fc)
		_, err = c.Put(context.Background(), fc.keyIn(1), make([]byte, 5*nodeclient.LargeFrame))
		must(t, err)
		if r := seen(); len(r) != 1 || r[0].Sequence == 0 {
			t.Errorf("%d requests carried a session, want 1 with a nonzero sequence number", len(r))
		}
	})
}

func TestSession_WritesWithSessionsAllocateNothing(t *testing.T) {
	value := make([]byte, 64)
	s := newFakeServer(t)
	s.Hello = func(h wire.ClientHello) wire.ServerHello {
		return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(), ClusterID: "c", Features: h.Features & wire.FeatureSessions}
	}
	s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
		if r.Flags&wire.FlagSession == 0 {
			t.Error("the server got a write without a session, want one with a session")
		}
		fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 7, nil)
		return true
	})
	c := open(t, s)
	ctx := context.Background()
	for name, call := range map[string]func(){
		"Put":    func() { c.Put(ctx, "key", value, WithTTL(time.Hour)) },
		"Delete": func() { c.Delete(ctx, "key") },
	} {
		call()
		if n := testing.AllocsPerRun(500, call); n > 0 {
			t.Errorf("%s made %v allocations, want 0", name, n)
		}
	}
}
