package session

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// A Reclaimer takes memory away from connections when the buffer budget is exhausted. It closes
// those that hold the most input, and those that have stopped reading their replies. A request that
// only lacks memory for its work or its reply waits in the budget's queue instead. The methods are
// safe for concurrent use. See docs/design/memory.md.
type Reclaimer struct {
	process     *Process
	connections *Connections
}

// trimPool shrinks the pool of idle buffers. The pool may keep a quarter of buffer-limit while
// requests use at most half of it, and nothing otherwise, so that the total stays within the limit.
func (r *Reclaimer) trimPool() {
	if r.process.Buffers.Low(0) {
		buffers.Trim(0)
	} else {
		buffers.Trim(int(min(r.process.Buffers.Base(), r.process.Buffers.RequestCapacity()) / 4))
	}
}

// reclaimBorrowed evicts the largest connections and scripts when the buffer budget is over
// capacity. The budget may grow beyond its base size by borrowing memory that the data is not
// using, and must shrink again when the data needs that memory.
func (r *Reclaimer) reclaimBorrowed() {
	const maxEvictions = 16 // each eviction scans all connections
	for range maxEvictions {
		excess := min(r.process.Buffers.Excess(), r.process.Buffers.Used()-r.process.Buffers.Base())
		if excess <= 0 || r.evictAbove(0, excess) {
			return
		}
	}
}

// Take charges n bytes of input to account. If the budget is exhausted, it evicts a connection that
// holds more than twice as much as account would. For example, a connection that needs 1 MiB in total
// can evict one that holds 3 MiB, but not one that holds 2 MiB. Without eviction, a single client
// could monopolize the budget. The error is budget.ErrWaited if the bytes may fit later.
func (r *Reclaimer) Take(account *budget.Account, n int) error {
	err := r.tryTake(account, n)
	if err == budget.ErrWaited {
		r.process.Buffers.Rejections.Add(1)
	}
	return err
}

// tryTake is like Take, but a failure does not count as a rejected request.
func (r *Reclaimer) tryTake(account *budget.Account, n int) error {
	b := r.process.Buffers
	if b.Low(n) {
		buffers.Trim(0)
	}
	if account.Take(n) || account.TakeFromLeases(n) {
		return nil
	}
	newTotal := account.Held() - account.Leased() + int64(n)
	freeingSoon := r.process.HasNode() && r.process.Local.Memory.FreeReplies()
	freed := r.evictAbove(2*newTotal, b.Shortfall(n))
	switch {
	case freed && account.TakeReserve(n):
		// The victim frees its memory asynchronously. Until then, borrow from the budget's reserve.
		return nil
	case account.Take(n): // an earlier eviction completed during the scan
		return nil
	case !freed && !freeingSoon && newTotal > max(b.Base()/2, b.RequestCapacity()/2, b.MaxLease()/8*7):
		return budget.ErrTooLarge // a retry is unlikely to succeed
	}
	return budget.ErrWaited
}

// evictAbove tries to free shortfall bytes and reports whether they will be available shortly. If
// the evictions already in progress do not free enough, it evicts the connection or script that
// holds the most memory, provided that it holds more than both threshold and budget.Small. Memory
// used by replies is not counted, because eviction does not discard replies.
func (r *Reclaimer) evictAbove(threshold, shortfall int64) bool {
	maxHeld := max(threshold, budget.Small)
	var largest *Session
	for _, ses := range r.connections.Open() {
		// Connections that are already closing or evicted will free their memory soon, so they
		// reduce the shortfall.
		switch held := ses.Account.Held() - ses.Account.Leased(); {
		case ses.Disconnecting.Load():
			shortfall -= ses.Account.Held()
		case ses.Memory.evicted.Load():
			shortfall -= held
		case held > maxHeld && ses.RemoteAddr.IsValid():
			// Connections without an address are exempt, because they come from another node and
			// serve many clients.
			maxHeld = held
			largest = ses
		}
	}
	var evictScript func()
	var held, aborting int64
	if r.process.Engine != nil {
		evictScript, held, aborting = r.process.Engine.LargestScript()
	}
	// The same goes for scripts that are already being aborted. held is now the memory of the
	// largest script.
	shortfall -= aborting
	switch {
	case shortfall <= 0:
		return true
	case held > maxHeld:
		evictScript()
		return held >= shortfall
	case largest == nil:
		return false
	}
	if !largest.Memory.evicted.Swap(true) {
		// Evict on a new goroutine, because evict may lock the session and the caller may already
		// hold another session's lock.
		go largest.evict(maxHeld)
	}
	return maxHeld >= shortfall
}

// closeStalledReaders disconnects clients that have stopped reading, if their replies have delayed
// other requests or memory is short. It starts with the client that holds the most memory.
func (r *Reclaimer) closeStalledReaders(now int64) {
	// Free enough to get back within both buffer-limit and the process's memory budget. If requests
	// are waiting, also free enough for the largest one to run.
	shortfall := max(r.process.Buffers.Excess(), -r.process.Budget.Available())
	if r.process.Buffers.Waiting() > 0 {
		shortfall = max(shortfall, r.process.Buffers.Contested())
	}
	isLow := r.process.Buffers.Low(0)
	if shortfall <= 0 && !isLow {
		return
	}
	type reader struct {
		session *Session
		bytes   int64
	}
	var stalled []reader
	for _, ses := range r.connections.Open() {
		since := ses.Status.OutSince.Load()
		// Never close a connection from another node or a router, because it carries the replies
		// for many clients.
		isClient := !ses.State.FromNode && !ses.fromRouter()
		switch {
		case !isClient || since == 0 || now-since <= netloop.StalledAfter.Milliseconds():
		case isLow && ses.Messages.Queued.Load() > budget.Small:
			// Subscribers share each message, so its memory is freed only when all the stalled
			// subscribers have been closed.
			r.connections.Disconnect(ses, metrics.ClosedBufferLimit,
				"the client stopped reading its messages, and the memory is needed for other clients")
		default:
			stalled = append(stalled, reader{ses, ses.Account.Held()})
		}
	}
	slices.SortFunc(stalled, func(a, b reader) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, victim := range stalled {
		if shortfall <= 0 {
			return
		}
		r.connections.Disconnect(victim.session, metrics.ClosedBufferLimit,
			"the client stopped reading its replies, and the memory is needed for other clients")
		shortfall -= victim.bytes
	}
}

// closeFailedTrials disconnects clients that were granted memory to show that they read quickly, and have
// not done so, until the next new client can be tried. It starts with the newest connection.
func (r *Reclaimer) closeFailedTrials() {
	shortfall := r.process.Buffers.TrialShortfall()
	if shortfall == 0 {
		return
	}
	var failed []*Session
	for _, ses := range r.connections.Open() {
		isReading := ses.Status.OutSince.Load() != 0 && ses.Account.Leased() > budget.Prompt
		if isReading && ses.Account.HasFailedTrial() {
			failed = append(failed, ses)
		}
	}
	slices.SortFunc(failed, func(a, b *Session) int { return cmp.Compare(b.ID, a.ID) })
	for _, victim := range failed {
		if shortfall <= 0 {
			return
		}
		shortfall -= victim.Account.Leased()
		r.connections.Disconnect(victim, metrics.ClosedBufferLimit,
			"the client reads slowly, slow readers have used up their memory, and new clients are waiting")
	}
}

// evict discards the connection's unexecuted requests, and closes the connection once the replies
// to the executed ones have been sent. It is safe for concurrent use.
func (s *Session) evict(held int64) {
	closeWithError := s.NewSignal(func() {
		if s.closing || s.Closed() {
			return
		}
		s.Fail(metrics.ClosedBufferLimit, fmt.Errorf("%s: %d bytes", request.ErrEvicted.Text, held))
		s.Status.finalError.Store(true)
		s.dropInput(request.ErrEvicted)
		s.Interrupt(ClientHungUp)
	})
	closeWithError.Deliver()
}
