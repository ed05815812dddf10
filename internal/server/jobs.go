package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// job is a script, a transaction or a command that is executed on copies of its keys: see scriptData.
type job struct {
	// run executes the job and writes its reply. After an error, the error is the reply, and nothing that the job has written will happen.
	run  func(ctx context.Context, d *scriptData, j *job) error
	done func() // called when the reply is complete

	w      *resp.Writer
	user   *auth.User      // whose rights count; nil: there are no users
	home   *node.Partition // in a cluster, the partition of its keys; nil: the first key that it uses decides
	slot   uint16          // of its keys, for errors
	origin origin
	// slots is from before home was chosen, see clusterReads.endRead.
	slots *ring.Table
	lane  int // jobs of the same lane run one after the other

	// session identifies a write that may be repeated after a lost reply; nil: it will not be.
	session *command.Session
	place   *node.Partition // that remembers the session: the one that is written

	// A script ends when its client has left, or at the deadline: see whyStop.
	client   *Session
	deadline time.Time // zero: none
	outer    *job      // the transaction that the script is a part of; nil: none

	// readOnly is set if no attempt of the job can write, as for EVAL_RO.
	readOnly bool
	// fenced is set if the job has failed, and the partition must store its error. Otherwise a late
	// attempt could still write after the client has got the error.
	fenced bool
	// stored is set if the partition has the reply, so that every attempt gets the same one.
	stored bool
	// needsReply is set if the job has changed something, so that a large reply must be stored, too.
	needsReply bool
	noRoom     bool // the partition has no room for a reply that is not needed
	// unsure is set if the reply should have been stored, but the log has refused it.
	unsure bool

	failed bool
	err    error  // why nothing was executed, if that is not the command's own error
	until  uint64 // log position that the reply depends on
}

// errEnded is the error of a run that has written its error reply itself.
var errEnded = errors.New("the script was ended")

// errRolledBack is the error of a transaction that has written the error of a command as its reply, and wants none of its writes. The data has decided
// that, so the job does not count as failed. Its keys are checked and its reply is remembered, like those of a script that writes nothing.
var errRolledBack = errors.New("the transaction was rolled back")

// fail makes err the reply.
func (j *job) fail(err error) {
	j.failed, j.fenced = true, false
	if errors.Is(err, errEnded) {
		return
	}
	j.w.Buf = nil // a large reply may be the reason, and nothing counts it any more
	slot := j.slot
	if elsewhere, ok := errors.AsType[*elsewhereError](err); ok {
		slot = elsewhere.slot
	}
	j.w.Error(respError(err, slot))
	if own := new(resp.Error); !errors.As(err, &own) {
		j.err = err
	} else if own == errShutdown { // a status, so that a native client tries again: an earlier attempt may have been executed
		j.err = &wire.Error{Status: wire.ShuttingDown, Text: own.Text}
	}
}

// storesReply reports whether a commit of the job includes its reply.
func (j *job) storesReply() bool { return j.session != nil && (!j.failed || j.fenced) }

// replyToStore returns the reply for a commit. It is nil if the job has changed nothing, and
// the reply is large or has no room.
func (j *job) replyToStore() []byte {
	if !j.needsReply && (j.noRoom || len(j.w.Buf) > command.SmallReplyBytes) {
		return nil
	}
	return j.w.Buf
}

// decided reports whether the reply is true of all attempts of the job, also of earlier and later ones.
func (j *job) decided() bool { return j.stored || j.readOnly || !j.failed && !j.unsure }

// lane holds jobs that would mostly conflict, because they use the same keys. They run one after the other on the same copies, and all
// that they write becomes one log entry for each partition. So the time that the log or the other nodes need is paid once for all of them.
type lane struct {
	mu      sync.Mutex
	waiting []*job    // guarded by mu
	busy    bool      // a goroutine serves the lane; guarded by mu
	since   time.Time // since then its goroutine waits for a slot or executes jobs; guarded by mu
}

const (
	lanes = 256
	// A batch of jobs ends after this time, or when its writes have this size.
	batchTime  = 2 * time.Millisecond
	batchBytes = 1 << 20
	batchJobs  = 512
)

// start executes a job on another goroutine.
func (x *scripts) start(j *job) {
	j.client.meta.hadJobs.Store(true)
	l := &x.lanes[j.lane%lanes]
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, j)
	if !l.busy {
		l.busy = true
		x.srv.background.Add(1)
		go x.serve(l)
	}
}

// serve executes the jobs of a lane until none is left. Jobs stay in the lane while there is no slot, so that dropJobs finds them.
func (x *scripts) serve(l *lane) {
	defer x.srv.background.Done()
	ctx := x.srv.ctx
	for l.hasWork() {
		d := x.take(ctx)
		l.mu.Lock()
		jobs := l.waiting
		l.waiting = nil
		l.mu.Unlock()
		if d == nil {
			refuse(jobs, errShutdown)
			continue
		}
		n := 0
		d.taken = jobs
		if len(jobs) > 0 {
			n = x.execute(ctx, d, jobs[:min(len(jobs), batchJobs)])
		}
		x.release(d)
		for _, j := range jobs[:n] {
			j.done()
		}
		if n < len(jobs) {
			l.mu.Lock()
			l.waiting = append(jobs[n:], l.waiting...)
			l.mu.Unlock()
		}
	}
}

// hasWork reports whether jobs wait. If not, the lane is no longer busy.
func (l *lane) hasWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy, l.since = len(l.waiting) > 0, time.Now()
	return l.busy
}

// refuse answers jobs that were not executed.
func refuse(jobs []*job, err error) {
	for _, j := range jobs {
		j.fail(err)
		j.done()
	}
}

// execute executes the first jobs together, and repeats them while other clients interfere. It returns their number.
func (x *scripts) execute(ctx context.Context, d *scriptData, jobs []*job) (n int) {
	for try := 0; ; try++ {
		again := false
		if n, again = x.attempt(ctx, d, jobs); again {
			try--
			continue
		}
		jobs = jobs[:n]
		d.jobs = jobs
		if d.refuseWithoutRoom() {
			continue
		}
		err := d.commit(ctx)
		if errors.Is(err, wal.ErrTooLarge) && n == 1 && jobs[0].needsReply && !x.srv.local.Clustered() {
			jobs[0].needsReply = false // the log of a single node takes no larger record for a reply
			err = d.commit(ctx)
		}
		switch {
		case errors.Is(err, errConflict):
			if x.answerRepeated(jobs) || try < scriptTries {
				if d.home == nil { // on a single node, a shorter batch gives others less time to interfere
					jobs = jobs[:(len(jobs)+1)/2]
				}
				continue
			}
			err = errScriptConflict
		case len(jobs) > 1 && (errors.Is(err, wal.ErrTooLarge) || errors.Is(err, node.ErrMemoryLimit)):
			jobs = jobs[:len(jobs)/2] // only the jobs that are too large get the error
			continue
		}
		for _, j := range jobs {
			j.until = max(j.until, d.until)
			if err != nil && (!j.failed || j.fenced) {
				j.fail(err)
			}
		}
		return n
	}
}

// answerRepeated answers jobs that were already executed with the result of that time.
func (x *scripts) answerRepeated(jobs []*job) (found bool) {
	for _, j := range jobs {
		if j.storesReply() && x.answerFrom(j.place, j) {
			found = true
		}
	}
	return found
}

// answerFrom answers a job with the result that a partition remembers, if it has executed the job before.
func (x *scripts) answerFrom(p *node.Partition, j *job) bool {
	r, isNew := x.srv.node.Outcome(p, *j.session)
	switch {
	case isNew:
		return false
	case r.Status == wire.OK:
		j.w.Buf = append(j.w.Buf[:0], r.Bytes...)
		j.failed, j.fenced, j.stored = true, false, true
	default:
		j.fail(&wire.Error{Status: r.Status, Text: r.Status.Description()})
	}
	j.until = max(j.until, p.Latest()) // on a single node, the first attempt may not be durable yet
	return true
}

// attempt executes jobs on new copies until the batch is large enough, and returns their number. If again is true, a job has failed after it
// had written: the others must run without it.
func (x *scripts) attempt(ctx context.Context, d *scriptData, jobs []*job) (n int, again bool) {
	d.begin(jobs[0].home)
	began := time.Now()
	for n < len(jobs) {
		j := jobs[n]
		if n > 0 && (j.home != d.home || d.memory.bytes > batchBytes || time.Since(began) > batchTime || repeats(jobs[:n], j)) {
			break // without declared keys, d.home is known after the first job
		}
		if d.claim != (node.MemoryClaim{}) {
			break // the next job must not fail because of the memory that these need
		}
		n++
		if j.failed {
			continue
		}
		j.w.Buf = j.w.Buf[:0]
		d.user, d.origin = x.srv.users.Current(j.user), &j.origin // the job may have waited
		if j.user != nil && d.user == nil {
			j.fail(ErrNoPerm)
			continue
		}
		d.readOnly, d.inScript, d.broken = false, false, nil
		d.spent = command.Usage{}
		wrote, published := d.writes, len(d.messages)
		d.replied = 0
		err := j.run(ctx, d, j)
		if err == nil {
			err = d.reserveReply(j)
		}
		if err == nil && d.home == nil && j.session != nil && len(d.messages) != published {
			err = d.settle(x.srv.partitions[0], 0) // a partition must remember the job, or a retry publishes again
		}
		j.needsReply = err == nil && (d.writes != wrote || len(d.messages) != published)
		if d.listed && d.hold.expired.Load() {
			d.broken = errHeldTooLong
		}
		if d.broken != nil && (err == nil || errors.Is(err, errRolledBack)) {
			err = d.broken
		}
		if err == nil && d.writes != wrote {
			err = d.claimMemory()
		}
		if d.wasSplit(j) {
			err = errSplitMeanwhile
		}
		switch {
		case errors.Is(err, errRolledBack) && n > 1: // its writes are mixed with those of the others, so it begins the next batch
			return x.attempt(ctx, d, jobs[:n-1])
		case errors.Is(err, errRolledBack):
			d.dropWrites()
			return 1, false
		case err != nil:
			j.fail(err)
			// In a cluster, any partition could execute a late attempt of a job without keys.
			j.fenced = j.session != nil && j.err == nil && !j.readOnly && (j.home != nil || !x.srv.local.Clustered())
			d.messages = d.messages[:published]
			if d.writes != wrote {
				return 0, true
			}
		}
	}
	return n, false
}

// repeats reports whether a job is another attempt of one of the jobs before it.
func repeats(before []*job, j *job) bool {
	if j.session == nil {
		return false
	}
	for _, other := range before {
		if other.session != nil && other.session.Seq == j.session.Seq && other.session.ID == j.session.ID {
			return true
		}
	}
	return false
}

// remember lets the job's reply be remembered under a session. All attempts of a job must be in one lane, so that they run one after the other.
func (j *job) remember(session command.Session) {
	if j.session = &session; j.slot == noSlot && j.home == nil {
		j.lane = int(session.Seq % lanes)
	}
}

// newJob returns the job for a command of KindScript, or for one whose keys are in several partitions. args must stay unchanged.
func (s *Session) newJob(spec *command.Spec, args [][]byte, user *auth.User) (*job, error) {
	var err error
	from := s.origin()
	if spec.FullName() == "vega|as" {
		from.claimed = claimedOrigin(args)
		if user, spec, args, err = restrict(s.srv.table, user, args); err != nil {
			return nil, err
		}
	}
	j := &job{user: user, origin: from, slot: noSlot, slots: s.routing, client: s, lane: int(s.srv.scripts.next.Add(1))}
	j.readOnly = spec.Flags&command.FlagReadOnly != 0
	if keys := spec.KeysOf(args); keys.Len() > 0 {
		j.slot, j.lane = ring.Slot(keys.At(0)), int(ring.Slot(keys.At(0)))%lanes
		j.home = s.srv.partition(keys.At(0))
	} else if s.srv.partitionCount() == 1 {
		j.home = s.srv.partitions[0]
	}
	if j.place = j.home; j.place == nil {
		j.place = s.srv.partitions[0]
	}
	if !s.clustered {
		j.home = nil // any keys are possible
	} else if j.home != nil {
		j.lane = j.home.Number // all of them share a Raft group
		if err := s.srv.node.Leader(j.home); err != nil {
			return nil, err
		}
	}
	switch {
	case spec.Group == "scripting":
		j.run, err = s.srv.scripts.parseEval(spec, args)
	case spec.FullName() == "vega|exec", spec.FullName() == "vega|commit":
		t := transaction{whole: spec.FullName() == "vega|commit"}
		if err = t.decode(s.srv.table, args[2:]); err == nil {
			j.run = t.run
		}
	default:
		j.run = func(_ context.Context, d *scriptData, j *job) error {
			d.decides = d.decides || mayWrite(spec)
			return d.into(j.w, args)
		}
	}
	return j, err
}

// mayWrite reports whether a command can change data.
func mayWrite(spec *command.Spec) bool {
	return spec.Flags&command.FlagWrite != 0 || isScript(spec) && spec.Flags&command.FlagReadOnly == 0
}

// isScript reports whether a command calls a script or a function.
func isScript(spec *command.Spec) bool {
	return spec.Kind == command.KindScript && spec.Group == "scripting" && !managesFunctions(spec)
}

// sameLane reports whether a script can run in the same lane as the last one, and so after it. On a single node, any script can. In a cluster, a lane
// belongs to a partition, and the lane of a script without keys is arbitrary.
func (s *respSession) sameLane(spec *command.Spec, args [][]byte) bool {
	last, keys := s.job, spec.KeysOf(args)
	return last != nil && (!s.clustered || keys.Len() > 0 && s.srv.partition(keys.At(0)) == last.home)
}

// roomForScript reports whether another script may join those that wait. The arguments and replies of all of them may be in memory at the same time.
func (s *respSession) roomForScript() bool {
	return s.queue.open < s.scripts.size(maxScripts, scriptBytes)
}

// A connection may have maxScripts in progress, and fewer if their arguments or their recent replies would exceed scriptBytes.
const (
	maxScripts  = 256
	scriptBytes = 4 << 20
)

// startJob starts a job of this connection, which executes nothing else until the reply is there. Only scripts may follow a script, in its lane. So a
// pipeline of scripts shares one commit and one wake-up of each goroutine.
func (s *respSession) startJob(spec *command.Spec, j *job) *wait {
	w := s.newWait()
	w.resp.spec = spec
	s.queue.push(w)
	if s.barrier = s.clustered && j.home == nil || !isScript(spec); !s.barrier {
		s.queue.kind = queuedScripts
		if last := s.job; last != nil {
			j.lane = last.lane // they do not run at the same time
		}
	}
	s.job = j
	w.asyncFn = func() {
		s.barrier = false
		if s.job == j {
			s.job = nil
		}
		s.depend(j.until)
		s.scripts.note(len(w.reply.Buf))
	}
	j.w, j.done = &w.reply, w.Done
	if !s.barrier { // replies can be much larger than those before them
		j.done = func() { w.bound(); w.Done() }
	}
	s.srv.scripts.start(j)
	return w
}

// runScript executes a command of KindScript.
func (s *respSession) runScript(spec *command.Spec, args [][]byte) {
	if managesFunctions(spec) {
		own, user := cloneArgs(args), s.scriptUser()
		s.async(spec, func(ctx context.Context, w *resp.Writer) { s.srv.runFunctionCommand(ctx, w, spec, own, user, nil) }, nil)
		return
	}
	if spec.Name == "migrate" {
		m, keys, err := s.newMigration(cloneArgs(args))
		if err != nil {
			s.writer().Error(respError(err, slotOf(spec, args)))
			s.drain()
			return
		}
		s.async(spec, func(ctx context.Context, w *resp.Writer) { m.run(ctx, keys, w) }, func() { s.depend(m.until) })
		return
	}
	j, err := s.newJob(spec, cloneArgs(args), s.scriptUser())
	if err != nil {
		s.writer().Error(s.keyError(err, slotOf(spec, args)))
		s.drain()
		return
	}
	size := 0
	for _, arg := range args {
		size += len(arg)
	}
	s.scripts.largest = max(s.scripts.largest, size)
	s.startJob(spec, j)
}

// scriptUser returns the user whose rights count in scripts, or nil if there are no users.
func (s *Session) scriptUser() *auth.User {
	switch {
	case !s.login.required:
		return nil
	case s.login.user == nil:
		return &auth.User{} // without rights
	}
	return s.login.user
}
