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

// In a cluster, every read must pass a read barrier, in which a ReadIndex round or a lease confirms
// that the replica is recent enough for the requested consistency level.
//
// A barrier guarantees that the replica has applied every write that was acknowledged before the
// barrier was requested. This is sufficient for any read that had already arrived at that point, no
// matter how much later the read accesses its keys. All the reads in one input, that is, the
// requests received together from a connection (see request.ClientState.Input), can therefore share
// one barrier per partition. If the barrier fails, they all fail. Each read still makes its own
// checks for transaction locks, moved slots and a replaced replica.
//
// Normally, a read that has to wait for its barrier is deferred (pending.go).
//
// SHORTCUT: A RESP command is instead left in its connection's input buffer, together with the
// commands that follow it (see AwaitBarriers). Once the barrier has completed, they all run as they
// would on a standalone node. The result is the same, but the requests do not have to be copied. A
// native connection cannot be paused in this way, because many clients share it.

// readBarrier is a read barrier that a connection has requested for one partition. It implements
// partition.ReadWaiter.
type readBarrier struct {
	barrierState
	// done is set once the barrier has succeeded or failed. From then on, the connection's
	// goroutine owns err and waiters and may access them without holding mu.
	done    atomic.Bool
	mu      sync.Mutex
	err     error          // nil unless the barrier failed; guarded by mu
	waiters []*barrierWait // guarded by mu
}

// barrierState holds the fields of a readBarrier that are accessed only by the connection's
// goroutine.
type barrierState struct {
	barrierKey
	reader  *ReplicaReader
	now     int64 // time of the first read that used the barrier
	grant   partition.ReadGrant
	renewed partition.ReadGrant // see renew
	// holders is the number of pendingReads that refer to the barrier. The barrier can be reused
	// when it drops to zero.
	holders int
	used    bool // whether a read has completed with this barrier
}

// barrierKey identifies a barrier. Reads with equal barrierKeys may share one.
type barrierKey struct {
	partition *partition.Partition
	input     uint64
	level     wire.Consistency
	arg       uint64
}

// ReadGroup implements partition.GroupedWaiter.
func (b *readBarrier) ReadGroup() *partition.ReadGroup { return &b.reader.requested }

// Done implements partition.ReadWaiter. It is called when the barrier has succeeded and the
// partition may be read.
func (b *readBarrier) Done() { b.Failed(nil) }

// Failed implements partition.ReadWaiter. It records the barrier's result and notifies the waiters.
// A non-nil err means that the partition must not be read.
func (b *readBarrier) Failed(err error) {
	b.mu.Lock()
	b.err = err
	waiters := b.waiters
	b.done.Store(true)
	b.mu.Unlock()
	for _, w := range waiters {
		w.countDown()
	}
}

// barrierWait completes a deferred reply once every barrier in a set has succeeded or failed.
type barrierWait struct {
	reply *request.Reply
	// remaining is the number of barriers that are still outstanding, plus one while await is
	// running.
	remaining atomic.Int32
}

// await arranges for the deferred reply to be completed when all the barriers have a result. It
// does not block, and it ignores nil elements.
func (w *barrierWait) await(barriers []*readBarrier, reply *request.Reply) {
	w.reply = reply
	// The extra count prevents the reply from completing before all the barriers have been
	// registered.
	w.remaining.Store(1)
	for _, b := range barriers {
		if b == nil || b.done.Load() {
			continue
		}
		b.mu.Lock()
		if !b.done.Load() {
			w.remaining.Add(1)
			b.waiters = append(b.waiters, w)
		}
		b.mu.Unlock()
	}
	w.countDown()
}

// countDown records that one barrier has a result, and completes the reply after the last one.
func (w *barrierWait) countDown() {
	if w.remaining.Add(-1) == 0 {
		w.reply.Done()
	}
}

// mustWait reports whether a read has to wait before it accesses its keys: the barrier is outstanding,
// a long-running log entry has locked the partition, or a commit in flight may extend a key that has
// just expired. Deferring the read lets the connection's goroutine serve other clients meanwhile.
func (b *readBarrier) mustWait() bool {
	if !b.done.Load() {
		return true
	}
	return b.err == nil && (b.partition.Stalled() || (b.partition.DelaysReads() && b.level != wire.Local))
}

// Loop tells BeginRead on which event loop to count the read.
func (b *readBarrier) Loop() int { return b.reader.state.Loop }

// renew prepares for a read after the barrier has completed, and returns the barrier's error, if
// any. The data is recent enough at this point, but the node may have lost its leadership while
// waiting, and a snapshot may now be replacing the replica's data. To let endRead detect that,
// renew begins a new read at the Local level.
func (b *readBarrier) renew() error {
	if b.err == nil && b.grant.Wait && !b.used {
		b.renewed, b.err = b.reader.service.Leadership.BeginRead(b.partition, wire.Local, 0, nil)
	}
	return b.err
}

// readTime returns the time, in Unix milliseconds, that a read using this barrier compares with
// expiry times. It returns the leader's time if the read is served by a follower, and the given
// local time otherwise.
func (b *readBarrier) readTime(now int64) int64 {
	if b.grant.AtFollower {
		return b.partition.LeaderTime()
	}
	return now
}

// endRead validates a read after it has accessed its keys. It returns an error if the values must
// not be sent to the client because a snapshot replaced the data or a split moved keys in the
// meantime. slots is the slot table that was used to choose the partition.
func (b *readBarrier) endRead(slots *ring.Table) error {
	data := b.reader.service
	if b.err != nil {
		return nil // nothing was read
	}
	if current := data.Slots.Load(); current != slots && !ring.Keeps(slots, current, b.partition.Number) {
		return dataset.ErrReadBarrierExpired
	}
	grant := b.grant
	// After a wait, validate the grant that renew obtained just before the keys were read.
	if grant.Wait {
		grant = b.renewed
	}
	// BeginRead counted only the first read, so later reads are counted here.
	isFirst := !b.used
	if !isFirst {
		b.partition.CountRead(b.Loop(), b.level, b.grant)
	}
	b.used = true
	var err error
	if grant.Recheck {
		err = data.Leadership.EndRead(b.partition, grant)
	}
	if err == nil {
		if isFirst && b.grant.AtFollower {
			b.partition.CountFollowerRead()
		}
		return nil
	}
	if _, moved := errors.AsType[*partition.NotLeaderError](err); moved {
		return err
	}
	return dataset.ErrReadBarrierExpired
}
