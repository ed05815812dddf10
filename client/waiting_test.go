//go:build integration || long

package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb"
	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// waitingCalls has one function for each kind of waiting call. Each returns nil once wake has
// written the key with the given name.
var waitingCalls = []func(ctx context.Context, c *Client, name string) error{
	func(ctx context.Context, c *Client, name string) error {
		_, err := c.List("list:"+name).PopLeft(ctx, WithWait())
		return err
	},
	func(ctx context.Context, c *Client, name string) error {
		_, err := c.Stream("stream:"+name).After(ctx, "$", 1, WithWait())
		return err
	},
	func(ctx context.Context, c *Client, name string) error {
		w, err := c.Watch(ctx, "key:"+name)
		if err != nil {
			return err
		}
		for _, err = range w.Changes(ctx) {
			break
		}
		return err
	},
}

// wake performs the write for which waitingCalls[kind] is waiting.
func wake(ctx context.Context, c *Client, kind int, name string) (err error) {
	switch kind {
	case 0:
		_, err = c.List("list:"+name).PushRight(ctx, "job")
	case 1:
		_, err = c.Stream("stream:"+name).Add(ctx, map[string]string{"f": "v"})
	default:
		_, err = c.Put(ctx, "key:"+name, nil)
	}
	return err
}

// The waiting calls outnumber the client's window, the router's window and the router's
// max-requests setting. Time in the bubble passes only if a call has to wait for a timer.
func TestWaitingCalls_DelayNoOtherCall(t *testing.T) {
	for _, throughRouter := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint("router=", throughRouter), func(t *testing.T) {
			address := vegadbtest.Start(t, func(c *vegadb.Config) { // feeds need a change log
				c.InMemory = false
				c.DataDir = t.TempDir()
				c.Fsync = "never"
			}).Addr()
			if throughRouter {
				address = inprocess.StartRouter(t, []string{address}, func(r *config.Router) { r.MaxRequests = 200 }).Addr()
			}
			c := inprocess.Open(t, Options{Addresses: []string{address}, MaxInFlight: 50})
			ctx := t.Context()
			const calls = 600
			var waiting sync.WaitGroup
			for i := range calls {
				waiting.Go(func() {
					if err := waitingCalls[i%len(waitingCalls)](ctx, c, fmt.Sprint(i)); err != nil {
						t.Errorf("waiting call %d: %v", i, err)
					}
				})
			}
			time.Sleep(2 * time.Second)
			for range 60 { // feeds end with the first write below
				feed, err := c.Feed(ctx)
				must(t, err)
				waiting.Go(func() {
					for _, err := range feed.Transactions(ctx) {
						if err != nil {
							t.Errorf("feed: %v", err)
						}
						break
					}
				})
			}
			time.Sleep(time.Second)
			start := time.Now()
			for i := range calls {
				waiting.Go(func() {
					if err := wake(ctx, c, i%len(waitingCalls), fmt.Sprint(i)); err != nil {
						t.Errorf("write %d: %v", i, err)
					}
				})
			}
			waiting.Wait()
			if elapsed := time.Since(start); elapsed > time.Second {
				t.Errorf("the writes and the waiting calls took %v, want at most 1s", elapsed)
			}
		})
	}
}

// A faultyPath dials connections on the test's network, counts their writes, and can delay replies
// or fail.
type faultyPath struct {
	writes    atomic.Int64
	delay     atomic.Int64 // of each read, in nanoseconds
	byteDelay atomic.Int64 // of each byte that is read, in nanoseconds
	down      atomic.Bool  // dials fail, and reads lose their data
}

type faultyConn struct {
	net.Conn
	path *faultyPath
}

var errPathDown = errors.New("the network is down")

func (p *faultyPath) open(t *testing.T, address string) *Client {
	dial := bubble.Dialer(t)
	c, err := Open(t.Context(), Options{
		Addresses: []string{address},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if p.down.Load() {
				return nil, errPathDown
			}
			nc, err := dial(ctx, network, address)
			return faultyConn{nc, p}, err
		},
	})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func (c faultyConn) Write(b []byte) (int, error) {
	c.path.writes.Add(1)
	return c.Conn.Write(b)
}

func (c faultyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	time.Sleep(time.Duration(c.path.delay.Load() + int64(n)*c.path.byteDelay.Load()))
	if c.path.down.Load() {
		return 0, errPathDown
	}
	return n, err
}

func TestWaitingCalls_SurviveAnOutageWithoutSpinning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var path faultyPath
		c := path.open(t, vegadbtest.Start(t).Addr())
		ctx := t.Context()
		var waiting sync.WaitGroup
		for kind, call := range waitingCalls {
			waiting.Go(func() {
				if err := call(ctx, c, "a"); err != nil {
					t.Errorf("waiting call %d: %v", kind, err)
				}
			})
		}
		time.Sleep(time.Second)
		path.down.Store(true)
		time.Sleep(time.Second)
		waiting.Go(func() {
			if err := waitingCalls[1](ctx, c, "a"); err != nil {
				t.Errorf("a stream read that began during the outage: %v", err)
			}
		})
		time.Sleep(100 * time.Second)
		path.down.Store(false)
		time.Sleep(30 * time.Second)
		if writes := path.writes.Load(); writes > 100 {
			t.Errorf("four waiting calls wrote to the network %d times, want at most 100", writes)
		}
		for kind := range waitingCalls {
			must(t, wake(ctx, c, kind, "a"))
		}
		waiting.Wait()
	})
}

func TestWaitingCalls_ReturnPermanentErrors(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var path faultyPath
		c := path.open(t, vegadbtest.Start(t).Addr())
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		group := c.Stream("events").Group("workers")
		read := func(when string) {
			before := path.writes.Load()
			_, err := group.Read(ctx, "one", 1, WithWait())
			if writes := path.writes.Load() - before; writes > 10 || !errors.Is(err, ErrNoGroup) {
				t.Errorf("%s, Read() = %v after %d network writes, want ErrNoGroup after a few", when, err, writes)
			}
		}
		if _, err := group.Read(ctx, "one", 1); errors.Is(err, ErrNotFound) || !errors.Is(err, ErrNoGroup) {
			t.Errorf("Read() without WithWait = %v, want ErrNoGroup rather than the error for no messages", err)
		}
		read("without a stream")
		read("in a second call, which begins by waiting")
		must(t, group.Create(ctx, "0"))
		time.AfterFunc(time.Second, func() { _, _ = c.Delete(ctx, "events") })
		read("when the stream is deleted during the wait")
	})
}

func TestPop_ReturnsItsElementAfterTheContextEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var path faultyPath
		c := path.open(t, vegadbtest.Start(t).Addr())
		jobs := c.List("jobs")
		// pop pops a job with a context that ends after 100 ms, while the reply takes 200 ms.
		pop := func(cancels bool, opts ...Option) (job string, elapsed time.Duration, err error) {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			if cancels {
				ctx, cancel = context.WithCancel(t.Context())
				time.AfterFunc(100*time.Millisecond, cancel)
			}
			path.delay.Store(int64(200 * time.Millisecond))
			defer path.delay.Store(0)
			start := time.Now()
			job, err = jobs.PopLeft(ctx, opts...)
			return job, time.Since(start), err
		}
		for i := range 8 {
			cancels, waits, losesReply := i&1 != 0, i&2 != 0, i&4 != 0
			_, err := jobs.PushRight(t.Context(), fmt.Sprint(i))
			must(t, err)
			synctest.Wait()
			if losesReply {
				time.AfterFunc(150*time.Millisecond, func() { path.down.Store(true) })
				time.AfterFunc(300*time.Millisecond, func() { path.down.Store(false) })
			}
			var opts []Option
			if waits {
				opts = append(opts, WithWait())
			}
			if job, _, err := pop(cancels, opts...); job != fmt.Sprint(i) || err != nil {
				t.Errorf("cancels=%v waits=%v losesReply=%v: PopLeft() = %q, %v, want job %d",
					cancels, waits, losesReply, job, err, i)
			}
		}
		path.down.Store(true)
		if _, elapsed, err := pop(true); !errors.Is(err, ErrUnknownOutcome) || elapsed != 2100*time.Millisecond {
			t.Errorf("without a reply, PopLeft() = %v after %v, want ErrUnknownOutcome after 2.1s", err, elapsed)
		}
		if _, elapsed, err := pop(true); !errors.Is(err, ErrCanceled) || elapsed != 100*time.Millisecond {
			t.Errorf("without a connection, PopLeft() = %v after %v, want ErrCanceled after 100ms", err, elapsed)
		}
	})
}

// Sending the value to all watchers takes 30 seconds, which is longer than a watch request may take.
func TestWatch_DeliversALargeValueToManyWatchersOnASlowNetwork(t *testing.T) {
	for _, throughRouter := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint("router=", throughRouter), func(t *testing.T) {
			address := vegadbtest.Start(t).Addr()
			if throughRouter {
				address = inprocess.StartRouter(t, []string{address}).Addr()
			}
			var path faultyPath
			path.byteDelay.Store(1000)
			c := path.open(t, address)
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
			defer cancel()
			var waiting sync.WaitGroup
			var failures atomic.Int64
			for range 300 {
				waiting.Go(func() {
					if waitingCalls[2](ctx, c, "a") != nil {
						failures.Add(1)
					}
				})
			}
			time.Sleep(7 * time.Second) // the first requests did not expect so many others
			_, err := c.Put(ctx, "key:a", make([]byte, 100_000))
			must(t, err)
			if waiting.Wait(); failures.Load() > 0 {
				t.Errorf("%d watchers did not receive the value in time", failures.Load())
			}
		})
	}
}

// Long keys reach the partition's limit with 7,800 watches instead of 65,536. The consumer of the
// active watch is busy the whole time, and the watch is the oldest.
func TestWatch_AbandonedWatchesMakeRoomAtTheLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := inprocess.Open(t, Options{Addresses: []string{vegadbtest.Start(t).Addr()}, Timeout: time.Second})
		ctx := t.Context()
		active, err := c.Watch(ctx, "{a}active")
		must(t, err)
		_, err = c.Put(ctx, "{a}active", nil)
		must(t, err)
		next := 0
		abandon := func() error {
			time.Sleep(100 * time.Millisecond) // let the sweeper run
			keys := make([]string, 250)
			for i := range keys {
				next++
				keys[i] = fmt.Sprintf("{a}%02000d", next)
			}
			_, err := Gather(ctx, keys, func(ctx context.Context, key string) (*Watcher, error) {
				return c.Watch(ctx, key)
			})
			return err
		}
		for change, err := range active.Changes(ctx) {
			must(t, err)
			if change.Type == Modified {
				break
			}
			for err == nil && next < 10_000 {
				err = abandon()
			}
			if !errors.Is(err, ErrBusy) || !strings.Contains(err.Error(), "too many watches") {
				t.Fatalf("after %d watches, Watch() = %v, want an error that names the limit", next, err)
			}
			time.Sleep(20 * time.Second)
			must(t, abandon())
			_, err = c.Put(ctx, "{a}active", nil)
			must(t, err)
		}
	})
}
