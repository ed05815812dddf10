package nodeclient_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests how calls end when they time out, are canceled, or are rejected as BUSY. The
// central rule is that a write that has been sent ends with ErrUnknownOutcome, whereas a read or an
// unsent write ends with ErrTimeout or ErrCanceled. "The window" is a connection's limit on
// requests in flight (Options.MaxInFlight and MaxInFlightBytes).
//
// The tests use a fakeServer s, which keeps its data in a map and counts the connections
// (s.Accepted) and requests (s.Requests) that it receives. A hook installed with s.setIntercept
// sees each request first. It may append a reply to fs.Out, and returns true to keep the server
// from executing the request.

// bubble runs f in a new synctest bubble, with a client that is connected to a fake server through
// a pipe. Inside the bubble, time advances only when all goroutines are blocked. The optional
// functions after f adjust the client's options before it connects.
func bubble(t *testing.T, f func(t *testing.T, s *fakeServer, c *Client), change ...func(*Options)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newPipeServer(t)
		c := open(t, s, change...)
		f(t, s, c)
		must(t, c.Close())
		s.Stop()
	})
}

// withholdReplies makes the server accept requests for op without replying. The returned function
// sends the withheld replies.
func withholdReplies(s *fakeServer, op wire.Op) (release func()) {
	var mu sync.Mutex
	var session *fakeSession
	var held []uint32
	s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
		if r.Op != op {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		session = fs
		held = append(held, r.ID)
		return true
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		var out []byte
		for _, id := range held {
			out = wire.AppendReply(out, id, wire.OK, 1, []byte("late"))
		}
		held = nil
		session.Write(out)
	}
}

func TestTimeout_ReadReturnsErrTimeout(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		withholdReplies(s, wire.OpGet)
		began := time.Now()
		_, err := c.Get(context.Background(), "k")
		wantErr(t, err, ErrTimeout)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if took := time.Since(began); took < 3*time.Second || took > 3300*time.Millisecond {
			t.Errorf("Get() timed out after %v, want 3s to 3.3s", took)
		}
	}, func(o *Options) { o.Timeout = 3 * time.Second })
}

func TestTimeout_SentWriteHasAnUnknownOutcome(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		withholdReplies(s, wire.OpPut)
		_, err := c.Put(context.Background(), "k", nil)
		wantErr(t, err, ErrUnknownOutcome)
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrTimeout) {
			t.Error(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err = c.Put(ctx, "k", nil)
		wantErr(t, err, ErrUnknownOutcome)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

func TestContext_NothingIsSentIfAlreadyDone(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		time.Sleep(2 * time.Second)
		_, err := c.Put(ctx, "k", nil)
		wantErr(t, err, ErrTimeout)
		canceled, cancel := context.WithCancel(context.Background())
		cancel()
		_, err = c.Put(canceled, "k", nil)
		wantErr(t, err, ErrCanceled)
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		if n := s.Requests.Load(); n != 0 {
			t.Errorf("the server received %d requests, want 0", n)
		}
	})
}

func TestCancel_AbortsACallWhoseReplyIsOutstanding(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		for _, op := range []wire.Op{wire.OpGet, wire.OpPut} {
			release := withholdReplies(s, op)
			ctx, cancel := context.WithCancel(context.Background())
			result := make(chan error)
			go func() {
				var err error
				if op == wire.OpGet {
					_, err = c.Get(ctx, "k")
				} else {
					_, err = c.Put(ctx, "k", nil)
				}
				result <- err
			}()
			synctest.Wait()
			cancel()
			err := <-result
			want := ErrCanceled
			if op == wire.OpPut {
				want = ErrUnknownOutcome
			}
			wantErr(t, err, want)
			if !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
			// The connection must stay open, and the late reply must not be delivered to another
			// caller.
			s.clearIntercept()
			_, err = c.Put(context.Background(), "other", []byte("mine"))
			must(t, err)
			release()
			value, err := c.Get(context.Background(), "other")
			if err != nil || string(value) != "mine" {
				t.Errorf(`Get("other") after the late reply = %q, %v, want "mine"`, value, err)
			}
		}
		if n := s.Accepted.Load(); n != 1 {
			t.Errorf("the server accepted %d connections, want 1", n)
		}
	})
}

// Fifty reads time out, and their replies arrive in the middle of later traffic. None of those
// replies may be mistaken for the reply to a later call.
func TestCancel_LateReplyNeverReachesALaterCall(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		release := withholdReplies(s, wire.OpGet)
		var wg sync.WaitGroup
		for i := range 50 {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				_, err := c.Get(ctx, fmt.Sprint(i))
				if !errors.Is(err, ErrTimeout) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		s.clearIntercept()
		for i := range 200 {
			key := fmt.Sprint("key", i)
			_, err := c.Put(context.Background(), key, []byte(key))
			must(t, err)
			if i == 100 {
				release()
			}
			got, err := c.Get(context.Background(), key)
			if err != nil || string(got) != key {
				t.Fatalf("Get() = %q, %v, want %q", got, err, key)
			}
		}
	})
}

func TestCancel_AbortsACallThatWaitsForTheWindow(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		release := withholdReplies(s, wire.OpPut)
		var wg sync.WaitGroup
		for range 2 { // fill the window
			wg.Go(func() {
				if _, err := c.Put(context.Background(), "k", nil); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		ctx, cancel := context.WithCancel(context.Background())
		result := make(chan error, 3)
		go func() { _, err := c.Put(ctx, "first in line", nil); result <- err }()
		synctest.Wait()
		// Queue a second call behind the first, and then cancel the first.
		go func() { _, err := c.Put(context.Background(), "second", nil); result <- err }()
		synctest.Wait()
		cancel()
		// The request was never sent, so the outcome is known.
		wantErr(t, <-result, ErrCanceled)
		ctx, cancel = context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		// A call whose deadline passes in the queue was not sent either.
		_, err := c.Put(ctx, "third", nil)
		wantErr(t, err, ErrTimeout)
		s.clearIntercept()
		release()
		wg.Wait()
		must(t, <-result)
		s.mu.Lock()
		defer s.mu.Unlock()
		// The server withheld the first two writes without executing them, so only the call that
		// stayed in the queue has stored anything.
		if _, ok := s.entries["second"]; !ok || len(s.entries) != 1 {
			t.Errorf(`the server's entries are %v, want only the key "second"`, s.entries)
		}
	}, func(o *Options) { o.MaxInFlight = 2 })
}

func TestWindow_WaitingForTheWindowTimesOut(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		withholdReplies(s, wire.OpPut)
		var wg sync.WaitGroup
		var mu sync.Mutex
		kinds := map[string]int{}
		for range 3 {
			wg.Go(func() {
				_, err := c.Put(context.Background(), "k", nil)
				mu.Lock()
				defer mu.Unlock()
				switch {
				case errors.Is(err, ErrUnknownOutcome):
					kinds["sent"]++
				case errors.Is(err, ErrTimeout):
					kinds["waited"]++
				}
			})
		}
		wg.Wait()
		// The window admits one call. The other two time out without being sent.
		if kinds["sent"] != 1 || kinds["waited"] != 2 {
			t.Errorf("call outcomes = %v, want 1 sent and 2 waited", kinds)
		}
	}, func(o *Options) { o.MaxInFlight = 1 })
}

func TestWindow_BytesInFlightAreBounded(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		release := withholdReplies(s, wire.OpPut)
		var wg sync.WaitGroup
		for range 10 {
			wg.Go(func() {
				if _, err := c.Put(context.Background(), "k", make([]byte, 900)); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if n := s.Requests.Load(); n != 2 {
			t.Errorf("%d requests of 900 bytes are in flight, want 2 with a limit of 2000 bytes", n)
		}
		s.clearIntercept()
		release()
		wg.Wait()
		// A request that exceeds the limit is still sent, once nothing else is in flight.
		_, err := c.Put(context.Background(), "k", make([]byte, 100_000))
		must(t, err)
	}, func(o *Options) { o.MaxInFlightBytes = 2000 })
}

func TestBusy_IsRetriedAfterTheHint(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		var times []time.Time
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			times = append(times, time.Now())
			if len(times) == 3 {
				return false
			}
			// Reject the first two attempts, asking the client to retry after 700 ms.
			fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Busy, 700, "queue is full")
			return true
		})
		_, err := c.Put(context.Background(), "k", nil)
		must(t, err)
		if len(times) != 3 || times[1].Sub(times[0]) < 700*time.Millisecond || times[2].Sub(times[1]) < 700*time.Millisecond {
			t.Errorf("the attempts arrived at %v, want 3 that are at least 700 ms apart", times)
		}
	})
}

// The server rejects the first attempt as BUSY and never replies to the retry. The caller must see
// the rejection, which is more informative than a timeout.
func TestBusy_KeepsItsCauseIfTheLastAttemptOfAReadTimesOut(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		replied := false
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			if !replied {
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Busy, 5, "queue is full")
			}
			replied = true
			return true
		})
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := c.Get(ctx, "k")
		if e := wantErr(t, err, ErrBusy); e.Message != "queue is full" {
			t.Errorf("the error is %+v, want the server's message that the queue is full", e)
		}
	})
}

func TestBusy_UntilTheDeadlineIsErrBusy(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Busy, 300, "queue is full")
			return true
		})
		for _, withDeadline := range []bool{false, true} {
			ctx := context.Background()
			cancel := func() {}
			if withDeadline {
				ctx, cancel = context.WithTimeout(ctx, 2*time.Second)
			}
			began := time.Now()
			_, err := c.Put(ctx, "k", nil)
			cancel()
			e := wantErr(t, err, ErrBusy)
			if e.RetryAfter != 300*time.Millisecond || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the error is %+v, want RetryAfter 300 ms and DeadlineExceeded", e)
			}
			if took := time.Since(began); took < 1500*time.Millisecond || took > 2200*time.Millisecond {
				t.Errorf("Put() gave up after %v, want about 2s", took)
			}
		}
	}, func(o *Options) { o.Timeout = 2 * time.Second })
}

func TestRetry_FinalErrorsAreNotRetried(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		for _, status := range []wire.Status{wire.MemoryLimit, wire.NoSpace, wire.Internal, wire.PermissionDenied, wire.Timeout, wire.UnknownOutcome} {
			s.Requests.Store(0)
			s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, status, 0, "because")
				return true
			})
			_, err := c.Put(context.Background(), "k", nil)
			var e *Error
			if !errors.As(err, &e) || e.Status != Status(status) || !strings.HasSuffix(e.Message, "because") {
				t.Errorf("the error is %v, want an *Error with status %v and the server's message", err, status)
			}
			if n := s.Requests.Load(); n != 1 {
				t.Errorf("after status %v, the server received %d requests, want 1", status, n)
			}
		}
	})
}

func TestTimeout_NegativeTimeoutMeansNone(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		release := withholdReplies(s, wire.OpGet)
		result := make(chan error)
		go func() { _, err := c.Get(context.Background(), "k"); result <- err }()
		time.Sleep(time.Hour) // PINGs keep the connection alive
		release()
		must(t, <-result)
	}, func(o *Options) { o.Timeout = -1 })
}

func TestTimeout_ClosesTheConnectionToASilentServer(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		began := time.Now()
		// Ignore every request on the first connection, including PINGs.
		s.setIntercept(func(*fakeSession, *wire.Request) bool { return s.Accepted.Load() == 1 })
		// Data that the server sends on its own initiative is no reason to keep waiting.
		time.AfterFunc(2*nodeclient.ProbeAfter-time.Second, func() { s.Push(wire.AppendTopologyPush(nil, &wire.Topology{})) })
		_, err := c.Put(context.Background(), "k", nil)
		e := wantErr(t, err, ErrUnknownOutcome)
		if !strings.Contains(e.Error(), "has not responded") {
			t.Error(err)
		}
		// The client sends a PING after probeAfter of silence, and closes the connection when that
		// also goes without a reply. This happens long before the one-hour timeout.
		if took := time.Since(began); took < 2*nodeclient.ProbeAfter || took > 3*nodeclient.ProbeAfter {
			t.Errorf("Put() gave up after %v, want %v to %v", took, 2*nodeclient.ProbeAfter, 3*nodeclient.ProbeAfter)
		}
		// The server responds normally on the next connection.
		_, err = c.Get(context.Background(), "k")
		wantErr(t, err, ErrNotFound)
	}, func(o *Options) { o.Timeout = time.Hour })
}

// After an outage, all connections to a node may have stalled, including those that are idle.
func TestTimeout_ReplacesAllStalledConnectionsTogether(t *testing.T) {
	const connections = 3
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		time.Sleep(time.Minute) // let every connection open
		stalled := s.Conns()
		s.setIntercept(func(session *fakeSession, _ *wire.Request) bool {
			return slices.Contains(stalled, session)
		})
		go func() { _, _ = c.Put(context.Background(), "k", nil) }() // uses only one connection
		time.Sleep(2*nodeclient.ProbeAfter + 2*nodeclient.SilentAfter)
		if got := s.Accepted.Load(); got != 2*connections {
			t.Errorf("the server accepted %d connections, want %d", got, 2*connections)
		}
	}, func(o *Options) { o.Timeout, o.Connections = time.Hour, connections })
}

func TestTimeout_CountsAPauseOfTheClientAsSilence(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		time.Sleep(time.Minute) // let the sweeper fall asleep
		inner(c).HoldSweeper()  // keep it asleep, so that the test supplies the ticks
		s.setIntercept(func(*fakeSession, *wire.Request) bool { return s.Accepted.Load() == 1 })
		result := make(chan error, 1)
		go func() { _, err := c.Get(context.Background(), "k"); result <- err }()
		synctest.Wait()
		inner(c).SweepOnce(0, nodeclient.MaxTick)
		inner(c).SweepOnce(0, time.Minute) // the pause
		var waited time.Duration
		for ; len(result) == 0 && waited < nodeclient.ProbeAfter; waited += nodeclient.MaxTick {
			inner(c).SweepOnce(0, nodeclient.MaxTick)
			time.Sleep(nodeclient.MaxTick)
		}
		if waited < nodeclient.SilentAfter || waited > 2*nodeclient.SilentAfter {
			t.Errorf("Get() reconnected %v after a pause, want about %v", waited, nodeclient.SilentAfter)
		}
		wantErr(t, <-result, ErrNotFound)
	}, func(o *Options) { o.Timeout = time.Hour })
}

// A reply arrives just before the pause, and nothing is in flight during it. A healthy connection must
// survive, and a stalled one must be replaced as quickly as a busy one.
func TestTimeout_ChecksAnIdleConnectionAfterAPause(t *testing.T) {
	for stalled, want := range map[bool]int{false: 1, true: 2} {
		bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
			time.Sleep(time.Minute) // let the sweeper fall asleep
			inner(c).HoldSweeper()  // keep it asleep, so that the test supplies the ticks
			must(t, c.Ping(context.Background()))
			s.setIntercept(func(*fakeSession, *wire.Request) bool { return stalled && s.Accepted.Load() == 1 })
			inner(c).SweepOnce(0, time.Minute) // the pause
			for range 2 * nodeclient.SilentAfter / nodeclient.MaxTick {
				time.Sleep(nodeclient.MaxTick)
				inner(c).SweepOnce(0, nodeclient.MaxTick)
			}
			if got := int(s.Accepted.Load()); got != want {
				t.Errorf("stalled = %v: the server accepted %d connections, want %d", stalled, got, want)
			}
		})
	}
}

// monitoredConn is a network.MonitoredConn whose path recovers when the test says so.
type monitoredConn struct {
	net.Conn
	recovered *atomic.Bool
}

func (c monitoredConn) PathRecovered() bool { return c.recovered.Swap(false) }

// When the path recovers from an outage, a stalled connection must be replaced promptly, and a healthy
// one must survive.
func TestTimeout_ChecksAConnectionWhenItsPathRecovers(t *testing.T) {
	var recovered atomic.Bool
	monitor := func(o *Options) {
		dial := o.Dial
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := dial(ctx, network, address)
			return monitoredConn{nc, &recovered}, err
		}
	}
	for stalled, want := range map[bool]int{false: 1, true: 2} {
		bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
			s.setIntercept(func(*fakeSession, *wire.Request) bool { return stalled && s.Accepted.Load() == 1 })
			recovered.Store(true)
			began := time.Now()
			_, err := c.Get(context.Background(), "k")
			wantErr(t, err, ErrNotFound)
			if took := time.Since(began); took > 2*nodeclient.SilentAfter {
				t.Errorf("stalled = %v: Get() took %v, want about %v at most", stalled, took, nodeclient.SilentAfter)
			}
			time.Sleep(time.Minute)
			if got := int(s.Accepted.Load()); got != want {
				t.Errorf("stalled = %v: the server accepted %d connections, want %d", stalled, got, want)
			}
		}, monitor)
	}
}

func TestIdleClient_SleepsAndKeepsItsConnection(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		must(t, c.Ping(context.Background()))
		time.Sleep(time.Hour)
		// The sweeper is the goroutine that enforces timeouts. It must stop ticking while no calls
		// are pending.
		if awake, tick := inner(c).SweeperState(); awake || tick > 100 {
			t.Errorf("after an idle hour, sweeper awake = %v at tick %d, want it asleep within 100 ticks", awake, tick)
		}
		must(t, c.Ping(context.Background()))
		if n := s.Accepted.Load(); n != 1 {
			t.Errorf("the server accepted %d connections, want 1", n)
		}
	})
}
