package raftgroup

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/watchdog"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Loop is the event loop that runs all Raft groups of a node on one goroutine (the "Ready loop" of etcd's
// Raft). It passes events to its Host, and carries out the resulting Effects.
//
// Other goroutines use the methods of its Inbox, and NowMs, Stats and Durable. Host, Record, HasBacklog and
// ProposeMeta are only for the loop's goroutine: see Inbox.Do.
type Loop struct {
	Inbox
	logWriter
	env  Environment
	stop <-chan struct{}

	taken       requests // of the present iteration
	fx          Effects
	groupCommit groupCommit
	ticks       int64 // the time up to which the host has had its ticks, in ticks

	// alarm wakes the loop at alarmAt, the last result of Host.WakeAt.
	alarm   *time.Timer
	alarmAt int64

	lost  []ring.NodeID // nodes that did not get a frame
	to    []ring.NodeID // reused memory
	frame [][]byte      // reused memory

	// The state for long applies: see apply.go.
	watchdog   *watchdog.Watchdog
	hasApplied bool        // in the present iteration
	detached   int         // batches that former goroutines of the loop still apply
	applied    chan *Batch // receives these batches when they are done

	published time.Time // of stats
	stats     atomic.Pointer[stats.Raft]
}

// NewLoop returns a loop without groups. Add the recovered ones to its Host, and call Run. Requests wait in
// the inbox until then.
func NewLoop(o Options) *Loop {
	if o.Clock == nil {
		began := time.Now()
		o.Clock = func() time.Duration { return time.Since(began) }
	}
	l := &Loop{applied: make(chan *Batch)}
	l.host = NewHost(o, 0)
	l.o = &l.host.o
	l.reserve = LogReserve(o.SegmentBytes, o.Partitions)
	l.pause = l.sleep
	l.groupCommit.threshold = l.o.GroupCommitFrom

	l.maxFrameBytes = l.o.InboxBytes
	l.wake = make(chan struct{}, 1)
	l.done = make(chan struct{})
	l.emptied.L = &l.mu

	l.watchdog = watchdog.New(maxApplyTime, l.takeOver)
	l.alarm = time.AfterFunc(time.Hour, l.Wake)
	l.alarm.Stop()
	l.stats.Store(new(stats.Raft))
	return l
}

// Host returns the groups. Use it only on the loop's goroutine, or before Run.
func (l *Loop) Host() *Host { return l.host }

// Run runs the loop until stop or the log is closed, or until a fatal error. When it returns, all waiters have
// their answers, and no Machine is in use.
func (l *Loop) Run(stop <-chan struct{}, env Environment) {
	l.stop = stop
	l.attach(env)
	l.run()
	<-l.done // another goroutine may have taken over
}

func (l *Loop) attach(env Environment) {
	env.Supervisor = cmp.Or[Supervisor](env.Supervisor, unsupervised{})
	l.env = env
	l.log = env.Log
	l.disk = cmp.Or[DiskMonitor](env.Disk, unsupervised{})
	l.ticks = l.NowMs() / l.o.TickMs // the time in which the node has loaded its data is no pause
}

// run executes iterations until the loop ends, or until another goroutine has taken it over.
func (l *Loop) run() {
	switch err := l.serve(); {
	case errors.Is(err, errTakenOver):
		return
	case errors.Is(err, wal.ErrClosed):
	case l.o.Fatal != nil:
		l.o.Fatal(err)
	default:
		l.o.Logger.Error("replication has stopped", "err", err)
	}
	l.end()
}

// serve executes an iteration for each wake-up and each tick. After stop is closed, the error is wal.ErrClosed.
func (l *Loop) serve() error {
	for tick := l.nextTick(); ; {
		select {
		case <-l.wake:
		case <-tick:
			tick = l.nextTick()
		case b := <-l.applied:
			l.detached--
			if err := l.host.Applied(b); err != nil {
				return err
			}
		case <-l.stop:
			return wal.ErrClosed
		}
		began := time.Now()
		if err := l.iterate(); err != nil {
			return err
		}
		l.endIteration(l.host)
		l.scheduleWakeUp()
		l.countIteration(began)
	}
}

// nextTick returns a channel that delivers at the next tick, but not sooner than in a millisecond.
func (l *Loop) nextTick() <-chan time.Time {
	period := time.Duration(l.o.TickMs) * time.Millisecond
	return time.After(max(period-l.o.Clock()%period, time.Millisecond))
}

// scheduleWakeUp wakes the loop for work that needs no new event.
func (l *Loop) scheduleWakeUp() {
	if l.host.HasBatch() {
		l.Wake()
	}
	if at := l.host.WakeAt(); at != 0 && at != l.alarmAt {
		l.alarmAt = at
		l.alarm.Reset(time.Duration(at-l.NowMs()) * time.Millisecond)
	}
}

// sleep waits in the middle of an iteration. It returns wal.ErrClosed if the loop must stop.
func (l *Loop) sleep(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-l.stop:
		return wal.ErrClosed
	}
}

// end fails all waiting requests. Later requests are refused.
func (l *Loop) end() {
	l.close()
	for ; l.detached > 0; l.detached-- {
		<-l.applied // the batches use their machines
	}
	l.take(&l.taken, false)
	for _, p := range l.taken.proposals {
		if p.Waiter != nil {
			p.Waiter.Failed(wal.ErrClosed)
		}
	}
	for _, r := range l.taken.reads {
		r.Waiter.Failed(wal.ErrClosed)
	}
	for len(l.host.order) > 0 {
		l.host.Remove(l.host.order[0].c.Group)
	}
	close(l.done)
}

// iterate processes everything that has arrived since the last iteration. The order is always the same, so the same
// events have the same effects.
func (l *Loop) iterate() error {
	began := l.NowMs()
	l.host.Now(began)
	l.hasApplied = false

	// The state of the log comes first: it decides which proposals the iteration accepts.
	if err := l.appendBacklog(); err != nil {
		return err
	}
	l.checkSpace()
	synced := l.reportDurable()

	tickIsDue := l.NowMs()/l.o.TickMs > l.ticks
	l.take(&l.taken, !synced && l.groupCommit.shouldDelay(len(l.unsynced) > 0, tickIsDue))
	l.groupCommit.proposed(len(l.taken.proposals))
	if synced {
		l.groupCommit.synced()
	}

	// Pass all events to the host. Messages come before ticks, so that a replica that was paused hears from
	// its leader before it starts an election.
	for _, f := range l.taken.frames {
		l.receive(f)
	}
	for _, p := range l.taken.proposals {
		l.propose(p)
	}
	for _, r := range l.taken.reads {
		l.read(r)
	}
	for _, node := range l.lost {
		l.host.Unreachable(node)
	}
	l.lost = l.lost[:0]
	l.tick()
	l.checkStall()
	for _, f := range l.taken.calls {
		f()
	}
	l.env.Supervisor.Maintain()
	l.taken.reset()

	// Persist, send and apply, until the host has nothing more to do at once.
	for {
		if err := l.host.Work(&l.fx); err != nil {
			return err
		}
		witnessWork(l)
		persisted, err := l.executeEffects()
		if err != nil {
			return err
		}
		applied, err := l.apply(began + maxApplyTime.Milliseconds())
		if err != nil || !persisted && !applied {
			return err
		}
	}
}

// receive passes the messages of a frame to the host.
func (l *Loop) receive(f Frame) {
	witnessReceive(f)
	err := DecodeMessages(f.Data, func(m *Message) {
		if l.mustDrop(m) {
			return
		}
		l.limitEntries(m)
		if m.Round == nil && l.host.replicas[m.Group] == nil {
			l.env.Supervisor.UnknownGroup(m)
		}
		l.host.Receive(f.From, m)
	})
	if err != nil {
		l.o.Logger.Error("a frame from a peer cannot be read", "peer", f.From, "err", err)
	}
}

// propose passes a proposal to its group, if the log has space for it and the group can take it.
func (l *Loop) propose(p Proposal) {
	err := l.admit(&p)
	if err == nil && l.host.Propose(p) || p.Waiter == nil {
		return
	}
	if err == nil {
		err = l.env.Supervisor.Refusal(p.Group)
	}
	p.Waiter.Failed(err)
}

// read passes a read to its group.
func (l *Loop) read(r Read) {
	var ok bool
	switch {
	case r.AtFollower:
		ok = l.host.ReadAtFollower(r.Group, r.Waiter)
	case r.At == 0:
		ok = l.host.Read(r.Group, r.Waiter, r.Lease)
	default:
		ok = l.host.ReadAt(r.Group, r.At, r.Waiter)
	}
	if !ok {
		r.Waiter.Failed(l.env.Supervisor.Refusal(r.Group))
	}
}

// tick advances the host's time. After a pause of the process or the disk, it advances by only a few ticks.
// Otherwise every group would start an election before the messages of its leader have arrived.
func (l *Loop) tick() {
	due := l.NowMs()/l.o.TickMs - l.ticks
	for range min(due, MaxTicks) {
		l.host.Tick()
	}
	l.host.counters.WorkerSkippedTicks += uint64(max(due-MaxTicks, 0))
	l.ticks += due
}

// executeEffects carries out what the last Work has asked for: first the records, then the messages.
// persisted means that the records count as durable already, so the host has more to do at once.
func (l *Loop) executeEffects() (persisted bool, err error) {
	fx := &l.fx
	if len(fx.Records) > 0 {
		if persisted, err = l.write(fx.Records, fx.Batch, fx.Sync); err != nil {
			return false, err
		}
	}
	l.send()
	for _, s := range fx.Snapshots {
		l.env.Snapshots.SendSnapshot(s)
	}
	for _, in := range fx.Installs {
		l.env.Snapshots.Install(in)
	}
	for _, group := range fx.Changed {
		l.env.Supervisor.Changed(group)
	}
	fx.Reset()
	return persisted, nil
}

// SendBytes is the approximate maximum size of a frame of messages.
const SendBytes = 4 << 20

// send sends the messages of each node, divided into frames.
func (l *Loop) send() {
	l.to = l.to[:0]
	for node, messages := range l.fx.Out {
		if len(messages) > 0 {
			l.to = append(l.to, node)
		}
	}
	for i := range l.fx.Large {
		if node := l.fx.Large[i].Node; !slices.Contains(l.to, node) {
			l.to = append(l.to, node)
		}
	}
	slices.SortFunc(l.to, func(a, b ring.NodeID) int { return bytes.Compare(a[:], b[:]) })
	for _, node := range l.to {
		if !l.sendTo(node) {
			l.lost = append(l.lost, node)
		}
	}
}

// sendTo sends the messages of one node in their order. It returns false at the first that cannot be sent.
func (l *Loop) sendTo(node ring.NodeID) bool {
	messages, at := l.fx.Out[node], 0
	for i := range l.fx.Large {
		if large := &l.fx.Large[i]; large.Node == node {
			if !l.sendFrames(node, messages[at:large.After]) || !l.env.Transport.SendLarge(node, slices.Concat(l.env.FramePrefix, large.Head), large.Data) {
				return false
			}
			at = large.After
		}
	}
	return l.sendFrames(node, messages[at:])
}

func (l *Loop) sendFrames(node ring.NodeID, messages []byte) bool {
	for len(messages) > 0 {
		n, urgent := CutMessages(messages, SendBytes)
		witnessSend(node, messages[:n])
		l.frame = append(l.frame[:0], l.env.FramePrefix, messages[:n])
		var sent bool
		if urgent {
			sent = l.env.Transport.SendUrgent(node, l.frame...)
		} else {
			sent = l.env.Transport.SendParts(node, l.frame...)
		}
		clear(l.frame)
		if !sent {
			return false
		}
		messages = messages[n:]
	}
	return true
}

// maxApplyTime is how long the entries of one batch may occupy the loop. It is also the time after which an iteration
// that has applied entries begins no further batch.
const maxApplyTime = 10 * time.Millisecond

// errTakenOver ends the iteration of a goroutine that is no longer the loop's. It must not use the loop any more.
var errTakenOver = errors.New("another goroutine runs the loop")

// apply applies batches until a time in ms, and reports whether there were any.
func (l *Loop) apply(until int64) (applied bool, err error) {
	for l.host.HasBatch() && !(l.hasApplied && l.NowMs() > until) {
		b := l.host.NextBatch()
		if b == nil {
			break
		}
		if !l.applyWatched(b) {
			l.applied <- b
			return false, errTakenOver
		}
		if err := l.host.Applied(b); err != nil {
			return false, err
		}
		applied, l.hasApplied = true, true
	}
	return applied, nil
}

// applyWatched applies a batch, and reports whether the calling goroutine is still the loop's afterwards.
func (l *Loop) applyWatched(b *Batch) (owner bool) {
	if mutant.On(mutant.ApplyStopsRaft) { // bug: no heartbeat is sent until the entries are applied
		b.Apply()
		return true
	}
	step := l.watchdog.Begin()
	b.Apply()
	return l.watchdog.End(step)
}

// takeOver makes the calling goroutine the loop's. The watchdog calls it while a batch takes too long.
func (l *Loop) takeOver() {
	l.detached++
	l.host.counters.WorkerLongApplies++
	l.Wake()
	l.run()
}

// publishEvery is the maximum age of the published statistics.
const publishEvery = 200 * time.Millisecond

// countIteration counts an iteration that started at began, including its waits for space in the log.
func (l *Loop) countIteration(began time.Time) {
	now := time.Now()
	l.host.counters.WorkerTurns++
	l.host.counters.WorkerBusySeconds += now.Sub(began).Seconds()
	if now.Sub(l.published) >= publishEvery {
		l.published = now
		s := l.host.Stats()
		l.stats.Store(&s)
	}
}

// Stats returns the last published statistics. So it never waits for a loop that waits for the disk.
func (l *Loop) Stats() stats.Raft { return *l.stats.Load() }

// Durable tells the loop that the log is durable up to pos. It wakes the loop only if records of the groups
// were waiting for that, because the log may have other writers.
func (l *Loop) Durable(pos uint64) {
	if l.appended.Load() > l.reported {
		l.Wake()
	}
	l.reported = pos
}
