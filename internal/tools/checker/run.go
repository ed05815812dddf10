package checker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Options configure a run.
type Options struct {
	Workload history.Workload
	For      time.Duration // duration of the workload; 0: until ctx ends
	Keep     bool          // do not delete the keys
	// Heal is the time limit for the last reads: a cluster needs some time to recover from faults. Default
	// 1 min.
	Heal time.Duration
	// Slack is the maximum difference between the clocks of the nodes, for bounded reads. Default 50 ms.
	Slack time.Duration

	// OnTick, if set, is called about once per second while the workload runs. OnPhase is called when a new
	// phase begins.
	OnTick  func(Tick)
	OnPhase func(Phase)
}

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
}

// Result is the result of a run.
type Result struct {
	History history.History
	Took    time.Duration // duration of the workload
	Silence time.Duration // longest time without any operation with the outcome ok
	Full    bool          // the history was full, which ended the workload early

	Promised       history.Report  // checked with the level of the reads
	AsLinearizable *history.Report // nil if the level is linearizable itself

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
	if o.Heal == 0 {
		o.Heal = time.Minute
	}
	if o.Slack == 0 {
		o.Slack = 50 * time.Millisecond
	}
	if o.OnPhase == nil {
		o.OnPhase = func(Phase) {}
	}
	rec := history.NewRecorder(history.Monotonic())
	r := &Result{}
	r.work(ctx, c, rec, o)

	o.OnPhase(Reading)
	after, cancel := context.WithTimeout(context.WithoutCancel(ctx), o.Heal)
	defer cancel()
	r.Unread = history.ReadAll(after, rec, Store(c))
	r.History = rec.History()

	o.OnPhase(Judging)
	r.judge(o)
	r.clean(context.WithoutCancel(ctx), c, o)
	return r, nil
}

// work runs the workload and counts its operations.
func (r *Result) work(ctx context.Context, c *client.Client, rec *history.Recorder, o Options) {
	o.OnPhase(Working)
	working, cancel := context.WithCancel(ctx)
	if o.For > 0 {
		working, cancel = context.WithTimeout(ctx, o.For)
	}
	defer cancel()
	count := newCounting(Store(c), rec.Now)
	stop := count.report(o.OnTick)
	begin := rec.Now()
	o.Workload.Run(working, rec, func(int) history.Store { return count })
	r.Took = rec.Now() - begin
	r.Full = working.Err() == nil
	r.Silence = count.longest(rec.Now())
	stop()
}

func (r *Result) judge(o Options) {
	bounds := history.Options{Slack: o.Slack}
	r.Promised = history.Check(r.History, bounds)
	if slices.ContainsFunc(o.Workload.Levels, func(l history.Level) bool { return !l.Linearizes() }) {
		report := history.Check(r.History.AsLinearizable(), bounds)
		r.AsLinearizable = &report
	}
}

// clean deletes the keys of a legal history.
func (r *Result) clean(ctx context.Context, c *client.Client, o Options) {
	keys := r.History.ByKey()
	r.Left = len(keys)
	if o.Keep || r.Promised.Verdict != history.Legal {
		return
	}
	o.OnPhase(Cleaning)
	ctx, cancel := context.WithTimeout(ctx, o.Heal)
	defer cancel()
	for key := range keys {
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
