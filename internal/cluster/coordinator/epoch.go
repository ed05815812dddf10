package coordinator

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

// epoch is the state of the coordinator during one term. It is only in memory: the next coordinator rebuilds
// this state from the partitions' answers to FENCE.
type epoch struct {
	*Coordinator
	number uint64
	ctx    context.Context // ends with the epoch
	cancel context.CancelFunc

	mu           sync.Mutex
	counter      uint64         // of the last batch; guarded by mu
	participants []*participant // by partition; guarded by mu. Each has been sent its FENCE
	// progress is closed when a participant may have become free, which wakes the calls of begin. It is nil
	// while none waits. Guarded by mu.
	progress chan struct{}
}

// participant is the coordinator's state for one partition. epoch.mu guards it.
type participant struct {
	fence *txn.Answer // nil: it has not answered its FENCE yet
	// undecided is set while the outcome of the batch in fence.Pending is not known.
	undecided bool
	inBatch   bool // a call of Commit uses it
	// unanswered counts the FINISH messages that the partition has not answered. If mayFollow is set, the next
	// PREPARE need not wait for those answers. It is sent directly behind the FINISH, so that both share one
	// write to the disk.
	unanswered int
	mayFollow  bool
	// term is the partition's last known term. rechecks counts its calls of recheck that have not ended.
	term     uint64
	rechecks int
}

func (p *participant) free() bool {
	recovered := p.fence != nil && !p.undecided
	finished := p.unanswered == 0 || p.mayFollow
	return recovered && finished && !p.inBatch && p.rechecks == 0
}

// idle reports whether the partition has confirmed the end of all its batches.
func (p *participant) idle() bool {
	return p.fence != nil && !p.undecided && p.unanswered == 0 && !p.inBatch
}

func newEpoch(c *Coordinator, number uint64) *epoch {
	e := &epoch{Coordinator: c, number: number}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	return e
}

func (e *epoch) end() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cancel()
}

// start runs f on a goroutine, unless the epoch has ended. e.mu is held.
func (e *epoch) start(f func()) {
	if e.ctx.Err() == nil {
		e.goroutines.Go(f)
	}
}

// notify wakes the calls of begin. e.mu is held.
func (e *epoch) notify() {
	if e.progress != nil {
		close(e.progress)
		e.progress = nil
	}
}

// nextProgress returns the channel that the next call of notify closes. e.mu is held.
func (e *epoch) nextProgress() <-chan struct{} {
	if e.progress == nil {
		e.progress = make(chan struct{})
	}
	return e.progress
}

// begin waits until all partitions of a batch are free, and returns its id. ctx ends with the epoch.
func (e *epoch) begin(ctx context.Context, parts []Part) (txn.ID, error) {
	e.fenceAll(parts[len(parts)-1].Partition + 1)
	for {
		e.mu.Lock()
		awaited, waits := e.firstAwaited(parts)
		if !waits {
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
			return txn.ID{}, &UnavailableError{awaited}
		}
	}
}

// firstAwaited returns a partition for which a batch must wait. e.mu is held.
func (e *epoch) firstAwaited(parts []Part) (partition int, waits bool) {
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

// finish sends FINISH until the partition has applied it, or the epoch has ended. If applied is not nil, it
// receives the partition's answer, and must have buffer space for it. e.mu is held.
func (e *epoch) finish(partition int, id txn.ID, commit bool, applied chan<- finished) {
	p := e.participants[partition]
	p.unanswered++
	message := &txn.Finish{Epoch: e.number, ID: id, Commit: commit}
	request := exchange.Request{Kind: exchange.Finish, Partition: partition, Body: message.Append(nil)}
	if e.ctx.Err() != nil {
		e.exchange.Notify(request) // perhaps it arrives before the successor's FENCE
		return
	}
	call := e.exchange.Start(request) // sent under e.mu, so that it precedes the next PREPARE
	e.start(func() {
		answer, ok := e.awaitAnswer(call, request)
		if !ok {
			return
		}
		if applied != nil {
			applied <- finished{partition, answer.Index}
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		p.unanswered--
		e.notify()
	})
}

// awaitAnswer repeats a FINISH or FENCE until the partition has accepted it. It returns false if the
// epoch has ended.
func (e *epoch) awaitAnswer(call *exchange.Call, request exchange.Request) (answer txn.Answer, ok bool) {
	const pause = 100 * time.Millisecond
	for {
		body, err := call.Wait(e.ctx)
		call.Drop()
		if err == nil {
			answer, err = txn.DecodeAnswer(body)
		}
		if err == nil {
			if answer.Verdict == txn.Stale {
				e.end()
			}
			return answer, answer.Verdict == txn.Yes
		}
		if !timeutil.Sleep(e.ctx, pause) {
			return answer, false
		}
		call = e.exchange.Start(request)
	}
}
