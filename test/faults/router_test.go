//go:build unix && (integration || long)

package faults

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests routers. A router is a proxy that stores no data: it forwards each request to the
// Raft leader for its key, and retries if that node fails. A retry must not apply a write twice,
// which the tests detect with counters.
//
// The nodes are real server processes. The flag -lasting extends the test beyond its three kills,
// and waitLimit is the package's general timeout.

// startRouter starts an in-process router in front of c and waits until it is ready.
func startRouter(t *testing.T, c *clustertest.Cluster) *app.Router {
	t.Helper()
	s := config.DefaultRouter()
	s.Front.Addr = "127.0.0.1:0"
	s.Front.AdminAddr = ""
	s.RequestTimeout = waitLimit
	var addrs []string
	for _, n := range c.Nodes() {
		addrs = append(addrs, n.Addr)
	}
	s.Cluster = strings.Join(addrs, ",")
	r, err := app.StartRouter(app.RouterOptions{Settings: s})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		if err := r.Close(ctx); err != nil {
			t.Errorf("closing the router: %v", err)
		}
	})
	err = clustertest.Poll(waitCtx(t), func() error {
		if s := r.State(); !s.Ready {
			return fmt.Errorf("the router is not ready: %s", s.What)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A counter is the only client that increments its key, so it knows what every reply must be. name
// is the key and n is its current value. next increments the key once, and returns an error unless
// the result is want.
type counter struct {
	name string
	next func(want int64) error
	n    int64
}

// countUp increments each counter in its own goroutine until stop is called. stop waits for the
// goroutines to finish.
func countUp(t *testing.T, counters []*counter) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	for _, k := range counters {
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if err := k.next(k.n + 1); err != nil {
					t.Errorf("the next increment of %s failed: %v", k.name, err)
					return
				}
				k.n++
			}
		})
	}
	return func() {
		close(done)
		wg.Wait()
	}
}

// Clients increment counters through two routers while nodes are killed. A retried write must count
// exactly once, whichever router retries it and whichever node is the leader. The same holds for
// transactions of the Go client, with or without a router.
func TestRouter_AppliesEveryWriteOnceWhileNodesAreKilled(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{Nodes: 3})
	routers := []*app.Router{startRouter(t, c), startRouter(t, c)}
	var counters []*counter
	for i := range 4 {
		addr := routers[i%2].Addr()
		counters = append(counters, nativeCounter(t, addr, i), redisCounter(t, addr, i, "INCR @", false))
		// Add transactions, through the router and directly, as well as a script and a MULTI block.
		// Adding 10 or 20 to i gives each counter its own key.
		if i < 2 {
			counters = append(counters, transactionCounter(t, addr, i), transactionCounter(t, c.Nodes()[i].Addr, 10+i))
			counters = append(counters,
				redisCounter(t, addr, 10+i, "EVAL \"return redis.call('incr', KEYS[1])\" 1 @", false),
				redisCounter(t, addr, 20+i, "INCR @", true))
		}
	}
	stop := countUp(t, counters)
	until := time.Now().Add(*lasting)
	for round := 0; round < 3 || time.Now().Before(until); round++ {
		n := c.Nodes()[round%3]
		c.Event("killing %s", n)
		n.Kill()
		if err := n.Start(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
		if err := c.WaitSettled(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
	}
	stop()
	db := c.Client(t)
	for _, k := range counters {
		// Incrementing by 0 reads the counter.
		if got, err := db.Increment(waitCtx(t), k.name, 0); err != nil || got != k.n || k.n == 0 {
			t.Errorf("counter %s was incremented %d times but has the value %d (error: %v)", k.name, k.n, got, err)
		}
	}
}

// transactionCounter returns a counter that uses a read-modify-write transaction to increment a key
// and append to a list.
func transactionCounter(t *testing.T, addr string, i int) *counter {
	t.Helper()
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{addr}, Timeout: waitLimit})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	name := fmt.Sprintf("transaction-%d", i)
	return &counter{name: name, next: func(want int64) error {
		var length *client.Later[int64]
		err := db.Transact(t.Context(), func(tx *client.Txn) error {
			value, err := tx.Get(t.Context(), name)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			n, _ := strconv.ParseInt(string(value), 10, 64)
			if n != want-1 {
				return fmt.Errorf("counter = %d, want %d", n, want-1)
			}
			tx.Put(name, strconv.AppendInt(nil, want, 10))
			length = tx.List("{" + name + "}list").PushRight("x")
			return nil
		})
		if err != nil {
			return err
		}
		if n, err := length.Result(); n != want {
			return fmt.Errorf("the list has %d elements, want %d: %w", n, want, err)
		}
		return nil
	}}
}

// nativeCounter returns a counter that uses the Go client's Increment.
func nativeCounter(t *testing.T, addr string, i int) *counter {
	t.Helper()
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{addr}, Timeout: waitLimit})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	name := fmt.Sprintf("native-%d", i)
	return &counter{name: name, next: func(want int64) error {
		got, err := db.Increment(t.Context(), name, 1)
		if err == nil && got != want {
			err = fmt.Errorf("Increment() = %d, want %d", got, want)
		}
		return err
	}}
}

// redisCounter returns a counter that runs a Redis command, in which "@" is replaced by the key.
// The command must return the new value. If multi is set, it is wrapped in MULTI and EXEC.
func redisCounter(t *testing.T, addr string, i int, command string, multi bool) *counter {
	t.Helper()
	c := resptest.Dial(t, addr)
	c.Timeout = 2 * waitLimit
	name := fmt.Sprintf("redis-%d", i)
	command = strings.ReplaceAll(command, "@", name)
	return &counter{name: name, next: func(value int64) error {
		lines := []string{command}
		want := []any{value}
		if multi {
			lines = []string{"MULTI", command, "EXEC"}
			want = []any{"+OK", "+QUEUED", want}
		}
		if got := c.DoAll(lines...); !resptest.Match(got, want...) {
			return fmt.Errorf("%q returned %q, want %v", lines, got, want)
		}
		return nil
	}}
}
