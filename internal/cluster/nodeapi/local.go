package nodeapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// CutOffAfter is the time without a working leader after which a node or router counts as cut off. It is enough
// for several elections.
const CutOffAfter = 5 * time.Second

// Local is the node of this process. Without a node, all fields are nil. The methods work in both cases.
type Local struct {
	State      State
	Log        Log
	Partitions Partitions
	Memory     Memory
	Admin      Admin
	Snapshots  Snapshots
	Backups    Backups
	Scripts    Scripts
}

// Exists reports whether the process has a node.
func (l *Local) Exists() bool { return l.State != nil }

// Ready is false while a node loads its data.
func (l *Local) Ready() bool { return l.State == nil || l.State.Ready() }

// Clustered reports whether there is a node, and it runs Raft groups because it has a peer address.
func (l *Local) Clustered() bool { return l.State != nil && l.State.Clustered() }

// Topology is State.Topology. It is empty without a node.
func (l *Local) Topology() (t *wire.Topology, version uint64) {
	if l.State == nil {
		return &wire.Topology{}, 0
	}
	return l.State.Topology()
}

// Safe is Log.Safe. Without a node, no reply has to wait.
func (l *Local) Safe(pos uint64) bool { return l.Log == nil || l.Log.Safe(pos) }

// Persistent reports whether there is a node, and it writes its data to a disk.
func (l *Local) Persistent() bool { return l.Log != nil && l.Log.Persistent() }

// DurabilityName is Log.DurabilityName. It is "" without a node.
func (l *Local) DurabilityName() string {
	if l.Log == nil {
		return ""
	}
	return l.Log.DurabilityName()
}

// Stats is Admin.Stats. All numbers are 0 without a node.
func (l *Local) Stats() stats.Facts {
	if l.Admin == nil {
		return stats.Facts{}
	}
	return l.Admin.Stats()
}

// State is the identity of a node and its view of the cluster.
type State interface {
	Identity() (nodeID, clusterID string)
	// Now returns the node's time in unix ms.
	Now() int64
	Ready() bool
	Clustered() bool
	// Isolated reports whether the node has found no leader since its start, and so has no newer data.
	Isolated() bool
	// IsStandby reports whether the cluster refuses the writes of clients.
	IsStandby() bool
	// Topology returns the nodes and leaders. version changes with them. The caller must not change t.
	Topology() (t *wire.Topology, version uint64)
	// OnTopology registers f, which is called when the topology may have changed. f must not block.
	OnTopology(f func())
	// Slots returns the assignment of slots to partitions, which changes with each split.
	Slots() *atomic.Pointer[ring.Table]
	// KeyspaceEvents returns the cluster's setting keyspace-events; "": none. OnTopology reports changes.
	KeyspaceEvents() string
	// Observation reports changes of keys.
	Observation() *store.Observation
	// SetAnnouncer must be called before the log is replayed.
	SetAnnouncer(a Announcer)
	// VersionOffset returns the number that is added to a log index to get the version that clients see.
	VersionOffset() wire.VersionOffset
}

// Announcer gets the pub/sub messages of the log entries that a node applies. Its methods must not block.
type Announcer interface {
	// Applied gets the encoded wire.Announcement of an entry, and must not keep it. An error means that it is invalid.
	Applied(partition int, index uint64, announcement []byte) error
	// Split reports that later writes to some keys of parent will be in the log of child.
	Split(parent, child int)
}

// Log is the log that replies wait for. A position is safe when replies that depend on it may be sent.
type Log interface {
	Persistent() bool
	// DurabilityName returns always, everysec, never or in-memory.
	DurabilityName() string
	Safe(pos uint64) bool
	// FlushLog starts to write the log up to pos, without waiting for the disk. After an error, pos never
	// becomes safe.
	FlushLog(pos uint64) error
	// NotifyDurable calls f, on any goroutine, when the log is on the disk up to pos.
	NotifyDurable(pos uint64, f func())
	// SyncHere syncs the log on the calling goroutine. It returns false if another goroutine is doing so.
	SyncHere() bool
	// SyncTime returns the usual duration of a sync.
	SyncTime() time.Duration
}

// Partitions are the partitions of a node. Their numbers must be below MaxPartitions.
type Partitions interface {
	// MaxPartitions includes those that splits will make.
	MaxPartitions() int
	Leads(partition int) bool
	HasReplica(partition int) bool
	// AppliedIndex returns the index of the last entry that this node has applied. It does not block.
	AppliedIndex(partition int) uint64
	// LogPosition returns the log position of the write that has given a key this version.
	LogPosition(partition int, version uint64) uint64
	// Latest returns the log position that a count or a listing of all keys depends on.
	Latest() uint64
}

// Memory controls the memory of a node.
type Memory interface {
	// ChargeTo lets the node count the replies that it keeps for retries against b.
	ChargeTo(b *budget.Budget)
	// FreeReplies lets the node drop old replies. It reports whether that frees memory within seconds.
	FreeReplies() bool
	// Compact returns the free memory of all tables to the operating system. It may take seconds.
	Compact()
	// SetMemoryLimit changes the setting memory-limit, in bytes.
	SetMemoryLimit(bytes int64)
	// SetEviction changes the policy; see the setting eviction.
	SetEviction(policy string)
}

// Scripts keeps the scripts of SCRIPT LOAD for the whole cluster. A standalone node stores none.
// Digests are in lower case.
type Scripts interface {
	// Store adds a script, unless it is too large, and Flush drops all. Each node then has the change, or gets
	// it when it catches up.
	Store(ctx context.Context, digest string, source []byte) (stored bool, err error)
	Flush(ctx context.Context) error
	// Source returns a stored script, and Flushes counts the calls of Flush in the cluster. Both are fast, but
	// may miss a change unless Sync is called first.
	Source(digest string) (source []byte, stored bool)
	Flushes() uint64
	Sync(ctx context.Context) error
}

// Admin is for commands of administrators.
type Admin interface {
	// Stats is fast enough to be called every second.
	Stats() stats.Facts
	// SeesAsDown reports whether a member is removed or silent, while this node hears from a majority. It does
	// not block, and changes seconds before the topology does.
	SeesAsDown(nodeID string) bool
	// Execute executes an encoded wire.AdminRequest. Errors: ErrNotClustered and others.
	Execute(ctx context.Context, request []byte) (reply []byte, err error)
	// NoteFlush records the user and the client address of a flush or a swap. It does not block.
	NoteFlush(command, user, client string)
}

// Snapshots writes snapshots. An in-memory node returns ErrNotPersistent.
type Snapshots interface {
	// Write returns when a snapshot is complete.
	Write(ctx context.Context) error
	// Checkpoint is Write, except that it keeps the log that absent members need, as an automatic snapshot does.
	Checkpoint(ctx context.Context) error
	// Start begins a snapshot. wait returns its result, or the error of ctx.
	Start() (wait func(ctx context.Context) error, err error)
	// Erase begins a snapshot that removes deleted values from the files. Status reports its result.
	Erase() error
	// Cancel ends the running snapshot, and those that wait. It reports whether there were any.
	Cancel() bool
	Status() stats.Snapshot
	// Unsaved returns the number of log entries since the last snapshot. It locks each partition.
	Unsaved() uint64
}

// Backups makes snapshots of partitions that a client can download. Errors: ErrBackupBusy, ErrBackupGone and
// others.
type Backups interface {
	// BeginAll takes snapshots of all partitions at one moment. It returns the token that names them, and the
	// number of partitions. If replaced is the token of an earlier backup, it closes that backup first.
	BeginAll(ctx context.Context, replaced uint64) (token uint64, partitions int, err error)
	// Read reads n bytes of a snapshot into buf, from the offset off.
	Read(ctx context.Context, token uint64, partition int, off int64, buf []byte) (info BackupInfo, n int, err error)
	// Keep keeps a snapshot open for another minute.
	Keep(ctx context.Context, token uint64, partition int) error
	// End closes a snapshot.
	End(token uint64, partition int)
}

// BackupInfo describes an open snapshot.
type BackupInfo struct {
	Token     uint64 // identifies the snapshot; never 0
	Partition int
	Size      int64  // of the file, in bytes
	Index     uint64 // the last log entry that the file includes
	Timeline  uint32 // of that index
	Entries   uint64
}
