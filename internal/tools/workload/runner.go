package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Run runs the workload described by cfg against target. If ctx is canceled, the report covers the
// time up to the cancellation and is marked as interrupted.
//
// Run returns an error if it cannot connect to the server, or if no request succeeds for so long
// that the run is aborted. In the latter case it also returns a partial report.
func Run(ctx context.Context, target Target, cfg Config) (*Report, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	r := &run{cfg: cfg, recorder: newRecorder(min(cfg.Callers, maxShards)), pool: newPool(cfg.Seed, cfg.ValueSizes)}
	r.records = newRecords(cfg.Records)
	if cfg.Verify {
		r.receipts = &receipts{}
	}
	defer r.closeCallers()
	if err := r.openCallers(ctx, target); err != nil {
		return nil, err
	}
	report := newReport(&cfg)
	err := r.phases(ctx, report)
	if err == nil && cfg.Clean {
		err = r.clean(ctx)
	}
	report.Violations = r.violations.Violations // no lock needed, as all callers have exited
	if ctx.Err() != nil {
		report.Interrupted = true
		err = nil
	}
	return report, err
}

const maxShards = 8

// run holds the state of one call to Run.
type run struct {
	cfg      Config
	recorder recorder
	records  *records
	receipts *receipts // nil if verification is disabled
	pool     []byte
	callers  []*caller

	violations violations
	lastError  atomic.Pointer[error]
}

func (r *run) openCallers(ctx context.Context, target Target) error {
	for i := range r.cfg.Callers {
		conn, err := target.Conn(ctx)
		if err != nil {
			return err
		}
		// Each caller has its own random stream, so that a given seed produces the same requests
		// for each caller regardless of timing.
		rng := rand.New(rand.NewPCG(r.cfg.Seed, uint64(i)))
		r.callers = append(r.callers, &caller{
			run: r, index: i, conn: conn, rng: rng,
			chooser: newChooser(r.cfg.Distribution, rng, r.cfg.Records),
			values:  &valueGenerator{sizes: r.cfg.ValueSizes, verify: r.cfg.Verify, rng: rng, pool: r.pool},
			shard:   &r.recorder[i%maxShards],
		})
	}
	return nil
}

func (r *run) closeCallers() {
	for _, c := range r.callers {
		_ = c.conn.Close() // the run is over, so errors no longer matter
	}
}

// phases runs the load, warmup, measurement and verification phases, as far as they are enabled,
// and stores their results in report.
func (r *run) phases(ctx context.Context, report *Report) error {
	if r.cfg.Load {
		done, err := r.bulkPhase(ctx, PhaseLoad, Insert)
		report.Load = newPhaseReport(done)
		if err != nil || ctx.Err() != nil {
			return err
		}
	}
	if r.cfg.Warmup > 0 {
		if _, err := r.phase(ctx, PhaseWarmup, 0, r.cfg.Warmup, (*caller).step); err != nil || ctx.Err() != nil {
			return err
		}
	}
	if r.cfg.Duration > 0 || r.cfg.Count > 0 {
		do := step((*caller).step)
		if r.cfg.Count > 0 {
			do = r.limited(r.cfg.Count)
		}
		done, err := r.phase(ctx, PhaseRun, r.cfg.Count, r.cfg.Duration, do)
		report.Run = newPhaseReport(done)
		if err != nil || ctx.Err() != nil {
			return err
		}
	}
	if r.cfg.Verify {
		done, err := r.bulkPhase(ctx, PhaseVerify, Read)
		report.Verify = newPhaseReport(done)
		return err
	}
	return nil
}

// cleanTimeout limits how long an interrupted run may spend deleting its records.
const cleanTimeout = 10 * time.Second

// clean deletes all records, even if the run was interrupted.
func (r *run) clean(ctx context.Context) error {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
		defer cancel()
	}
	_, err := r.bulkPhase(ctx, PhaseClean, Delete)
	return err
}

// limited returns a step function that stops once the callers have sent a total of count requests.
func (r *run) limited(count int64) step {
	var taken atomic.Int64
	group := int64(r.cfg.groupSize())
	return func(c *caller, ctx context.Context) bool {
		remaining := count - (taken.Add(group) - group)
		if remaining <= 0 {
			return false
		}
		return c.sendGroup(ctx, int(min(remaining, group)))
	}
}

// A step performs one caller's next unit of work in a phase, and reports whether there may be more
// work.
type step func(*caller, context.Context) bool

// phaseResult is the result of a phase.
type phaseResult struct {
	total   tally
	elapsed time.Duration
	series  []Point
}

// phase calls do repeatedly on every caller (a goroutine that sends requests) until it runs out of
// work, limit has elapsed, or ctx is canceled. A zero limit means no time limit. total is the
// expected number of requests, and is used only for progress reports.
func (r *run) phase(ctx context.Context, name Phase, total int64, limit time.Duration, do step) (*phaseResult, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	start := time.Now()
	phaseCtx := ctx
	if limit > 0 {
		var cancel context.CancelFunc
		phaseCtx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	var callers sync.WaitGroup
	for _, c := range r.callers {
		c.begin(phaseCtx, start, name == PhaseRun || name == PhaseWarmup)
		callers.Go(func() {
			for phaseCtx.Err() == nil && do(c, ctx) {
			}
		})
	}
	finished := make(chan struct{})
	go func() { callers.Wait(); close(finished) }()

	w := &phaseMonitor{run: r, name: name, total: total, start: start, lastTick: start,
		lastSuccess: start, out: &phaseResult{}}
	ticks := time.Tick(tickInterval)
	for {
		select {
		case now := <-ticks:
			if err := w.tick(now, false); err != nil {
				giveUp(err)
			}
		case <-finished:
			now := time.Now()
			w.out.elapsed = now.Sub(start)
			_ = w.tick(now, true)
			return w.out, giveUpCause(ctx)
		}
	}
}

var errGaveUp = errors.New("gave up")

// giveUpCause returns the reason that ctx was canceled if the run was aborted because no request
// succeeded, and otherwise nil.
func giveUpCause(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.Is(cause, errGaveUp) {
		return cause
	}
	return nil
}

// bulkPhase runs a phase that inserts, reads or deletes every record once.
func (r *run) bulkPhase(ctx context.Context, name Phase, kind Kind) (*phaseResult, error) {
	var next atomic.Int64
	last := r.records.next.Load()
	return r.phase(ctx, name, last, 0, func(c *caller, ctx context.Context) bool {
		return c.bulk(ctx, kind, &next, last)
	})
}
