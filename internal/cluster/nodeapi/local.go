package nodeapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// IsolatedAfter is how long a node or router must be without a working leader before it is
// considered isolated. It allows enough time for several elections.
const IsolatedAfter = 5 * time.Second

// Local gives the client-facing protocol servers access to the node running in this process, with
// one interface for each aspect of the node. In a process without a node, such as a router, all
// fields are nil. Local's own methods are safe to call in either case.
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

// Ready reports whether the node has finished loading its data. It returns true if there is no
// node.
func (l *Local) Ready() bool { return l.State == nil || l.State.Ready() }

// Clustered reports whether there is a node and it runs Raft groups, which it does if it has a peer
// address.
func (l *Local) Clustered() bool { return l.State != nil && l.State.Clustered() }

// Topology calls State.Topology. It returns an empty topology if there is no node.
func (l *Local) Topology() (t *wire.Topology, version uint64) {
	if l.State == nil {
		return &wire.Topology{}, 0
	}
	return l.State.Topology()
}

// Safe calls Log.Safe. It returns true if there is no node, because replies then have no log to
// wait for.
func (l *Local) Safe(pos uint64) bool { return l.Log == nil || l.Log.Safe(pos) }

// Persistent reports whether there is a node and it writes its data to disk.
func (l *Local) Persistent() bool { return l.Log != nil && l.Log.Persistent() }

// DurabilityName calls Log.DurabilityName. It returns "" if there is no node.
func (l *Local) DurabilityName() string {
	if l.Log == nil {
		return ""
	}
	return l.Log.DurabilityName()
}

// Stats calls Admin.Stats. It returns zero values if there is no node.
func (l *Local) Stats() stats.Facts {
	if l.Admin == nil {
		return stats.Facts{}
	}
	return l.Admin.Stats()
}

// State exposes a node's identity and its view of the cluster.
type State interface {
	Identity() (nodeID, clusterID string)
	// Now returns the node's current time in Unix milliseconds.
	Now() int64
	Ready() bool
	// HasRestarted reports whether an earlier process has used the node's data directory.
	HasRestarted() bool
	Clustered() bool
	// Isolated reports whether the node has not found a leader since startup, and has therefore not
	// received any newer data.
	Isolated() bool
	// IsStandby reports whether the cluster is a standby, which rejects client writes.
	IsStandby() bool
	// Topology returns the cluster's nodes and partition leaders, and a version that changes
	// whenever they do. The caller must not modify t.
	Topology() (t *wire.Topology, version uint64)
	// OnTopology registers f to be called whenever the topology may have changed. f must not block.
	OnTopology(f func())
	// Slots returns the mapping from slots to partitions, which is replaced after each split.
	Slots() *atomic.Pointer[ring.Table]
	// KeyspaceEvents returns the cluster setting keyspace-events, which selects the key changes
	// that are published to clients, or "" if it is not set. Changing the setting triggers the
	// OnTopology callbacks.
	KeyspaceEvents() string
	// Observation returns the hook through which the node reports changes to keys.
	Observation() *store.Observation
	// SetAnnouncer registers the receiver of the node's pub/sub messages. It must be called before
	// the log is replayed.
	SetAnnouncer(a Announcer)
	// VersionOffset returns the number that is added to a log index to get the version that clients see.
	VersionOffset() wire.VersionOffset
	// DatabaseLimit returns the number of databases that clients may use.
	DatabaseLimit() *database.Limit
	// RequestDatabases applies a new value of the databases setting. It fails if the value is lower
	// than the number in effect, or if the cluster version is too old. In a cluster, the value takes
	// effect once the cluster has stored it.
	RequestDatabases(count int) error
}

// An Announcer receives the pub/sub messages carried by the log entries that a node applies. Its
// methods must not block.
type Announcer interface {
	// Applied is called with an entry's encoded wire.Announcement, which it must not retain. It
	// returns an error if the announcement is invalid. inherited is set if the entry's commit may have
	// begun before this node started, so that its messages may already have been delivered. age is the
	// time since that commit began, according to the log's timestamps.
	Applied(partition int, index, term uint64, announcement []byte, inherited bool, age time.Duration) error
	// Split is called when a partition is split. Later writes to some of the parent's keys will
	// appear in the child's log.
	Split(parent, child int)
	// Skipped is called when a snapshot takes the place of entries that this node has not applied.
	Skipped(partition int)
}

// Log is the node's write-ahead log, as seen by replies that have to wait for it. A log position is
// safe once replies that depend on it may be sent to clients.
type Log interface {
	Persistent() bool
	// DurabilityName returns "always", "everysec", "never" or "in-memory".
	DurabilityName() string
	Safe(pos uint64) bool
	// FlushLog starts writing the log up to pos, without waiting for the disk. If it returns an
	// error, pos will never become safe.
	FlushLog(pos uint64) error
	// NotifyDurable arranges for f to be called, on an arbitrary goroutine, once the log is on disk
	// up to pos.
	NotifyDurable(pos uint64, f func())
	// SyncHere syncs the log on the calling goroutine. It returns false if another goroutine is
	// already syncing it.
	SyncHere() bool
	// SyncTime returns how long a sync typically takes.
	SyncTime() time.Duration
}

// Partitions provides information about a node's partitions. Partition numbers passed to its
// methods must be less than MaxPartitions.
type Partitions interface {
	// MaxPartitions returns the maximum number of partitions, including those that future splits
	// may create.
	MaxPartitions() int
	// Leads reports whether this node is the partition's Raft leader.
	Leads(partition int) bool
	HasReplica(partition int) bool
	// IsFollower reports whether this node has a readable replica of the partition, and knows that
	// another node leads it or is about to.
	IsFollower(partition int) bool
	// LastApplied identifies the last entry that this node has applied. It does not block.
	LastApplied(partition int) (index, term uint64)
	// LogPosition returns the log position of the write that gave a key this version.
	LogPosition(partition int, version uint64) uint64
	// Latest returns the log position that a reply must wait for if it counts or lists all keys.
	Latest() uint64
	// StartReads starts one read round for the reads that batched connections have queued.
	StartReads()
}

// Memory controls a node's memory usage.
type Memory interface {
	// ChargeTo makes the node charge the budget b for the replies that it retains in case a client
	// retries a request.
	ChargeTo(b *budget.Budget)
	// StoredReplyBytes returns the memory that the retained replies use.
	StoredReplyBytes() int64
	// FreeReplies allows the node to discard old retained replies. It reports whether this will
	// free memory within a few seconds.
	FreeReplies() bool
	// Acknowledge reports that a client has received the replies to its session's writes up to the
	// given sequence number. The partitions that the node leads soon discard the large ones.
	Acknowledge(session [16]byte, sequence uint64)
	// Compact returns unused memory in all tables to the operating system. It may take several
	// seconds.
	Compact()
	// SetMemoryLimit changes the memory-limit setting.
	SetMemoryLimit(bytes int64)
	// SetEviction changes the eviction policy. See the eviction setting for the possible values.
	SetEviction(policy string)
}

// Scripts stores the scripts loaded with SCRIPT LOAD for the whole cluster. A standalone node does
// not store scripts here. All digests are lowercase.
type Scripts interface {
	// Store adds a script unless it is too large, and Flush removes all scripts. When they return,
	// every node either has the change or will receive it as it catches up.
	Store(ctx context.Context, digest string, source []byte) (stored bool, err error)
	Flush(ctx context.Context) error
	// StoreLate is like Store, but atomically discards the script if Flushes no longer returns
	// flushes.
	StoreLate(ctx context.Context, digest string, source []byte, flushes uint64) (storable bool, err error)
	// Source returns a stored script, and Flushes returns how many times Flush has been called in
	// the cluster. Both are fast, but may miss recent changes unless Sync is called first.
	Source(digest string) (source []byte, stored bool)
	Flushes() uint64
	Sync(ctx context.Context) error
}

// Admin supports the administrative commands.
type Admin interface {
	// Stats returns the node's statistics. It is cheap enough to be called every second.
	Stats() stats.Facts
	// SeesAsDown reports whether a member has been removed or has gone silent while this node can
	// still reach a majority. It does not block, and it reflects a failure several seconds before
	// the topology does.
	SeesAsDown(nodeID string) bool
	// Execute runs an encoded wire.AdminRequest. Its errors include ErrNotClustered.
	Execute(ctx context.Context, request []byte) (reply []byte, err error)
	// RecordFlush records which user and client address issued a flush or swap command. It does not
	// block.
	RecordFlush(command, user, client string)
}

// Snapshots writes snapshots of the node's data. On an in-memory node, its methods return
// ErrNotPersistent.
type Snapshots interface {
	// Write writes a snapshot and returns when it is complete.
	Write(ctx context.Context) error
	// Checkpoint is like Write, but retains the log entries that absent members still need, as an
	// automatic snapshot does.
	Checkpoint(ctx context.Context) error
	// Start begins a snapshot in the background. The wait function returns its result, or ctx.Err()
	// if ctx is done first.
	Start() (wait func(ctx context.Context) error, err error)
	// Erase begins a snapshot that purges deleted values from the files on disk. Its result is
	// reported by Status.
	Erase() error
	// Cancel cancels the running snapshot and any queued ones. It reports whether there were any.
	Cancel() bool
	Status() stats.Snapshot
	// Unsaved returns the number of log entries since the last snapshot. It locks each partition.
	Unsaved() uint64
}

// Backups creates partition snapshots for clients to download. Its errors include ErrBackupBusy and
// ErrBackupGone.
type Backups interface {
	// BeginAll takes a snapshot of every partition at a single point in time. It returns a token
	// that identifies the snapshots, and the number of partitions. If replaced is the token of an
	// earlier backup, that backup is closed first.
	BeginAll(ctx context.Context, replaced uint64) (token uint64, partitions int, err error)
	// Read reads from a partition's snapshot into buf, starting at offset off, and returns the
	// number of bytes read.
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
	Size      int64  // file size in bytes
	Index     uint64 // index of the last log entry included in the file
	Timeline  uint32 // the branch of the history that Index belongs to
	Entries   uint64
}
