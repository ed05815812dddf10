package traffic

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Options configure a Traffic.
type Options struct {
	Seed uint64
	// RESP has the addresses at which half of the callers speak RESP. Without any, all use the Go client.
	RESP  []string
	Pause time.Duration // of a caller between two requests; 0: 5 ms
}

const (
	callers     = 4
	requestTime = 10 * time.Second
	timeout     = 3 * time.Minute // the machine may be busy
	// ClockError is how much a node's clock, which it corrects in steps, may differ from the system's.
	ClockError = 25 * time.Millisecond
)

// Traffic is a running or stopped workload. Its methods are for the test's goroutine.
type Traffic struct {
	Began, Ended time.Time // Halt sets Ended

	t         testing.TB
	seed      uint64
	txns      *checker.Transactions
	reader    *checker.Caller
	applyLag  checker.ApplyLag
	succeeded atomic.Int64
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

// Start starts the workload. It ends with the test at the latest. db needs an administrator.
func Start(t testing.TB, db *client.Client, o Options) *Traffic {
	ctx, cancel := context.WithCancel(t.Context())
	w := &Traffic{Began: time.Now(), t: t, seed: o.Seed, cancel: cancel}
	w.txns = checker.NewTransactions(checker.TransactionOptions{Now: w.now, Expiry: true, Bank: true})
	t.Cleanup(w.Halt)
	w.reader = w.txns.NativeCaller(rand.New(rand.NewPCG(o.Seed, callers)), db)
	for i := range callers {
		rng := rand.New(rand.NewPCG(o.Seed, uint64(i)))
		var caller *checker.Caller
		if i%2 == 0 || len(o.RESP) == 0 {
			caller = w.txns.NativeCaller(rng, db)
		} else {
			caller = w.txns.RedisCaller(rng, func(ctx context.Context) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", o.RESP[rng.IntN(len(o.RESP))])
			})
		}
		w.running.Go(func() { w.call(ctx, caller, cmp.Or(o.Pause, 5*time.Millisecond)) })
	}
	w.running.Go(func() {
		for timeutil.Sleep(ctx, 50*time.Millisecond) {
			w.applyLag.Observe(ctx, db, w.now)
		}
	})
	return w
}

func (w *Traffic) now() time.Duration { return time.Since(w.Began) }

func (w *Traffic) call(ctx context.Context, c *checker.Caller, pause time.Duration) {
	defer c.Close()
	for timeutil.Sleep(ctx, pause) {
		request, cancel := context.WithTimeout(w.t.Context(), requestTime)
		if c.Step(request) == history.OK {
			w.succeeded.Add(1)
		} else {
			timeutil.Sleep(ctx, 20*time.Millisecond) // a node that is down refuses a connection immediately
		}
		cancel()
	}
}

// Await waits until this many more requests have succeeded.
func (w *Traffic) Await(requests int) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	for goal := w.succeeded.Load() + int64(requests); w.succeeded.Load() < goal; {
		if !timeutil.Sleep(ctx, 5*time.Millisecond) {
			w.t.Fatalf("traffic: fewer than %d requests have succeeded within %v", requests, timeout)
		}
	}
}

// Halt ends the workload, and waits for the requests in progress. Use it instead of Stop if the cluster is lost.
func (w *Traffic) Halt() {
	w.cancel()
	w.running.Wait()
	if w.Ended.IsZero() {
		w.Ended = time.Now()
	}
}

// Stop calls Halt, and reads every key once more. The test fails unless the replies were strictly serializable.
func (w *Traffic) Stop() {
	w.t.Helper()
	w.Halt()
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	if unread := w.reader.ReadAll(ctx); unread > 0 {
		w.t.Fatalf("traffic: %d keys cannot be read at the end", unread)
	}
	r := w.txns.Check()
	if r.Verdict != history.Legal {
		w.t.Fatalf("traffic: the transactions are %v\n%s", r.Verdict, r.Evidence())
	}
	w.t.Logf("traffic: %+v", r.Total())
}

// Check returns an error unless a state has whole transactions, in a prefix of a serial order: all that were
// acknowledged before since, and none that was sent after until. Call it after Stop or Halt.
func (w *Traffic) Check(s checker.State, since, until time.Time) error {
	return w.txns.CheckPrefix(s, since.Sub(w.Began), until.Sub(w.Began))
}

// CheckAt is Check for a restore to a time.
func (w *Traffic) CheckAt(s checker.State, target time.Time) error {
	return w.Check(s, w.AppliedBy(target), target.Add(ClockError))
}

// AppliedBy returns a time: a restore to target must have the writes that were acknowledged before it. Without
// faults, it is about 100 ms before target.
func (w *Traffic) AppliedBy(target time.Time) time.Time {
	return w.Began.Add(w.applyLag.By(target.Sub(w.Began) - ClockError))
}
