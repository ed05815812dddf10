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
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Options configure a run.
type Options struct {
	Workload history.Workload
	For      time.Duration // duration of the workload; 0: until ctx ends
	Keep     bool          // do not delete the keys
	// Dial, if set, adds the workload of transactions. It returns a connection in the Redis protocol
	// that reaches all keys, such as one to the client port.
	Dial func(context.Context) (net.Conn, error)

	// OnTick, if set, is called about once per second while the workload runs. OnPhase is called when a new
	// phase begins.
	OnTick  func(Tick)
	OnPhase func(Phase)
}

const (
	// recoveryTimeout limits the last reads, and the deletion: a cluster needs some time to recover from faults.
	recoveryTimeout = time.Minute
	// clockSlack is the maximum difference between the clocks of the nodes, for bounded reads.
	clockSlack = 50 * time.Millisecond
)

// Phase is a part of a run.
type Phase string

// The phases, in order.
const (
	Working  Phase = "working"
	Reading  Phase = "reading every key once more"
	Judging  Phase = "judging"
	Cleaning Phase = "deleting the keys"
)

// Tick is the progress of a run.
type Tick struct {
	Elapsed time.Duration
	Counts
	Silent time.Duration // time since the last operation with the outcome ok; 0 if there was one in this tick
}

// Counts are the numbers of operations by outcome.
type Counts struct {
	OK      int64 `json:"ok"`
	Failed  int64 `json:"failed"`
	Unknown int64 `json:"unknown"`
	// Conflicts are the failed transactions that WATCH has stopped, as it should.
	Conflicts int64 `json:"conflicts,omitempty"`
}

// Result is the result of a run.
type Result struct {
	History history.History
	Took    time.Duration // duration of the workload
	Silence time.Duration // longest time without any operation with the outcome ok
	Full    bool          // the history was full, which ended the workload early

	Promised       history.Report  // checked with the level of the reads
	AsLinearizable *history.Report // nil if the level is linearizable itself

	Transactions *TransactionReport // nil without Options.Dial

	Unread int   // keys that could not be read at the end
	Left   int   // keys that still exist: they were kept, or could not be deleted
	Clean  error // why keys could not be deleted
}

// Run runs a workload and checks its history. It returns an error only if ctx ended before the first
// operation.
func Run(ctx context.Context, c *client.Client, o Options) (*Result, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if o.OnPhase == nil {
		o.OnPhase = func(Phase) {}
	}
	rec := history.NewRecorder(history.Monotonic())
	r := &Result{}
	txns, callers := newCallers(ctx, c, rec, o)
	r.work(ctx, c, rec, callers, o)

	o.OnPhase(Reading)
	after, cancel := context.WithTimeout(context.WithoutCancel(ctx), recoveryTimeout)
	defer cancel()
	r.Unread = history.ReadAll(after, rec, Store(c))
	r.History = rec.History()
	if txns != nil {
		r.Unread += callers[0].ReadAll(after)
	}

	o.OnPhase(Judging)
	r.judge(o)
	keys := slices.Collect(maps.Keys(r.History.ByKey()))
	if txns != nil {
		r.Transactions = txns.Check()
		keys = append(keys, txns.Keys()...)
	}
	r.clean(context.WithoutCancel(ctx), c, keys, o)
	return r, nil
}

// maxScannedKeys is the size of the largest store in which the workload may use KEYS.
const maxScannedKeys = 10_000

// newCallers returns the workload of transactions, if the options ask for it. Every second caller
// uses the Redis protocol.
func newCallers(
	ctx context.Context, c *client.Client, rec *history.Recorder, o Options,
) (txns *Transactions, callers []*Caller) {
	if o.Dial == nil {
		return nil, nil
	}
	size, err := c.Count(ctx)
	txns = NewTransactions(TransactionOptions{
		Prefix: o.Workload.Prefix,
		Lists:  o.Workload.Keys,
		Now:    rec.Now,
		Expiry: true,
		// A hash tag asks for a run within one partition.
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

// work sends requests until ctx ends or the history is full. The last request may take longer.
func (c *Caller) work(ctx context.Context, w *history.Workload, count *counting) {
	defer c.Close()
	for ctx.Err() == nil && !c.w.full() {
		request, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(w.Timeout, 10*time.Second))
		outcome := c.Step(request)
		cancel()
		count.note(outcome)
		pause := time.Duration(c.rng.Int64N(int64(2*w.Pause) + 1))
		if outcome != history.OK {
			pause += 10 * time.Millisecond // a node that is down refuses a connection immediately
		}
		timeutil.Sleep(ctx, pause)
	}
}

// work runs the workload and counts its operations.
func (r *Result) work(ctx context.Context, c *client.Client, rec *history.Recorder, callers []*Caller, o Options) {
	o.OnPhase(Working)
	working, cancel := context.WithCancel(ctx)
	if o.For > 0 {
		working, cancel = context.WithTimeout(ctx, o.For)
	}
	defer cancel()
	count := newCounting(Store(c), rec.Now)
	if o.OnTick != nil {
		stop := timeutil.Every(time.Second, func() { o.OnTick(count.tick()) })
		defer stop()
	}
	// The first history that is full ends the work of all.
	both, end := context.WithCancel(working)
	var others sync.WaitGroup
	for _, caller := range callers {
		others.Go(func() {
			defer end()
			caller.work(both, &o.Workload, count)
		})
	}
	o.Workload.Run(both, rec, func(int) history.Store { return count })
	r.Full = working.Err() == nil
	end()
	others.Wait()
	r.Took = rec.Now() - count.began
	r.Silence = count.longest(rec.Now())
}

func (r *Result) judge(o Options) {
	bounds := history.Options{Slack: clockSlack}
	r.Promised = history.Check(r.History, bounds)
	if slices.ContainsFunc(o.Workload.Levels, func(l history.Level) bool { return !l.Linearizes() }) {
		report := history.Check(r.History.AsLinearizable(), bounds)
		r.AsLinearizable = &report
	}
}

// clean deletes the keys of a legal history.
func (r *Result) clean(ctx context.Context, c *client.Client, keys []string, o Options) {
	r.Left = len(keys)
	legal := r.Promised.Verdict == history.Legal && (r.Transactions == nil || r.Transactions.Verdict == history.Legal)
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
