package raftgroup

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Inbox is the side of a Loop that other goroutines use. All its methods are safe for concurrent use.
//
// A method that queues a request returns false if the loop has ended. The request's waiter is not called
// then. After true, the waiter is called exactly once.
type Inbox struct {
	maxFrameBytes int
	wake          chan struct{}
	done          chan struct{} // closed when the loop has ended

	// flushed is set if the loop was woken for the waiting proposals.
	flushed atomic.Bool
	// logBytes and pendingBytes are the host's values after the last iteration, plus the proposals since.
	logBytes, pendingBytes atomic.Int64

	mu      sync.Mutex // guards the fields below
	emptied sync.Cond  // signalled when the loop has taken the waiting frames
	waiting requests
	chunk   []byte // the memory into which proposals are copied
	closed  bool
	// roundPending is set while a read round waits for answers. New reads belong to the next round, so they
	// need not wake the loop.
	roundPending bool
}

// requests are the events that have arrived for one iteration of the loop.
type requests struct {
	frames      []Frame
	proposals   []Proposal
	reads       []Read
	calls       []func()
	inspections []func()

	frameBytes, proposalBytes int
	wokenForReads             bool
}

// Read is a request to wait until the state of a group may be read. By default, that is a linearizable read:
// see Host.Read. If At is not 0, it only waits until that index is applied. For AtFollower,
// see Host.ReadAtFollower.
type Read struct {
	Group      uint32
	At         uint64
	AtFollower bool
	Waiter     Waiter
}

// Wake makes the loop begin an iteration soon.
func (in *Inbox) Wake() { timeutil.Signal(in.wake) }

// Done returns a channel that is closed when the loop has ended, and all waiters have their answers.
func (in *Inbox) Done() <-chan struct{} { return in.done }

// LogBytes returns the approximate size of all log entries in memory, including proposals.
func (in *Inbox) LogBytes() int64 { return in.logBytes.Load() }

// PendingBytes returns the size of the proposals that have no outcome yet.
func (in *Inbox) PendingBytes() int64 { return in.pendingBytes.Load() }

// HasProposal reports whether a proposal for the group waits in the inbox.
func (in *Inbox) HasProposal(group uint32) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.ContainsFunc(in.waiting.proposals, func(p Proposal) bool { return p.Group == group })
}

// Read queues a read.
func (in *Inbox) Read(r Read) bool {
	in.mu.Lock()
	if in.closed {
		in.mu.Unlock()
		return false
	}
	in.waiting.reads = append(in.waiting.reads, r)
	in.unlockAndWakeForReads(!in.roundPending || r.At != 0)
	return true
}

// unlockAndWakeForReads unlocks mu. If the waiting reads are due, it wakes the loop, once for all of them.
func (in *Inbox) unlockAndWakeForReads(due bool) {
	wake := due && !in.waiting.wokenForReads
	in.waiting.wokenForReads = in.waiting.wokenForReads || due
	in.mu.Unlock()
	if wake {
		in.Wake()
	}
}

// Do calls f on the loop's goroutine, where it may use Loop.Host. If the loop ends first, f is not called.
func (in *Inbox) Do(f func()) bool { return in.enqueue(&in.waiting.calls, f) }

// enqueue appends f to one of the lists in waiting.
func (in *Inbox) enqueue(list *[]func(), f func()) bool {
	in.mu.Lock()
	if in.closed {
		in.mu.Unlock()
		return false
	}
	*list = append(*list, f)
	in.mu.Unlock()
	in.Wake()
	return true
}

// DoAndWait is like Do, but waits until f has returned. It returns false if the loop has ended.
func (in *Inbox) DoAndWait(f func()) bool { return in.enqueueAndWait(&in.waiting.calls, f) }

// Inspect is DoAndWait for a function that changes nothing. It also returns while the loop's disk hangs.
func (in *Inbox) Inspect(f func()) bool { return in.enqueueAndWait(&in.waiting.inspections, f) }

func (in *Inbox) enqueueAndWait(list *[]func(), f func()) bool {
	returned := make(chan struct{})
	queued := in.enqueue(list, func() {
		f()
		close(returned)
	})
	if !queued {
		return false
	}
	select {
	case <-returned:
		return true
	case <-in.done:
		return false
	}
}

// take exchanges the waiting requests for the empty ones in taken. With keepProposals, the proposals stay, and
// further ones do not wake the loop: see group_commit.go.
func (in *Inbox) take(taken *requests, keepProposals bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	waiting := &in.waiting
	*waiting, *taken = *taken, *waiting
	if keepProposals {
		waiting.proposals, taken.proposals = taken.proposals, waiting.proposals
		waiting.proposalBytes = taken.proposalBytes
	}
	in.flushed.Store(len(waiting.proposals) > 0)
	in.emptied.Broadcast()
}

// takeRefusable takes the waiting requests, except for frames and calls.
func (in *Inbox) takeRefusable() requests {
	in.mu.Lock()
	defer in.mu.Unlock()
	all := in.waiting
	in.waiting = requests{frames: all.frames, frameBytes: all.frameBytes, calls: all.calls}
	in.flushed.Store(false)
	return requests{proposals: all.proposals, reads: all.reads, inspections: all.inspections}
}

// endIteration publishes the state of the host. If reads have arrived during the iteration and no read round waits for
// answers, it asks for another iteration.
func (in *Inbox) endIteration(h *Host) {
	logBytes := h.LogBytes()
	pendingBytes := h.PendingBytes()
	in.mu.Lock()
	in.logBytes.Store(logBytes + int64(in.waiting.proposalBytes))
	in.pendingBytes.Store(pendingBytes + int64(in.waiting.proposalBytes))
	in.roundPending = h.RoundPending()
	in.unlockAndWakeForReads(!in.roundPending && len(in.waiting.reads) > 0)
}

// close makes the inbox refuse all further requests.
func (in *Inbox) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	in.emptied.Broadcast()
}

// reset empties the requests, and keeps their memory for the next iteration.
func (r *requests) reset() {
	*r = requests{
		frames:      emptied(r.frames),
		proposals:   emptied(r.proposals),
		reads:       emptied(r.reads),
		calls:       emptied(r.calls),
		inspections: emptied(r.inspections),
	}
}

// emptied returns s without elements. Its memory no longer keeps them alive.
func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}
