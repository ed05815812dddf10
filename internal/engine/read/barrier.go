package read

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// In a cluster, a read must pass a read barrier: a ReadIndex round or a lease confirms that the replica is as new
// as the consistency level requires.
//
// A barrier proves that the replica has all writes that were acknowledged before the barrier was requested. That
// is enough for every read that had arrived by then, however late it looks at its keys. So the reads of one input
// (request.ClientState.Input) share one barrier for each partition. If it fails, they all fail. Each read still
// checks the locks of transactions, the slots and the replica by itself.
//
// On the plain path, a read that must wait for its barrier is deferred (pending.go). SHORTCUT: a RESP
// command instead stays in the input of its connection, with the commands behind it (AwaitBarriers).
// Afterwards they all run as on a single node, with the same result and without a copy of the request. A native
// connection cannot stop like that, because many clients share it.

// readBarrier is a barrier that a connection has requested for one partition. It implements partition.ReadWaiter.
type readBarrier struct {
	barrierState
	// When arrived is set, err and waiters belong to the connection's goroutine.
	arrived atomic.Bool
	mu      sync.Mutex
	err     error          // why the barrier has failed; guarded by mu
	waiters []*barrierWait // guarded by mu
}

// barrierState is the part of a readBarrier that only the connection's goroutine uses.
type barrierState struct {
	barrierKey
	reader  *ReplicaReader
	now     int64 // the time of the first read
	grant   partition.ReadGrant
	renewed partition.ReadGrant // see renew
	holders int                 // counts the pendingReads that use it; at 0, its memory can be reused
	used    bool                // a read has ended with it
}

// barrierKey is equal for the reads that may share a barrier.
type barrierKey struct {
	partition *partition.Partition
	input     uint64
	level     wire.Consistency
	arg       uint64
}

// Done is called when the partition may be read.
func (p *readBarrier) Done() { p.Failed(nil) }

// Failed is called when the partition may not be read.
func (p *readBarrier) Failed(err error) {
	p.mu.Lock()
	p.err = err
	waiters := p.waiters
	p.arrived.Store(true)
	p.mu.Unlock()
	for _, w := range waiters {
		w.arrived()
	}
}

// barrierWait completes a deferred reply when the results of several barriers have arrived.
type barrierWait struct {
	later   *request.Reply
	missing atomic.Int32 // the barriers without a result, plus one until await ends
}

// await begins to wait. Elements of barriers may be nil.
func (w *barrierWait) await(barriers []*readBarrier, later *request.Reply) {
	w.later = later
	w.missing.Store(1)
	for _, p := range barriers {
		if p == nil || p.arrived.Load() {
			continue
		}
		p.mu.Lock()
		if !p.arrived.Load() {
			w.missing.Add(1)
			p.waiters = append(p.waiters, w)
		}
		p.mu.Unlock()
	}
	w.arrived()
}

func (w *barrierWait) arrived() {
	if w.missing.Add(-1) == 0 {
		w.later.Done()
	}
}

// mustWait reports whether a read cannot look at its keys now. That is also so while a long entry has locked the
// partition. The connection's goroutine then serves other clients instead of blocking on the stripe.
func (p *readBarrier) mustWait() bool {
	return !p.arrived.Load() || (p.err == nil && p.partition.Stalled())
}

// renew prepares a read whose barrier has arrived. The data is at least as new as the barrier requires. But the
// node may have lost its leadership during the wait, and a snapshot may be replacing the replica's data. So renew
// begins a local read, whose end will notice that.
func (p *readBarrier) renew() error {
	if p.err == nil && p.grant.Wait && !p.used {
		p.renewed, p.err = p.reader.service.Leadership.BeginRead(p.partition, wire.Local, 0, nil)
	}
	return p.err
}

// readTime returns the time by which a read behind the barrier judges expiry, in unix ms. That is now, the time of
// this node, unless a follower answers for its leader.
func (p *readBarrier) readTime(now int64) int64 {
	if p.grant.AtFollower {
		return p.partition.LeaderTime()
	}
	return now
}

// endRead returns an error if the values that were read behind a barrier must not be sent: a snapshot has
// replaced the data, or a split has moved keys. slots is the table by which the partition was chosen.
func (p *readBarrier) endRead(slots *ring.Table) error {
	data := p.reader.service
	if p.err != nil {
		return nil // nothing was read
	}
	if now := data.Slots.Load(); now != slots && !ring.Keeps(slots, now, p.partition.Number) {
		return dataset.ErrReadBarrierExpired
	}
	grant := p.grant
	if grant.Wait {
		grant = p.renewed
	}
	if p.used { // BeginRead has counted only the first read
		p.partition.CountRead(p.level, p.grant)
	}
	p.used = true
	if !grant.Recheck {
		return nil
	}
	err := data.Leadership.EndRead(p.partition, grant)
	if err == nil {
		return nil
	}
	if _, moved := errors.AsType[*partition.NotLeaderError](err); moved {
		return err
	}
	return dataset.ErrReadBarrierExpired
}
