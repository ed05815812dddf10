package raftgroup

import (
	"cmp"
	"slices"
	"time"
)

// No request waits forever for a disk that hangs. There are two cases:
//
//   - The loop runs, but a group applies nothing. Its proposals fail after Options.RequestTimeout.
//   - The loop itself waits for the log, as it does for each write under a weak fsync policy. It uses neither
//     the host nor the inbox meanwhile. So after StallTimeout, a timer's goroutine borrows both, and fails all
//     requests until the wait ends. Their senders can then try the new leaders, which the other nodes have
//     elected by then.

// expireStalled fails the proposals of a group that has made no progress for too long. It is called with each tick.
func (r *replica) expireStalled() {
	h := r.host
	q := &r.proposals
	if q.pending.Len() == 0 || r.applying() || r.applied != q.progressIndex {
		q.progressIndex = r.applied
		q.stalledMs = 0
		return
	}
	q.stalledMs += h.o.TickMs // ticks do not count a pause of the process
	timeoutMs := h.o.RequestTimeout.Milliseconds()
	bytesPerMs := int64(slowDiskBytesPerMs)
	if len(r.conf.Voters) > 1 && r.commit == r.applied { // the entries may still be on a slow network
		bytesPerMs = slowestBytesPerMs
	}
	if timeoutMs > 0 && q.stalledMs > timeoutMs+q.bytes()/bytesPerMs {
		q.stalledMs = 0
		r.abandonProposals()
	}
}

// abandonProposals answers all waiting proposals. Those in the log stay there, and still count as pending bytes.
func (r *replica) abandonProposals() {
	q := &r.proposals
	pending := q.pending.Items()
	for i := range pending {
		q.fail(pending[i].w, ErrUnknown)
		pending[i].w = nil
	}
	r.failEarly()
	q.failQueue(ErrTimeout)
}

// failEarly fails the proposals that wait for an early answer.
func (r *replica) failEarly() {
	r.host.early = slices.DeleteFunc(r.host.early, func(e earlyWait) bool {
		if e.r == r {
			r.proposals.fail(e.Waiter, ErrUnknown)
		}
		return e.r == r
	})
}

// diskWait lends the loop's state to another goroutine if a wait for the log takes too long.
type diskWait struct {
	limit time.Duration
	timer *time.Timer
	over  chan struct{} // the borrower returns the state by receiving from it
}

func newDiskWait(o *Options, borrow func()) diskWait {
	limit := min(StallTimeout, cmp.Or(o.RequestTimeout, StallTimeout))
	w := diskWait{limit: limit, timer: time.AfterFunc(time.Hour, borrow), over: make(chan struct{})}
	w.timer.Stop()
	return w
}

// begin starts a wait. Until end returns, the caller may use only the log.
func (w *diskWait) begin() { w.timer.Reset(w.limit) }

func (w *diskWait) end() {
	if borrowed := !w.timer.Stop(); borrowed {
		w.over <- struct{}{}
	}
}

// refuseRequests fails all current and new requests until the loop's wait for the log is over.
func (l *Loop) refuseRequests() {
	defer l.Wake() // it has consumed the wake-ups for frames and calls
	for _, r := range l.host.order {
		r.abandonProposals()
		r.reads.failAll(ErrTimeout)
	}
	failRequests(l.unadmitted, l.taken.reads, l.env.Supervisor.Refusal)
	l.unadmitted = nil
	l.taken.reads = nil
	l.setStalled(true)
	for {
		arrived := l.takeRefusable()
		failRequests(arrived.proposals, arrived.reads, l.env.Supervisor.Refusal)
		for _, inspect := range arrived.inspections {
			inspect()
		}
		l.endIteration(l.host)
		select {
		case <-l.wake:
		case <-l.nextTick():
		case <-l.wait.over:
			return
		}
	}
}

// failRequests fails requests that no group has seen.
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
