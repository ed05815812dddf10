package raftgroup

import (
	"context"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Environment is everything outside a Loop. The loop calls all of it on its own goroutine, except for LogReader,
// so no method may wait for the loop. Only Log and Transport are required.
type Environment struct {
	Log       Log
	Transport Transport
	// FramePrefix is sent before the messages of each frame, for a transport that also carries other
	// kinds of frames. The receiver must remove it.
	FramePrefix []byte

	Supervisor Supervisor
	Disk       DiskMonitor
	// Snapshots may be nil only if every replica keeps its whole log in memory, as a Member does.
	Snapshots Snapshots
	// AdmitEntries returns how many of a leader's entries a follower has memory for. commit is the leader's
	// commit index, which may be outdated if the message was delayed. The leader sends the other entries again.
	// It is not called for the meta group.
	AdmitEntries func(group uint32, entries []*raftpb.Entry, commit uint64, delayed bool) int
}

// Log is the write-ahead log that all groups of a node share. It is a *wal.Log, except in tests. Open it with
// LogReserve as its ReserveBytes, and with Loop.Durable as its OnDurable.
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

// Transport sends frames to other nodes, which pass them to Inbox.Receive. It may lose, repeat and reorder
// frames. Its methods must not block, and return false if they have dropped the frame.
// *transport.Transport implements it.
type Transport interface {
	// SendParts sends a copy of the parts as one frame.
	SendParts(to ring.NodeID, parts ...[]byte) bool
	// SendUrgent is SendParts for a small frame that should not wait behind others, such as a heartbeat.
	SendUrgent(to ring.NodeID, parts ...[]byte) bool
	// SendLarge is SendParts for a frame with a large entry. It need not copy data, which never changes.
	SendLarge(to ring.NodeID, head []byte, data ...[]byte) bool
}

// Supervisor decides which replicas a node has. Its methods may use Loop.Host.
type Supervisor interface {
	// UnknownGroup is called with a message for a group that has no replica on this node. If it adds a
	// replica, that replica gets the message.
	UnknownGroup(m *Message)
	// Refusal returns the error for a request to a group that is not led here, or has no replica here.
	Refusal(group uint32) error
	// Changed reports that a group has a new role, leader or configuration.
	Changed(group uint32)
	// Maintain is called in each iteration, for periodic work such as reconfiguration and leader transfers.
	Maintain()
}

// DiskMonitor learns of trouble with the log's disk: see full_disk.go.
type DiskMonitor interface {
	// NoSpace is called for a proposal while the disk is full. lacks is set if the log has no space for this
	// proposal. It returns an error to refuse the proposal: wal.ErrBusy if another node could take it.
	NoSpace(group uint32, lacks bool) error
	// Full reports that the disk has become full, or is no longer full. freeBytes still fit into the log.
	Full(full bool, freeBytes int64)
	// Stalled reports that the disk has not answered for StallTimeout, or that it answers again.
	Stalled(stalled bool)
}

// Snapshots moves the state of a group to a replica that is too far behind the log. Its methods only start
// the work, and report its end later, through Inbox.Do.
type Snapshots interface {
	SendSnapshot(SendSnapshot)
	Install(Install)
}

// unsupervised is the default Supervisor and DiskMonitor.
type unsupervised struct{}

func (unsupervised) UnknownGroup(*Message)      {}
func (unsupervised) Refusal(uint32) error       { return ErrNotLeader }
func (unsupervised) Changed(uint32)             {}
func (unsupervised) Maintain()                  {}
func (unsupervised) NoSpace(uint32, bool) error { return wal.ErrNoSpace }
func (unsupervised) Full(bool, int64)           {}
func (unsupervised) Stalled(bool)               {}
