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

// Loop is the event loop that runs all Raft groups of a node on one goroutine (the "Ready loop" of etcd's
// Raft). It passes events to its Host, and carries out the resulting Effects: see Loop.iterate in propose.go.
//
// Other goroutines use the methods of its Inbox, and NowMs, Now, Stats, ReadBytes and Durable. Host, Record,
// HasBacklog and ProposeMeta are only for the loop's goroutine: see Inbox.Do.
type Loop struct {
	Inbox
	logWriter
	env  Environment
	stop <-chan struct{}

	taken       requests   // of the current iteration
	unadmitted  []Proposal // the rest of taken.proposals, which no group has seen yet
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
	hasApplied bool        // in the current iteration
	detached   int         // batches that former goroutines of the loop still apply
	applied    chan *Batch // receives these batches when they are done

	// The state of the running LogRead: see logread.go.
	reader    sync.WaitGroup
	readBytes atomic.Int64

	published time.Time // of stats
	stats     atomic.Pointer[stats.Raft]

	arrivals map[ring.NodeID]*arrivals // see stuck.go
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
	l.arrivals = map[ring.NodeID]*arrivals{}
	l.wait = newDiskWait(l.o, l.refuseRequests)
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
	return timeutil.AlignedClock(l.o.Clock).Next(time.Duration(l.o.TickMs) * time.Millisecond)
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
	l.reader.Wait()
	l.take(&l.taken, false)
	failRequests(l.taken.proposals, l.taken.reads, func(uint32) error { return wal.ErrClosed })
	for len(l.host.order) > 0 {
		l.host.Remove(l.host.order[0].group)
	}
	close(l.done)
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

// NowMs returns the time of Options.Clock in ms. It is safe for concurrent use.
func (w *logWriter) NowMs() int64 { return w.o.Clock().Milliseconds() }

// Now reads both clocks. It is safe for concurrent use.
func (l *Loop) Now() Instant { return Instant{l.NowMs(), l.o.Wall().UnixMilli()} }
