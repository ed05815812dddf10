package raftgroup

import (
	"context"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Environment holds the external dependencies of a Loop. Only Log and Transport are required.
// Except for the LogReader methods, the dependencies are called while the loop's state is locked, so
// they must never wait for the loop.
type Environment struct {
	Log       Log
	Transport Transport
	// FramePrefix is prepended to every frame, for transports that also carry other kinds of
	// frames. The receiver must strip it.
	FramePrefix []byte

	Supervisor Supervisor
	Disk       DiskMonitor
	// Snapshots may be nil only if every replica keeps its whole log in memory, as a Member does.
	Snapshots Snapshots
	// AdmitEntries returns how many of the entries in an append the follower has enough memory to
	// accept. The leader resends the rest later. commit is the leader's commit index, which may be
	// stale if the message was delayed. AdmitEntries is not called for the meta group.
	AdmitEntries func(group uint32, entries []*raftpb.Entry, commit uint64, delayed bool) int
}

// Log is the write-ahead log shared by all groups on a node. Outside of tests it is a *wal.Log,
// which must be opened with ReserveBytes set to the result of LogReserve and OnDurable set to
// Loop.Durable.
type Log interface {
	LogReader
	AppendReserved(recs ...*wal.Record) (pos uint64, err error)
	AppendedPos() uint64
	DurablePos() uint64
	Kick()
	Flush(pos uint64) error
	Sync(ctx context.Context) error
	FreeBytes() (free, reserve int64, limited bool)
	Prepare(size, largest int64) error
}

// Transport sends frames to other nodes, which pass them to Inbox.Receive. It may drop, duplicate
// and reorder frames. Its methods must not block, and they return false if the frame was dropped.
// *transport.Transport implements this interface.
type Transport interface {
	// SendBatch sends the parts as one frame. It does not retain them.
	SendBatch(to ring.NodeID, parts ...[]byte) bool
	// SendUrgent is like SendBatch, but for a small frame that should not queue behind other
	// frames, such as a heartbeat.
	SendUrgent(to ring.NodeID, parts ...[]byte) bool
	// SendLarge is like SendBatch, but for a frame that contains a large entry. data is immutable,
	// so it does not have to be copied.
	SendLarge(to ring.NodeID, head []byte, data ...[]byte) bool
}

// Supervisor manages the set of replicas on a node. Its methods may use Loop.Host.
type Supervisor interface {
	// UnknownGroup is called when a message arrives for a group that has no replica on this node.
	// If UnknownGroup adds the replica, the message is delivered to it.
	UnknownGroup(m *Message)
	// RoutingError returns the error for a request that this node cannot serve, because it is not
	// the group's leader or has no replica of the group.
	RoutingError(group uint32) error
	// Changed is called when a group's role, leader or configuration has changed.
	Changed(group uint32)
	// Maintain is called on every loop iteration to perform periodic work, such as membership
	// changes and leadership transfers.
	Maintain()
}

// DiskMonitor is notified of problems with the disk that holds the log. See full_disk.go.
type DiskMonitor interface {
	// NoSpace is called for each proposal while the disk is full. doesNotFit is true if this
	// particular proposal is too large for the remaining log space. Returning an error rejects the
	// proposal. The error should be wal.ErrBusy if another node could accept the proposal.
	NoSpace(group uint32, doesNotFit bool) error
	// Full is called when the disk becomes full and when it stops being full. acceptsDeletions is
	// true if it is full but has space for proposals with Deletes set, and Full is also called when
	// that changes. freeBytes is the space that remains for the log.
	Full(full, acceptsDeletions bool, freeBytes int64)
	// Stalled is called when the disk has been unresponsive for StallTimeout, and again when it
	// recovers.
	Stalled(stalled bool)
}

// Snapshots transfers a group's state to a replica that is too far behind to catch up from the log.
// Its methods only start the work. They report completion later, through Inbox.Do.
type Snapshots interface {
	SendSnapshot(SendSnapshot)
	Install(Install)
}

// unsupervised is the default Supervisor and DiskMonitor. It ignores all notifications and rejects
// proposals while the disk is full.
type unsupervised struct{}

func (unsupervised) UnknownGroup(*Message)      {}
func (unsupervised) RoutingError(uint32) error  { return ErrNotLeader }
func (unsupervised) Changed(uint32)             {}
func (unsupervised) Maintain()                  {}
func (unsupervised) NoSpace(uint32, bool) error { return wal.ErrNoSpace }
func (unsupervised) Full(bool, bool, int64)     {}
func (unsupervised) Stalled(bool)               {}
