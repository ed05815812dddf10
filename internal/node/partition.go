package node

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/recorder"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Partition is this node's replica of a partition. It consists of the Raft group that orders the writes and
// the table with the entries. Reads use Table directly and lock only one stripe.
type Partition struct {
	Number int
	Table  *store.Table
	Splits fork.Parent

	tables *tableMaker
	opened sync.Once // see open

	mu        sync.Mutex
	group     *statemachine.Group // guarded by mu
	rec       wal.Record          // guarded by mu; reused, so that an append allocates no memory
	sweepable sweepable           // guarded by mu
	// replacing is set while a received snapshot is loaded into Table. The table is incomplete then.
	// Guarded by mu.
	replacing bool

	// proposing orders the writes of a Raft group. They do not take mu, which is held while an entry is
	// applied: that can take seconds. See lockWrites.
	proposing sync.Mutex
	hold      *Hold // guarded by lockWrites; nil: the partition is not reserved
	commands  *command.Table
	admission *memory.Admission // guarded by lockWrites
	writes    atomic.Uint64     // requests that were proposed to this partition alone

	// mode determines how writes are ordered. It changes only with mu held, and only by setMode.
	mode atomic.Int32
	// reading is the leadership state that reads check. Only the worker writes it, and its times
	// are those of the worker's clock.
	reading readState
	batch   pendingBatch

	clients   *memory.ClientAccount     // updated under mu
	atBarrier func(txn.ID, *BackupView) // called by the leader with mu held
	standby   *standby.State
	solo      *soloWriter
	sweepList *sweepList

	// Used by the sweeper: the round from which it no longer lists the partition, and the time of its last
	// entry without effect.
	sweptUntil   int
	clockEntryAt time.Time

	positions positions // log positions that replies wait for

	recorder *recorder.Recorder             // set by Load; nil: the node keeps no history
	history  atomic.Pointer[recorder.Track] // see track
	joined   []changelog.Member             // guarded by mu; the parts of the next entry's write: see join
	members  []changelog.Member             // guarded by mu; the memory for joined

	forkedAt     uint64 // guarded by mu; the index of the split that has made the replica in this process
	receivedUpTo uint64 // the highest index of a snapshot from a leader; used by the worker
	// lastLeaderAt is when the replica last had a leader or offered a snapshot; used by the worker.
	// offers counts the offered snapshots in flight. See split_offer.go.
	lastLeaderAt    time.Time
	offers          atomic.Int32
	restoredFrom    *Partition   // the parent, if recovery has made the replica from its log; used by Load
	forks           []*fork.Fork // splits that recovery has replayed; used by Load
	splitProposedAt time.Time    // used by the worker
	reads           readCounters
}

// Values of mode.
const (
	modeSolo       = iota // single node without Raft: see statemachine.Group
	modeConverting        // changing to Raft; writes wait
	modeRaft              // Raft group with other replicas
	modeAbsent            // this node has no replica
	modeForming           // a replica is being made from another partition: see splitter
)

// setMode changes the mode. A replica may have arrived or left, so the sweeper must know.
func (p *Partition) setMode(mode int32) {
	p.mode.Store(mode)
	p.sweepList.outdated.Store(true)
}

// isSolo reports whether p has not become a Raft group yet.
func (p *Partition) isSolo() bool { return p.mode.Load() <= modeConverting }

// lockWrites takes the lock that orders the partition's writes, and returns it: mu without Raft, and
// proposing otherwise. A partition never returns to a mode without Raft.
func (p *Partition) lockWrites() *sync.Mutex {
	if p.isSolo() {
		p.mu.Lock()
		if p.isSolo() {
			return &p.mu
		}
		p.mu.Unlock()
	}
	p.proposing.Lock()
	return &p.proposing
}

// Stalled reports whether the partition is applying a long entry. A read of Table may then block until
// the entry is applied.
func (p *Partition) Stalled() bool { return p.reading.Stalled() }

// State returns the position of the last entry that was applied to p.
func (p *Partition) State() statemachine.State {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.group.State()
}

// Waiter gets the result of a write that is not complete when Submit returns.
type Waiter interface {
	command.Sink
	// Later reports whether the waiter can get its result after Submit has returned. If it cannot, but the
	// write must wait, Submit refuses it with wal.ErrBusy. This happens if the node has become Deferred
	// since the caller checked.
	Later() bool
	// Done is called once after the entry was applied, on a goroutine of the node. It can also be called
	// during Submit, if this partition has no other replicas but others do. Locks of the node may be held.
	// So Result, Done and Failed must not block and must not call the node.
	Done()
	// Failed is called instead of Result and Done if an accepted write has failed. ErrUnknownOutcome means
	// that the write may still take effect. All other errors, such as *NotLeaderError, ErrNoLeader and
	// those of Submit, mean that it was not executed and will not be.
	Failed(err error)
}
