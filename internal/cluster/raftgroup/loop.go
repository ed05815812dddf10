package raftgroup

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/watchdog"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Loop is the event loop that runs all of a node's Raft groups on one goroutine. It corresponds to
// the Ready loop of an etcd/raft application: it feeds events to its Host and executes the
// resulting Effects. See Loop.iterate in propose.go.
//
// Any goroutine may call the Inbox methods, as well as StartReads, NowMs, Now, Stats, ReadBytes
// and Durable. Host, Record, HasBacklog and ProposeMeta may be called only on the loop goroutine, for
// example through Inbox.Do.
type Loop struct {
	Inbox
	logWriter
	env  Environment
	stop <-chan struct{}

	// stateMu guards the host and all fields below. The goroutine that runs the loop holds it except
	// while it waits for events, so that others can borrow the state then (see inline.go).
	stateMu sync.Mutex

	taken       requests   // input for the current iteration
	unadmitted  []Proposal // suffix of taken.proposals not yet passed to a group
	fx          Effects
	groupCommit groupCommit
	ticks       int64 // time of the host's last tick, in units of ticks
	resting     bool  // whether Options.Schedule was resting in the previous iteration

	// alarm wakes the loop at alarmAt, which is the latest result of Host.WakeAt.
	alarm      *time.Timer
	alarmAt    int64
	alarmFired atomic.Bool // since it was last set

	lost  []ring.NodeID // nodes to which a frame could not be sent
	to    []ring.NodeID // scratch space
	frame [][]byte      // scratch space

	// These fields handle entries that are slow to apply. See apply.go.
	watchdog   *watchdog.Watchdog
	hasApplied bool                 // whether this iteration has applied a batch
	detached   int                  // number of batches still being applied by replaced goroutines
	applied    chan *CommittedBatch // receives those batches as they finish

	// These fields track the LogRead in progress. See logread.go.
	reader    sync.WaitGroup
	readBytes atomic.Int64

	published time.Time // when stats was last updated
	stats     atomic.Pointer[stats.Raft]

	arrivals map[ring.NodeID]*arrivals // see stuck.go
}

// NewLoop returns a Loop that has no groups. Add the recovered groups to its Host and then call
// Run. Requests that are submitted earlier wait in the inbox.
func NewLoop(o Options) *Loop {
	if o.Clock == nil {
		began := time.Now()
		o.Clock = func() time.Duration { return time.Since(began) }
	}
	o.Schedule = cmp.Or(o.Schedule, timeutil.NewSchedule(o.Clock))
	l := &Loop{applied: make(chan *CommittedBatch)}
	l.stateMu.Lock() // until Run waits for the first event
	l.host = NewHost(o, 0)
	l.o = &l.host.o
	l.reserve = LogReserve(o.SegmentBytes, o.Partitions)
	l.pause = l.sleep
	l.arrivals = map[ring.NodeID]*arrivals{}
	l.wait = newDiskWait(l.o, l.rejectRequests)
	l.groupCommit.threshold = l.o.GroupCommitFrom

	l.maxFrameBytes = l.o.InboxBytes
	l.clock = l.o.Clock
	l.wake = make(chan struct{}, 1)
	l.done = make(chan struct{})
	l.emptied.L = &l.mu

	l.watchdog = watchdog.New(maxApplyTime, l.takeOver)
	l.alarm = time.AfterFunc(time.Hour, func() {
		l.alarmFired.Store(true)
		l.Wake()
	})
	l.alarm.Stop()
	l.stats.Store(new(stats.Raft))
	return l
}

// Host returns the loop's Host, which may be used only on the loop goroutine or before Run is
// called.
func (l *Loop) Host() *Host { return l.host }

// Run runs the loop until stop is closed, the log is closed, or a fatal error occurs. By the time
// it returns, all waiters have been notified and no Machine is in use.
func (l *Loop) Run(stop <-chan struct{}, env Environment) {
	l.stop = stop
	l.attach(env)
	l.run()
	<-l.done // another goroutine may have taken over
}

// attach connects the loop to its environment, substituting defaults for the optional parts.
func (l *Loop) attach(env Environment) {
	env.Supervisor = cmp.Or[Supervisor](env.Supervisor, unsupervised{})
	l.env = env
	l.log = env.Log
	l.disk = cmp.Or[DiskMonitor](env.Disk, unsupervised{})
	// Do not count the time spent loading data at startup as missed ticks.
	l.ticks = l.NowMs() / l.o.TickMs
}

// run executes iterations until the loop stops or another goroutine takes it over.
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
	l.shutdown()
}

// serve runs one iteration for each wake-up or tick. It returns wal.ErrClosed once stop is closed.
func (l *Loop) serve() error {
	for tick := l.nextTick(); ; {
		var applied *CommittedBatch
		stopped := false
		l.stateMu.Unlock()
		select {
		case <-l.wake:
		case <-tick:
			tick = l.nextTick()
		case applied = <-l.applied:
		case <-l.stop:
			stopped = true
		}
		l.stateMu.Lock()
		if stopped {
			return wal.ErrClosed
		}
		if applied != nil {
			l.detached--
			if err := l.host.Applied(applied); err != nil {
				return err
			}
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

// nextTick returns a channel that fires at the next tick, but no sooner than one millisecond from
// now.
func (l *Loop) nextTick() <-chan time.Time {
	return l.o.Schedule.Next(time.Duration(l.o.TickMs) * time.Millisecond)
}

// scheduleWakeUp arranges for the loop to wake up for pending work that no new event would trigger.
func (l *Loop) scheduleWakeUp() {
	if l.host.HasBatch() {
		l.Wake()
	}
	if len(l.unsynced) > 0 {
		l.o.Schedule.Touch() // ticks detect a stalled disk
	}
	at := earliest(l.host.WakeAt(), l.gatherer.alarmAt(l.host.now))
	// Timers do not follow Options.Clock, so the alarm may fire just before the work is due. Unless it is
	// set again, that work waits for the next tick.
	firedEarly := l.alarmFired.Load() && at > l.host.now
	if at != 0 && (at != l.alarmAt || firedEarly) {
		l.alarmAt = at
		l.alarmFired.Store(false)
		l.alarm.Reset(time.Duration(at-l.NowMs()) * time.Millisecond)
	}
}

// sleep pauses in the middle of an iteration. It returns wal.ErrClosed if the loop is stopped
// during the pause.
func (l *Loop) sleep(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-l.stop:
		return wal.ErrClosed
	}
}

// shutdown closes the inbox, waits for background work, and fails all pending requests.
func (l *Loop) shutdown() {
	l.close()
	l.host.logElections()
	for ; l.detached > 0; l.detached-- {
		// Wait for each slow batch, which is still using its Machine.
		<-l.applied
	}
	l.reader.Wait()
	l.take(&l.taken, false)
	failRequests(l.taken.proposals, l.taken.reads, func(uint32) error { return wal.ErrClosed })
	for len(l.host.order) > 0 {
		l.host.Remove(l.host.order[0].group)
	}
	close(l.done)
}

// readClocks passes the current time to the host.
func (l *Loop) readClocks() {
	l.host.PreciseNow(l.o.Clock())
	l.host.SetClocks(Instant{l.host.now, l.o.Wall().UnixMilli()})
}

// startTakenReads passes the taken reads to their groups.
func (l *Loop) startTakenReads() {
	for _, r := range l.taken.reads {
		l.read(r)
	}
	// Clear the reads so that rejectRequests cannot complete them a second time.
	l.taken.reads = emptied(l.taken.reads)
}

// read passes a read to its group.
func (l *Loop) read(r Read) {
	var ok bool
	switch {
	case r.AtFollower:
		ok = l.host.ReadAtFollower(r.Group, r.Waiter)
	case r.At == 0:
		ok = l.host.Read(r.Group, r.Waiter)
	default:
		ok = l.host.ReadAt(r.Group, r.At, r.Waiter)
	}
	if !ok {
		r.Waiter.Failed(l.env.Supervisor.RoutingError(r.Group))
	}
}

// tick delivers the ticks that are due to the host. After a process pause or a disk stall, it
// delivers at most MaxTicks and skips the rest. Otherwise every group would start an election
// before the leader's messages had a chance to arrive.
func (l *Loop) tick() {
	due := l.NowMs()/l.o.TickMs - l.ticks
	for range min(due, MaxTicks) {
		l.host.Tick()
	}
	if !l.resting { // ticks that are skipped during a rest do not indicate a stall
		l.host.counters.WorkerSkippedTicks += uint64(max(due-MaxTicks, 0))
	}
	l.resting = l.o.Schedule.Resting()
	l.ticks += due
}

// publishEvery is the maximum age of the published statistics.
const publishEvery = 200 * time.Millisecond

// countIteration updates the statistics for an iteration that started at began, and publishes them
// periodically. Time spent waiting for log space counts as busy time.
func (l *Loop) countIteration(began time.Time) {
	now := time.Now()
	l.host.counters.WorkerIterations++
	l.host.counters.WorkerBusySeconds += now.Sub(began).Seconds()
	if now.Sub(l.published) >= publishEvery {
		l.published = now
		l.publishStats()
	}
}

func (l *Loop) publishStats() {
	s := l.host.Stats()
	l.stats.Store(&s)
}

// Installed calls [Host.Installed] and publishes the statistics immediately, so that a node never
// reports both that it is ready and that it is loading a snapshot. It must run on the loop.
func (l *Loop) Installed(in Install) {
	l.host.Installed(in.Group, in.Index, in.Term)
	l.publishStats()
}

// Stats returns the most recently published statistics. It never blocks, even if the loop is
// waiting for the disk.
func (l *Loop) Stats() stats.Raft { return *l.stats.Load() }

// NowMs returns the time of Options.Clock in ms. It is safe for concurrent use.
func (w *logWriter) NowMs() int64 { return w.o.Clock().Milliseconds() }

// Now returns the current monotonic and wall clock times. It is safe for concurrent use.
func (l *Loop) Now() Instant { return Instant{l.NowMs(), l.o.Wall().UnixMilli()} }
