package raftgroup

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file ensures that requests do not wait forever for a hung disk. There are two cases:
//
//   - The loop is running, but a group has stopped applying entries. The group's proposals fail
//     after Options.RequestTimeout.
//   - The loop itself is blocked on the log, which can happen on any write under a weak fsync
//     policy. A blocked loop touches neither the host nor the inbox, so after StallTimeout a timer
//     goroutine borrows both and fails all requests until the loop resumes. Clients can then retry
//     on the new leaders, which the other nodes will have elected by that time.

// expireStalled fails the group's proposals if its applied index has not advanced for too long. It
// is called on every tick.
func (r *replica) expireStalled() {
	h := r.host
	q := &r.proposals
	if q.pending.Len() == 0 || r.applying() || r.applied != q.progressIndex {
		q.progressIndex = r.applied
		q.stalledMs = 0
		return
	}
	// Counting ticks excludes any time during which the process was paused.
	q.stalledMs += h.o.TickMs
	timeoutMs := h.o.RequestTimeout.Milliseconds()
	bytesPerMs := int64(slowDiskBytesPerMs)
	// Large proposals are allowed extra time. If they are not committed yet, they may still be in
	// transit on a slow network, so assume the lower rate.
	if len(r.conf.Voters) > 1 && r.commit == r.applied {
		bytesPerMs = slowestBytesPerMs
	}
	if timeoutMs > 0 && q.stalledMs > timeoutMs+q.bytes()/bytesPerMs {
		q.stalledMs = 0
		r.abandonProposals()
	}
}

// abandonProposals fails all outstanding proposals. Proposals that are already in the log remain
// there and still count toward PendingBytes.
func (r *replica) abandonProposals() {
	q := &r.proposals
	pending := q.pending.Items()
	for i := range pending {
		// The entry is in the log and may still be committed, so its outcome is unknown.
		q.fail(pending[i].w, ErrUnknown)
		pending[i].w = nil
	}
	r.failEarly()
	// Queued proposals never reached the log, so they have definitely failed.
	q.failQueue(ErrTimeout)
}

// failEarly fails, with ErrUnknown, the replica's proposals that are waiting to be acknowledged
// before their commit (see early.go).
func (r *replica) failEarly() {
	r.host.early = slices.DeleteFunc(r.host.early, func(e earlyWait) bool {
		if e.r == r {
			r.proposals.fail(e.Waiter, ErrUnknown)
		}
		return e.r == r
	})
}

// diskWait monitors the loop's blocking calls to the log. If a call takes too long, diskWait lends
// the loop's state to another goroutine until the call returns.
type diskWait struct {
	limit    time.Duration
	timer    *time.Timer
	returned chan struct{} // signals the borrower to give the state back

	// The remaining fields are used only under a weak fsync policy. See Loop.DiskWaits.
	clock        func() time.Duration
	since, total atomic.Int64 // as time.Duration; since is 0 unless a call is in progress
	batches      atomic.Uint64
}

// newDiskWait returns a diskWait that calls borrow on a new goroutine whenever a call blocks for
// longer than StallTimeout, or than o.RequestTimeout if that is shorter.
func newDiskWait(o *Options, borrow func()) *diskWait {
	limit := min(StallTimeout, cmp.Or(o.RequestTimeout, StallTimeout))
	w := &diskWait{limit: limit, timer: time.AfterFunc(time.Hour, borrow), returned: make(chan struct{})}
	w.timer.Stop()
	if o.Policy != wal.Always {
		w.clock = o.Clock
	}
	return w
}

// begin marks the start of a blocking call. Until end returns, the caller must not access anything
// but the log.
func (w *diskWait) begin() {
	w.timer.Reset(w.limit)
	if w.clock != nil {
		w.since.Store(int64(w.clock()))
	}
}

// end marks the end of a blocking call. If the loop's state was borrowed, end waits for the
// borrower to return it.
func (w *diskWait) end() {
	if w.clock != nil {
		w.total.Add(int64(w.clock()) - w.since.Swap(0))
	}
	if borrowed := !w.timer.Stop(); borrowed {
		w.returned <- struct{}{}
	}
}

// DiskWaits returns how long the loop has been blocked by the log in total, how many batches of records
// it has written in that time, and how long it has been in the current call. All are zero under
// wal.Always, where writes wait for the log's syncs instead. It is safe for concurrent use.
func (l *Loop) DiskWaits() (total time.Duration, batches uint64, current time.Duration) {
	if since := l.wait.since.Load(); since != 0 {
		current = l.wait.clock() - time.Duration(since)
	}
	return time.Duration(l.wait.total.Load()), l.wait.batches.Load(), current
}

// ProbeDisk writes the meta group's hard state to the log again, which has no effect other than to
// exercise the disk like any write. It must run on the loop.
func (l *Loop) ProbeDisk() {
	if r := l.host.replicas[MetaGroup]; r != nil && !l.full && len(l.unsynced) == 0 {
		r.probesDisk = true
		r.markDirty()
	}
}

// rejectRequests fails all pending and newly arriving requests until the loop's blocking call to
// the log returns. It runs on the diskWait timer's goroutine.
func (l *Loop) rejectRequests() {
	// This function consumes the wake-ups meant for queued frames and calls, so wake the loop again
	// afterward.
	defer l.Wake()
	for _, r := range l.host.order {
		r.abandonProposals()
		r.reads.failAll(ErrTimeout)
	}
	failRequests(l.unadmitted, l.taken.reads, l.env.Supervisor.RoutingError)
	l.unadmitted = nil
	l.taken.reads = nil
	l.setStalled(true)
	for {
		arrived := l.takeRejectable()
		failRequests(arrived.proposals, arrived.reads, l.env.Supervisor.RoutingError)
		for _, inspect := range arrived.inspections {
			inspect()
		}
		l.endIteration(l.host)
		select {
		case <-l.wake:
		case <-l.nextTick():
		case <-l.wait.returned:
			return
		}
	}
}

// failRequests fails requests that have not been passed to a group yet.
func failRequests(proposals []Proposal, reads []Read, reason func(group uint32) error) {
	for _, p := range proposals {
		if p.Waiter != nil {
			p.Waiter.Failed(reason(p.Group))
		}
	}
	for _, r := range reads {
		r.Waiter.Failed(reason(r.Group))
	}
}
