package coordinator

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

// epoch holds the coordinator's state for one Raft term of partition 0, whose leader is the
// coordinator. It tracks which partitions are free to take part in the next transaction batch.
//
// In each epoch, a partition first receives FENCE, which locks out earlier coordinators and reports
// any batch that they left pending. After that, it receives a PREPARE and a FINISH for each batch,
// one batch at a time. The state is never persisted, because the next coordinator can rebuild it
// from the replies to FENCE.
type epoch struct {
	*Coordinator
	number uint64
	ctx    context.Context // canceled when the epoch ends
	cancel context.CancelFunc

	mu      sync.Mutex
	counter uint64 // counter of the most recent batch ID; guarded by mu
	// participants is indexed by partition. A FENCE has been started for every element. Guarded by
	// mu.
	participants []*participant
	// progress is closed when a participant may have become free, to wake the goroutines waiting in
	// begin or recheck. It is nil while nobody is waiting. Guarded by mu.
	progress chan struct{}
}

// participant holds the coordinator's state for one partition. All fields are guarded by epoch.mu.
type participant struct {
	fence *txn.Reply // the reply to FENCE; nil until it arrives
	// undecided is true while the outcome of the batch in fence.Pending is unknown.
	undecided bool
	inBatch   bool // in use by a Commit call
	// outstanding counts the FINISH messages to which the partition has not replied yet. If
	// mayFollow is true, the next PREPARE need not wait for those replies. It is sent right behind
	// the FINISH, so that the partition can log both with one disk write.
	outstanding int
	mayFollow   bool
	// term is the partition's last known term, and rechecks counts the recheck calls in progress
	// for the partition.
	term     uint64
	rechecks int
}

// free reports whether the partition can take part in a new batch.
func (p *participant) free() bool {
	recovered := p.fence != nil && !p.undecided
	finished := p.outstanding == 0 || p.mayFollow
	return recovered && finished && !p.inBatch && p.rechecks == 0
}

// idle reports whether the partition has confirmed that all of its batches are finished.
func (p *participant) idle() bool {
	return p.fence != nil && !p.undecided && p.outstanding == 0 && !p.inBatch
}

func newEpoch(c *Coordinator, number uint64) *epoch {
	e := &epoch{Coordinator: c, number: number}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	return e
}

// end cancels the epoch. It holds e.mu so that start cannot launch a goroutine after end has
// returned.
func (e *epoch) end() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cancel()
}

// start runs f in a new goroutine, unless the epoch has ended. e.mu must be held.
func (e *epoch) start(f func()) {
	if e.ctx.Err() == nil {
		e.goroutines.Go(f)
	}
}

// notify wakes all goroutines that are waiting on e.progress. e.mu must be held.
func (e *epoch) notify() {
	if e.progress != nil {
		close(e.progress)
		e.progress = nil
	}
}

// nextProgress returns a channel that the next call to notify will close. e.mu must be held.
func (e *epoch) nextProgress() <-chan struct{} {
	if e.progress == nil {
		e.progress = make(chan struct{})
	}
	return e.progress
}

// begin waits until all of a batch's partitions are free, marks them as in use, and returns a new
// batch ID. ctx must be derived from e.ctx.
func (e *epoch) begin(ctx context.Context, parts []Part) (txn.ID, error) {
	// The parts are sorted, so this starts fencing every partition up to the batch's highest one.
	e.fenceAll(parts[len(parts)-1].Partition + 1)
	for {
		e.mu.Lock()
		blocker, blocked := e.firstBlocker(parts)
		if !blocked {
			defer e.mu.Unlock()
			for _, part := range parts {
				e.participants[part.Partition].inBatch = true
			}
			e.counter++
			return txn.ID{Epoch: e.number, Counter: e.counter}, nil
		}
		progress := e.nextProgress()
		e.mu.Unlock()

		select {
		case <-progress:
		case <-ctx.Done():
			if e.ctx.Err() != nil {
				return txn.ID{}, ErrNotCoordinator
			}
			return txn.ID{}, &UnavailableError{blocker}
		}
	}
}

// firstBlocker returns the first partition that the batch has to wait for, if there is one. Every
// batch waits until partition 0 has been fenced. e.mu must be held.
func (e *epoch) firstBlocker(parts []Part) (partition int, blocked bool) {
	if e.participants[0].fence == nil {
		return 0, true
	}
	for _, part := range parts {
		if !e.participants[part.Partition].free() {
			return part.Partition, true
		}
	}
	return 0, false
}

// finish sends FINISH to a partition, and retries in the background until the partition has applied
// it or the epoch ends. If applied is not nil, the reply is sent to it, so it must have room in its
// buffer. e.mu must be held.
func (e *epoch) finish(partition int, id txn.ID, commit bool, applied chan<- finishReply) {
	p := e.participants[partition]
	p.outstanding++
	message := &txn.Finish{Epoch: e.number, ID: id, Commit: commit}
	request := exchange.Request{Kind: exchange.Finish, Partition: partition, Body: message.Append(nil)}
	if e.ctx.Err() != nil {
		e.exchange.Notify(request) // best effort: it may arrive before the successor's FENCE
		return
	}
	call := e.exchange.Start(request) // sent under e.mu, so that it precedes the next PREPARE
	e.start(func() {
		reply, ok := e.awaitReply(call, request)
		if !ok {
			return
		}
		if applied != nil {
			applied <- finishReply{partition, reply.Index}
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		p.outstanding--
		e.notify()
	})
}

// awaitReply waits for the reply to a FINISH or FENCE, and retries the request until the partition
// accepts it. It returns false if the epoch has ended. A Stale verdict shows that a newer
// coordinator exists, and ends the epoch.
func (e *epoch) awaitReply(call *exchange.Call, request exchange.Request) (reply txn.Reply, ok bool) {
	const retryDelay = 100 * time.Millisecond
	for {
		body, err := call.Wait(e.ctx)
		call.Drop()
		if err == nil {
			reply, err = txn.DecodeReply(body)
		}
		if err == nil {
			if reply.Verdict == txn.Stale {
				e.end()
			}
			return reply, reply.Verdict == txn.Yes
		}
		if !timeutil.Sleep(e.ctx, retryDelay) {
			return reply, false
		}
		call = e.exchange.Start(request)
	}
}
