package background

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
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// Options configures a Traffic.
type Options struct {
	Seed uint64
	// RESP lists server addresses for the half of the callers that use the Redis protocol. If it is
	// empty, all callers use the Go client.
	RESP []string
	// Pause is the delay between a caller's requests. It defaults to 5 ms.
	Pause time.Duration
}

const (
	callers        = 4
	requestTimeout = 10 * time.Second
	waitTimeout    = 3 * time.Minute // generous, since the machine may be busy
	// ClockError is the maximum difference between the system clock and a node's clock, which the
	// node corrects in steps.
	ClockError = 25 * time.Millisecond
)

// Traffic is a background workload in which several concurrent callers run transactions against a
// cluster and record their history. The transactions transfer amounts between bank accounts and
// append unique numbers to lists, so the contents of a list reveal which writes took effect and in
// what order.
//
// Once the workload has stopped, a test can check a restored state against the history. The methods
// must be called from the test's goroutine.
type Traffic struct {
	Began, Ended time.Time // Ended is set by Halt

	t         testing.TB
	seed      uint64
	txns      *checker.Transactions
	reader    *checker.Caller
	applyLag  checker.ApplyLag
	succeeded atomic.Int64
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

// Start starts the workload, which runs until it is stopped or the test ends. The client db must be
// logged in as an administrator.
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
		w.running.Go(func() { w.runCaller(ctx, caller, cmp.Or(o.Pause, 5*time.Millisecond)) })
	}
	w.running.Go(func() {
		for timeutil.Sleep(ctx, 50*time.Millisecond) {
			// Sample how far the cluster has applied its writes, which AppliedBy needs later.
			w.applyLag.Observe(ctx, db, w.now)
		}
	})
	return w
}

func (w *Traffic) now() time.Duration { return time.Since(w.Began) }

func (w *Traffic) runCaller(ctx context.Context, c *checker.Caller, pause time.Duration) {
	defer c.Close()
	for timeutil.Sleep(ctx, pause) {
		// Do not derive the request's context from ctx, so that Halt lets a request in flight
		// finish.
		request, cancel := context.WithTimeout(w.t.Context(), requestTimeout)
		if c.Step(request) == lincheck.OK {
			w.succeeded.Add(1)
		} else {
			// Back off, because connecting to a node that is down fails immediately.
			timeutil.Sleep(ctx, 20*time.Millisecond)
		}
		cancel()
	}
}

// Await waits until the given number of additional requests have succeeded.
func (w *Traffic) Await(requests int) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), waitTimeout)
	defer cancel()
	for goal := w.succeeded.Load() + int64(requests); w.succeeded.Load() < goal; {
		if !timeutil.Sleep(ctx, 5*time.Millisecond) {
			w.t.Fatalf("traffic: fewer than %d requests succeeded within %v", requests, waitTimeout)
		}
	}
}

// Halt stops the workload and waits for in-flight requests to finish. Use it instead of Stop if the
// cluster is no longer available.
func (w *Traffic) Halt() {
	w.cancel()
	w.running.Wait()
	if w.Ended.IsZero() {
		w.Ended = time.Now()
	}
}

// Stop calls Halt and then reads every key one last time. It fails the test unless the recorded
// history is strictly serializable.
func (w *Traffic) Stop() {
	w.t.Helper()
	w.Halt()
	ctx, cancel := context.WithTimeout(w.t.Context(), waitTimeout)
	defer cancel()
	if unread := w.reader.ReadAll(ctx); unread > 0 {
		w.t.Fatalf("traffic: the final read failed for %d keys", unread)
	}
	r := w.txns.Check()
	if r.Verdict != lincheck.Legal {
		w.t.Fatalf("traffic: the verdict on the transaction history is %v\n%s", r.Verdict, r.Evidence())
	}
	w.t.Logf("traffic: %+v", r.Total())
}

// Check verifies that s is the result of a prefix of some serial order of the transactions, with
// none of them partially applied. The prefix must include every transaction acknowledged before
// since, and must exclude every transaction sent after until. Call Check after Stop or Halt.
func (w *Traffic) Check(s checker.State, since, until time.Time) error {
	return w.txns.CheckPrefix(s, since.Sub(w.Began), until.Sub(w.Began))
}

// CheckAt is like Check, for a state that was restored to the time target.
func (w *Traffic) CheckAt(s checker.State, target time.Time) error {
	return w.Check(s, w.AppliedBy(target), target.Add(ClockError))
}

// AppliedBy returns the cutoff for a restore to target: the restored state must contain every write
// acknowledged before the returned time. The cutoff precedes target because a transaction is
// acknowledged before its partitions apply it. That delay is about 100 ms without faults, but can
// be seconds during an election, so it is measured rather than fixed.
func (w *Traffic) AppliedBy(target time.Time) time.Time {
	return w.Began.Add(w.applyLag.By(target.Sub(w.Began) - ClockError))
}
