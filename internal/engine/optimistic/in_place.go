package optimistic

import (
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/inplace"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// On a single node, a request first gets one direct attempt: the connection's goroutine runs it at once,
// in a workspace whose commands use the tables themselves (package inplace). The attempt holds locks, so
// it handles only the plain case. It is undone, and the request becomes a job, if it runs long, meets a
// lock or a reservation, uses a command that could wait, or if any command fails. So each error and each
// limit has one implementation: that of the job.

const (
	// inPlaceSteps is the work of a direct attempt, in the steps of script.Quota: about a millisecond.
	inPlaceSteps = 100_000
	// A command costs commandSteps, and elementSteps for each step of its command.Usage.Work.
	commandSteps = 50
	elementSteps = 2
	// inPlaceBytes limits the reply of each command, and the data that all of them add beyond their arguments.
	inPlaceBytes = 256 << 10
	// maxRequestAgeMs limits how far the time of an attempt may be behind the clock: see Conn.timeIsOld.
	maxRequestAgeMs = 10
)

// inPlaceAttempt is a workspace for direct attempts, with everything that an attempt needs.
type inPlaceAttempt struct {
	ws     *workspace
	tables *inplace.Transaction
	job    job
	reply  resp.Writer
	quota  script.Quota
	// failure is why the attempt must be undone; nil: it goes on.
	failure error
}

func newInPlaceAttempt(e *Runner) *inPlaceAttempt {
	d := &inPlaceAttempt{ws: newWorkspace(e), tables: inplace.New(e.Dataset)}
	d.job.w = &d.reply
	ws := d.ws
	ws.direct = d
	ws.job = &d.job
	ws.memory.mayNotWait = true
	ws.scriptInput = script.Input{
		Call: ws.callFromScript, Allowed: ws.allowed, Budget: &ws.memory, Elapsed: e.Running.elapsed,
		Log:   func(int, string) { d.fail(inplace.ErrUnsuitable) }, // a line in the log cannot be undone
		Quota: &d.quota,
	}
	return d
}

// TryInPlace executes a request on a single node at once, if that is possible. If it returns false, nothing
// has changed, and Start must follow. No earlier request of the connection may be pending, unless r has
// no order.
func (c *Conn) TryInPlace(r *request.Request, out *request.Reply) (done bool) {
	e := c.runner
	// Eviction locks partitions, so it comes first. A job decides about requests at the limit.
	if e.Limiter.Full() || r.IsReplay() || c.timeIsOld(r) {
		return false
	}
	d := e.inPlaceAttempts.Get().(*inPlaceAttempt)
	d.begin(c, r)
	d.reply.Proto = out.W.Proto
	err := d.run(r)
	if err == nil {
		d.job.position, err = d.tables.Commit()
	} else {
		d.tables.Rollback()
	}
	if err == nil {
		d.finish(out)
		c.uncheckedSteps += inPlaceSteps - d.quota.Steps
	} else {
		e.undone.Add(1)
	}
	d.release()
	e.inPlaceAttempts.Put(d)
	return err == nil
}

// timeIsOld reports whether earlier attempts have used up the time since a request arrived. All requests
// of one read have the same time, so a long pipeline would set expiry times that have passed already.
// A job gets a new time. The clock is read only after about a millisecond of work.
func (c *Conn) timeIsOld(r *request.Request) bool {
	if c.uncheckedSteps < inPlaceSteps {
		return false
	}
	old := c.runner.Node.Now()-r.Now > maxRequestAgeMs
	if !old {
		c.uncheckedSteps = 0
	}
	return old
}

// UndoneAttempts returns how many direct attempts have become jobs.
func (e *Runner) UndoneAttempts() uint64 { return e.undone.Load() }

func (d *inPlaceAttempt) begin(c *Conn, r *request.Request) {
	ws, j := d.ws, &d.job
	j.conn = c
	j.request.Request = *r
	j.request.Tracker = trackerOf(r)
	j.statistics = statistics{calls: j.statistics.calls[:0]}
	d.reply.Buf = d.reply.Buf[:0]
	d.quota = script.Quota{Steps: inPlaceSteps, Time: slowAfter} // a few kinds of step are slow
	d.failure = nil
	d.tables.Begin(r)

	ws.caller = j.request.Caller
	ws.jobState = jobState{}
	ws.now = r.Now
	ws.time = time.Time{}
	ws.writes = 0
	ws.mayWrite = false
}

// run executes the request. After an error, its changes must be undone.
func (d *inPlaceAttempt) run(r *request.Request) error {
	ws, j := d.ws, &d.job
	err := runRequest(ws, j)
	switch {
	case d.failure != nil:
		return d.failure
	case err != nil:
		return err
	case len(d.reply.Buf) > budget.Small: // nothing has reserved memory for it
		return inplace.ErrUnsuitable
	}
	id, repeatable := r.IdempotencyKey()
	if !repeatable || !ws.mayWrite {
		return nil
	}
	sessionPartition := ws.runner.Partitions[0] // the same as that of a job
	if key, ok := j.firstKey(); ok {
		sessionPartition = ws.runner.Partition(key)
	}
	return d.tables.StoreReply(sessionPartition, id, d.reply.Buf)
}

// finish completes the reply of an attempt that has committed.
func (d *inPlaceAttempt) finish(out *request.Reply) {
	ws, j := d.ws, &d.job
	ws.runner.publish(ws.messages, j.position)
	j.reportKeys(d.tables.VersionOf)
	out.W.Buf = append(out.W.Buf, d.reply.Buf...)
	out.Position = j.position
	j.report(out)
}

// release drops the references to the request.
func (d *inPlaceAttempt) release() {
	const keepKeys, keepBytes = 1 << 10, 2 * budget.Small
	ws := d.ws
	d.job.conn = nil
	d.job.request.Request = request.Request{}
	ws.caller = request.Caller{}
	ws.memory.reset(0)
	clear(ws.messages)
	ws.messages = ws.messages[:0]
	if cap(ws.scriptKeys) > keepKeys {
		ws.scriptKeys = nil
	}
	if cap(d.reply.Buf) > keepBytes {
		d.reply.Buf = nil
	}
}

// fail ends the attempt, also if a script catches the error. It returns the first reason.
func (d *inPlaceAttempt) fail(err error) error {
	if d.failure == nil {
		d.failure = err
	}
	d.ws.abortErr = d.failure
	d.quota.Cancel()
	return d.failure
}

// use locks a key of a command.
func (d *inPlaceAttempt) use(key []byte, write bool) error {
	err := inplace.ErrBusy
	if !write || d.ws.runner.reservations.OwnerOf(key, nil) == nil {
		err = d.tables.Use(key, write)
	}
	if err != nil {
		d.fail(err)
	}
	return err
}

// unchanged reports whether keys still have their versions.
func (d *inPlaceAttempt) unchanged(checks []request.Check) (bool, error) {
	e := &d.ws.entry
	for _, check := range checks {
		if err := d.use(check.Key, false); err != nil {
			return false, err
		}
		if _, _, found := d.tables.Find(check.Key, e); !found {
			e.Version = 0
		}
		if d.ws.runner.Node.VersionOffset().Version(e.Version) != check.Version {
			return false, nil
		}
	}
	return true, nil
}

// admits returns false for a command that needs a job. It could wait, lock partitions, or have an
// effect that cannot be undone.
func (d *inPlaceAttempt) admits(cmd request.Command) bool {
	spec := cmd.Spec
	switch {
	case spec.Access == command.AccessAdmin:
		return false
	case spec.Kind == command.KindRead, spec.Kind == command.KindWrite:
		return len(spec.PatternsOf(cmd.Args)) == 0
	case spec.Name == "time":
		if d.ws.time.IsZero() { // most scripts need no clock
			d.ws.time = d.ws.runner.Clock()
		}
		return true
	}
	return spec.Name == "select" || spec.Name == "ping" || dataset.IsPublish(spec)
}

// limit lowers the limits of a command to those of an attempt.
func (d *inPlaceAttempt) limit(l *command.Limits) {
	l.Work = lowerLimit(l.Work, int64(d.quota.Steps/elementSteps))
	l.Reply = lowerLimit(l.Reply, inPlaceBytes)
	l.Growth = lowerLimit(l.Growth, inPlaceBytes-d.ws.spent.Growth)
}

// lowerLimit returns the smaller of two limits. Only the first one may be 0, which means none.
func lowerLimit(limit, other int64) int64 {
	if limit == 0 || other < limit {
		return max(other, 1)
	}
	return limit
}

// executed charges a command, whose reply is given.
func (d *inPlaceAttempt) executed(reply []byte) {
	work := d.ws.work
	d.ws.work = 0
	if reply[0] == '-' || !d.quota.Charge(commandSteps+elementSteps*int(work)) {
		d.fail(inplace.ErrUnsuitable)
	}
}

// runLua is workspace.runLua without the means to stop a script from outside: the quota ends it first.
func (d *inPlaceAttempt) runLua(w *resp.Writer, s *script.Script, in script.Input) error {
	e, id := d.ws.runner, scriptID(s)
	backoff := &e.backoffs[id%uint64(len(e.backoffs))]
	if backoff.skip(id) {
		return d.fail(inplace.ErrUnsuitable)
	}
	in.Seed = rand.Int32()
	err := e.Scripts.Run(w, s, in)
	// A script that fails by itself keeps its writes.
	if _, stopped := err.(*script.StopError); stopped || err == script.ErrQuota {
		d.fail(inplace.ErrUnsuitable)
	}
	switch d.failure {
	case nil:
		backoff.succeeded(id)
	case inplace.ErrUnsuitable:
		backoff.failed(id)
	}
	return d.failure
}
