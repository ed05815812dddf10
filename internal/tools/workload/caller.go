package workload

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A caller is one of the benchmark's load-generating goroutines. It sends requests in groups, where
// a group is a single request, a batch of records or a pipeline. In a closed loop, it sends each
// group as soon as the previous one completes. In an open loop, it follows a fixed schedule. A
// caller is not safe for concurrent use.
type caller struct {
	run     *run
	index   int
	conn    Conn
	rng     *rand.Rand
	chooser *chooser
	values  *valueGenerator
	shard   *recorderShard

	// phase is canceled when the phase's time is up. Requests in flight are allowed to finish.
	phase    context.Context
	due      time.Time     // when to send the next group in an open loop
	interval time.Duration // time between groups, or zero in a closed loop

	ops []Op
	// reportKinds[i] is the kind under which ops[i] is reported. It differs from the op's own kind
	// for the read half of a ReadModifyWrite.
	reportKinds []Kind
	followUps   []Op // the write halves of ReadModifyWrite requests
}

// begin prepares the caller for a phase that started at the given time. Config.Rate applies only if
// paced is true.
func (c *caller) begin(phase context.Context, start time.Time, paced bool) {
	c.phase = phase
	c.interval = 0
	cfg := &c.run.cfg
	if !paced || cfg.Rate == 0 {
		return
	}
	// Give each caller an equal share of the rate, and stagger their start times evenly.
	c.interval = time.Duration(float64(cfg.Callers*cfg.groupSize()) / cfg.Rate * float64(time.Second))
	c.due = start.Add(c.interval * time.Duration(c.index) / time.Duration(cfg.Callers))
}

// pace waits until the next group is due and returns the time from which its latency should be
// measured. If the caller is behind schedule, that is the time at which the group was due, so that
// a stalled server shows up in the latencies. It returns false if the phase finishes during the
// wait.
func (c *caller) pace() (time.Time, bool) {
	now := time.Now()
	if c.interval == 0 {
		return now, true
	}
	due := c.due
	c.due = due.Add(c.interval)
	if !now.Before(due) {
		return due, true
	}
	if !timeutil.Sleep(c.phase, due.Sub(now)) {
		return now, false
	}
	return time.Now(), true
}

// step sends one group of requests drawn from the mix.
func (c *caller) step(ctx context.Context) bool { return c.sendGroup(ctx, c.run.cfg.groupSize()) }

// sendGroup sends a group of n random requests and records the results. It reports whether the
// caller should continue.
func (c *caller) sendGroup(ctx context.Context, n int) bool {
	begin, ok := c.pace()
	if !ok {
		return false
	}
	c.draw(n)
	batch := c.run.cfg.Batch > 1
	c.conn.Do(ctx, c.ops, batch)
	latency := time.Since(begin)
	if ctx.Err() != nil {
		return false // cancellation does not count as a failure
	}
	c.followUps = c.followUps[:0]
	succeeded := 0
	for i := range c.ops {
		op := &c.ops[i]
		switch {
		case !c.finish(op):
		case c.reportKinds[i] == ReadModifyWrite:
			c.followUps = append(c.followUps, Op{Kind: Update, Record: op.Record, Key: op.Key, Value: op.Value})
		default:
			succeeded++
		}
	}
	if succeeded > 0 {
		c.record(latency)
	}
	if len(c.followUps) > 0 {
		succeeded += c.modify(ctx, begin, batch)
	}
	// Only a closed loop backs off, because an open loop must keep to its schedule.
	if succeeded == 0 && c.interval == 0 {
		return c.backOff()
	}
	return true
}

// modify sends the write halves of the group's ReadModifyWrite requests and returns the number that
// succeeded.
func (c *caller) modify(ctx context.Context, begin time.Time, batch bool) (succeeded int) {
	c.conn.Do(ctx, c.followUps, batch)
	latency := time.Since(begin)
	if ctx.Err() != nil {
		return 0
	}
	for i := range c.followUps {
		if c.finish(&c.followUps[i]) {
			succeeded++
		}
	}
	c.recordKind(ReadModifyWrite, latency, int64(succeeded))
	return succeeded
}

// record records the latency of the group's successful ops. It skips ReadModifyWrite requests,
// which are not complete until modify has run.
func (c *caller) record(latency time.Duration) {
	var n [numKinds]int64
	for i := range c.ops {
		if c.ops[i].Err == nil {
			n[c.reportKinds[i]]++
		}
	}
	for k, count := range n {
		if Kind(k) != ReadModifyWrite {
			c.recordKind(Kind(k), latency, count)
		}
	}
}

// recordKind records count successful requests of kind k. A batch of records counts as a single
// latency sample.
func (c *caller) recordKind(k Kind, latency time.Duration, count int64) {
	samples := count
	if c.run.cfg.Batch > 1 {
		samples = 1
	}
	if count > 0 {
		c.shard.record(k, latency, count, samples)
	}
}

// draw fills c.ops with n random requests from the mix. All requests in a batch are of the same
// kind.
func (c *caller) draw(n int) {
	c.reset(n)
	cfg := &c.run.cfg
	kind := cfg.Mix.draw(c.rng)
	for i := range n {
		if i > 0 && cfg.Batch == 1 {
			kind = cfg.Mix.draw(c.rng)
		}
		record := int64(0)
		switch kind {
		case Insert:
			record = c.run.records.claim()
		case Scan:
		default:
			record = c.chooser.next(c.run.records.visible())
		}
		c.prepare(i, kind, record)
	}
}

func (c *caller) reset(n int) {
	c.values.reset()
	for len(c.ops) < n {
		c.ops = append(c.ops, Op{})
		c.reportKinds = append(c.reportKinds, 0)
	}
	c.ops = c.ops[:n]
	c.reportKinds = c.reportKinds[:n]
}

// prepare initializes c.ops[i] as a request for the given record, reusing the op's buffers.
func (c *caller) prepare(i int, kind Kind, record int64) {
	op := &c.ops[i]
	*op = Op{Kind: kind, Record: record, Key: op.Key[:0], Got: op.Got[:0]}
	c.reportKinds[i] = kind
	if kind == Scan {
		op.Key = append(op.Key, c.run.cfg.Prefix...)
		op.Limit = 1 + c.rng.IntN(MaxScan)
		return
	}
	op.Key = appendKey(op.Key, c.run.cfg.Prefix, record, c.run.cfg.KeySize)
	if kind != Read && kind != Delete {
		op.Value = c.values.next(op.Key)
	}
	if kind == ReadModifyWrite {
		op.Kind = Read
	}
	if c.run.receipts != nil && op.Kind == Read {
		op.minVersion = c.run.receipts.minVersion(record)
	}
}

// finish processes the result of op, verifying it if required, and reports whether the op
// succeeded.
func (c *caller) finish(op *Op) bool {
	if op.Kind == Insert {
		c.run.records.finish(op.Record)
	}
	if op.Err != nil {
		c.fail(op.Err)
		return false
	}
	switch op.Kind {
	case Read:
		if !op.Found {
			c.shard.recordMiss()
		}
		if c.run.receipts != nil {
			c.verify(op)
		}
	case Update, Insert:
		if c.run.receipts != nil {
			// RESP replies have no version, so record 1 to show that the record has been written.
			c.run.receipts.acknowledge(op.Record, max(op.Version, 1))
		}
	}
	return true
}

// verify records a violation if a read missed an acknowledged write or returned a corrupt value.
func (c *caller) verify(op *Op) {
	switch {
	case !op.Found:
		if op.minVersion > 0 {
			c.run.violations.add("%s: key not found, although a write to it was acknowledged (version %d)",
				op.Key, op.minVersion)
		}
	case op.Version != 0 && op.Version < op.minVersion:
		c.run.violations.add("%s: read returned version %d, although a write was acknowledged with version %d",
			op.Key, op.Version, op.minVersion)
	default:
		// A record that this run has not written may hold any value.
		if err := c.values.check(op.Key, op.Got); err != nil && op.minVersion > 0 {
			c.run.violations.add("%s: %v", op.Key, err)
		}
	}
}

func (c *caller) fail(err error) {
	c.run.lastError.Store(&err)
	c.shard.recordError(c.run.cfg.Classify(err))
}

// backOff pauses for a short random time after requests have failed, to avoid flooding an
// unavailable server. It returns false if the phase finishes during the pause.
func (c *caller) backOff() bool {
	return timeutil.Sleep(c.phase, 10*time.Millisecond+time.Duration(c.rng.Int64N(int64(40*time.Millisecond))))
}

// bulk claims the next range of record numbers below last and inserts, reads or deletes those
// records, retrying until it succeeds. It returns false if no records are left or the phase is
// over.
func (c *caller) bulk(ctx context.Context, kind Kind, next *atomic.Int64, last int64) bool {
	bulk := int64(c.run.cfg.bulkSize())
	first := next.Add(bulk) - bulk
	end := min(first+bulk, last)
	if first >= end {
		return false
	}
	c.reset(int(end - first))
	for i := range c.ops {
		c.prepare(i, kind, first+int64(i))
	}
	return c.retryUntilDone(ctx)
}

// retryUntilDone sends the requests in c.ops and retries the failed ones until all have succeeded.
// The requests must be of the same kind. It returns false if the phase is canceled first.
func (c *caller) retryUntilDone(ctx context.Context) bool {
	total := len(c.ops)
	defer func() { c.ops = c.ops[:total] }()
	for {
		begin := time.Now()
		c.conn.Do(ctx, c.ops, len(c.ops) > 1)
		latency := time.Since(begin)
		if ctx.Err() != nil {
			return false
		}
		kind := c.ops[0].Kind
		failed := 0
		for i := range c.ops {
			if c.finishBulk(&c.ops[i]) {
				continue
			}
			// Move the failed ops to the front for the next attempt.
			c.ops[failed], c.ops[i] = c.ops[i], c.ops[failed]
			failed++
		}
		if done := len(c.ops) - failed; done > 0 {
			c.shard.record(kind, latency, int64(done), 1)
		}
		if failed == 0 {
			return true
		}
		c.ops = c.ops[:failed]
		if !c.backOff() {
			return false
		}
	}
}

// finishBulk is like finish, but for the ops of a bulk phase. It treats an insert as an update,
// because the initial records count as visible from the start and were never claimed.
func (c *caller) finishBulk(op *Op) bool {
	kind := op.Kind
	if kind == Insert {
		op.Kind = Update
	}
	ok := c.finish(op)
	op.Kind = kind
	op.Got = op.Got[:0]
	return ok
}
