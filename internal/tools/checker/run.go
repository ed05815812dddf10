package checker

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// Options configures a run.
type Options struct {
	Workload lincheck.Workload
	For      time.Duration // how long to run; if zero, until ctx is done
	Keep     bool          // do not delete the keys afterward
	// Dial, if set, enables a second workload of multi-key requests (see Transactions), which runs
	// alongside the single-key Workload. It must return a Redis protocol connection through which
	// all keys are reachable, such as a connection to the client port.
	Dial func(context.Context) (net.Conn, error)

	// OnTick, if set, is called about once per second while the workload runs. OnPhase is called when a new
	// phase begins.
	OnTick  func(Tick)
	OnPhase func(Phase)
}

const (
	// recoveryTimeout limits the final reads and, separately, the cleanup. It leaves the cluster
	// time to recover from faults.
	recoveryTimeout = time.Minute
	// clockSlack is the maximum clock skew between nodes that is tolerated when checking bounded
	// reads.
	clockSlack = 50 * time.Millisecond
)

// A Phase is one stage of a run.
type Phase string

// The phases, in order.
const (
	Working  Phase = "working"
	Reading  Phase = "reading every key once more"
	Judging  Phase = "judging"
	Cleaning Phase = "deleting the keys"
)

// A Tick is a progress update from a running workload.
type Tick struct {
	Elapsed time.Duration
	Counts
	// Silent is the time since the last successful operation, or zero if that was less than a
	// second ago.
	Silent time.Duration
}

// Counts holds the number of operations with each outcome.
type Counts struct {
	OK      int64 `json:"ok"`
	Failed  int64 `json:"failed"`
	Unknown int64 `json:"unknown"`
	// Conflicts is the number of failed transactions that were correctly aborted by WATCH.
	Conflicts int64 `json:"conflicts,omitempty"`
}

// Result is the result of a run.
type Result struct {
	History lincheck.History
	Took    time.Duration // duration of the workload
	Silence time.Duration // longest period without a successful operation
	Full    bool          // the workload stopped early at the history limit

	Promised       lincheck.Report  // checked against the read level that was used
	AsLinearizable *lincheck.Report // nil if the reads were already linearizable

	Transactions *TransactionReport // nil without Options.Dial

	Unread int   // keys that could not be read at the end
	Left   int   // keys that were kept or could not be deleted
	Clean  error // the last error from deleting keys
}

// Run runs a workload against the cluster and checks the recorded history. It then deletes the
// workload's keys, unless they are needed as evidence. Run returns an error only if ctx is done
// before the first operation; consistency violations are reported in the Result.
func Run(ctx context.Context, c *client.Client, o Options) (*Result, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if o.OnPhase == nil {
		o.OnPhase = func(Phase) {}
	}
	rec := lincheck.NewRecorder(lincheck.Monotonic())
	r := &Result{}
	txns, callers := newCallers(ctx, c, rec, o)
	r.work(ctx, c, rec, callers, o)

	o.OnPhase(Reading)
	readCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recoveryTimeout)
	defer cancel()
	r.Unread = lincheck.ReadAll(readCtx, rec, Store(c))
	r.History = rec.History()
	if txns != nil {
		r.Unread += callers[0].ReadAll(readCtx)
	}

	o.OnPhase(Judging)
	r.check(o)
	keys := slices.Collect(maps.Keys(r.History.ByKey()))
	if txns != nil {
		r.Transactions = txns.Check()
		keys = append(keys, txns.Keys()...)
	}
	r.clean(context.WithoutCancel(ctx), c, keys, o)
	return r, nil
}

// maxScannedKeys is the largest key count at which the workload still uses the KEYS command.
const maxScannedKeys = 10_000

// newCallers creates the Transactions workload and its callers, if the options enable it. The
// callers alternate between the Go client and the Redis protocol.
func newCallers(
	ctx context.Context, c *client.Client, rec *lincheck.Recorder, o Options,
) (txns *Transactions, callers []*Caller) {
	if o.Dial == nil {
		return nil, nil
	}
	size, err := c.Count(ctx, client.WithAllDatabases())
	txns = NewTransactions(TransactionOptions{
		Prefix: o.Workload.Prefix,
		Lists:  o.Workload.Keys,
		Now:    rec.Now,
		Expiry: true,
		// A hash tag in the prefix means that the run should stay within one partition, which KEYS
		// would not.
		Scans: err == nil && size <= maxScannedKeys && !strings.Contains(o.Workload.Prefix, "{"),
	})
	for i := range max(o.Workload.Clients, 2) {
		rng := rand.New(rand.NewPCG(o.Workload.Seed, ^uint64(i)))
		if i%2 == 0 {
			callers = append(callers, txns.NativeCaller(rng, c))
		} else {
			callers = append(callers, txns.RedisCaller(rng, o.Dial))
		}
	}
	return txns, callers
}

// work sends requests until ctx is done or the history is full. A request that is in flight when
// ctx is canceled is allowed to finish.
func (c *Caller) work(ctx context.Context, w *lincheck.Workload, count *countingStore) {
	defer c.Close()
	for ctx.Err() == nil && !c.w.full() {
		request, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(w.Timeout, 10*time.Second))
		outcome := c.Step(request)
		cancel()
		count.observe(outcome)
		// The pause is random and averages w.Pause.
		pause := time.Duration(c.rng.Int64N(int64(2*w.Pause) + 1))
		if outcome != lincheck.OK {
			// Back off, because connecting to a node that is down fails immediately.
			pause += 10 * time.Millisecond
		}
		timeutil.Sleep(ctx, pause)
	}
}

// work runs the workload and counts its operations.
func (r *Result) work(ctx context.Context, c *client.Client, rec *lincheck.Recorder, callers []*Caller, o Options) {
	o.OnPhase(Working)
	working, cancel := context.WithCancel(ctx)
	if o.For > 0 {
		working, cancel = context.WithTimeout(ctx, o.For)
	}
	defer cancel()
	count := newCountingStore(Store(c), rec.Now)
	if o.OnTick != nil {
		stop := timeutil.Every(time.Second, func() { o.OnTick(count.tick()) })
		defer stop()
	}
	// Stop both workloads as soon as either history is full.
	runCtx, stopAll := context.WithCancel(working)
	var wg sync.WaitGroup
	for _, caller := range callers {
		wg.Go(func() {
			defer stopAll()
			caller.work(runCtx, &o.Workload, count)
		})
	}
	o.Workload.Run(runCtx, rec, func(int) lincheck.Store { return count })
	// If the workload stopped before the time limit or a cancellation, a history must have filled
	// up.
	r.Full = working.Err() == nil
	stopAll()
	wg.Wait()
	r.Took = rec.Now() - count.began
	r.Silence = count.longestGap(rec.Now())
}

// check verifies the history against the guarantees of the consistency level that its reads
// requested. This decides whether the cluster is correct. If that level allows stale reads, check
// also tests the same replies for linearizability. A correct cluster may fail the second test,
// which only shows what the weaker level gives up.
func (r *Result) check(o Options) {
	bounds := lincheck.Options{Slack: clockSlack}
	r.Promised = lincheck.Check(r.History, bounds)
	if slices.ContainsFunc(o.Workload.Levels, func(l lincheck.Level) bool { return !l.Linearizes() }) {
		report := lincheck.Check(r.History.AsLinearizable(), bounds)
		r.AsLinearizable = &report
	}
}

// clean deletes the workload's keys, unless they should be kept or the history was not legal.
func (r *Result) clean(ctx context.Context, c *client.Client, keys []string, o Options) {
	r.Left = len(keys)
	legal := r.Promised.Verdict == lincheck.Legal && (r.Transactions == nil || r.Transactions.Verdict == lincheck.Legal)
	if o.Keep || !legal {
		return
	}
	o.OnPhase(Cleaning)
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	for _, key := range keys {
		_, err := c.Delete(ctx, key)
		if err == nil || errors.Is(err, client.ErrNotFound) {
			r.Left--
			continue
		}
		r.Clean = err
		if ctx.Err() != nil {
			return
		}
	}
}
