package app

import (
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/node/reporting"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file assembles what a node reports about itself: its readiness, and its statistics, which
// are called "facts". It also derives two options for the write-ahead log from the settings.

// State reports to the admin API whether the node is ready to serve data and, if it is not, why.
func (n *Node) State() stats.State {
	s := n.node.Progress()
	s.Stopping = n.server.Connections.Draining()
	if !n.node.Ready() {
		return s
	}
	// The data is loaded, so omit the loading progress and report any other reason for not being
	// ready.
	s = stats.State{Stopping: s.Stopping, Joining: s.Joining, Reason: n.node.Status().WhyNotReady()}
	if s.Reason == "" && !n.users.Known() {
		s.Reason = "waiting for a majority of the nodes to confirm the users"
	}
	s.Ready = s.Reason == ""
	return s
}

// removal returns the error with which to reject client requests if the node knows that it has been
// removed from its cluster. Otherwise it returns nil.
func (n *Node) removal() error {
	if n.node.Status().Detached() != wire.RemovedText {
		return nil
	}
	return wire.NewError(wire.Unavailable, wire.RemovedText)
}

// Facts returns all of the node's statistics. They are served by the admin API and by the native
// protocol's STATS operation.
func (n *Node) Facts() stats.Facts {
	f := n.node.Status().Stats()
	srv := n.server.Stats.Snapshot()
	f.State = n.State()
	f.Node.Version = version.Build()
	f.Node.Addr = srv.Addr
	f.Node.Name = n.name
	// Until the users are known, Problem reports that they are still loading, which is not an error
	// in the file.
	f.Node.UsersFileRejected = n.users.Known() && n.users.Problem() != ""
	f.Archive = n.archiveFacts()
	f.Server = srv.Server
	// Resident memory varies between runs, and simulations must be deterministic.
	if !n.cfg.simulated() {
		f.Server.Resident = n.server.Resident(f.Memory)
	}
	f.Commands = srv.Commands
	f.Indexes = srv.Indexes
	f.Server.CertificateExpiry = n.certificateExpiry()
	f.Routers = n.server.Routers()
	f.Health = n.monitor.Report()
	f.RejectsWrites = reporting.WriteRejections(f.Health)
	return f
}

// IndexBytes returns the number of bytes of memory used by search indexes.
func (n *Node) IndexBytes() int64 { return n.node.PartitionSet().Limiter.Usage.IndexBytes() }

// durability converts an already validated fsync setting to the log's sync policy.
func durability(fsync string) wal.SyncPolicy {
	switch fsync {
	case config.FsyncEverySec:
		return wal.EverySec
	case config.FsyncNever:
		return wal.Never
	}
	return wal.Always
}

// maxRecordBytes returns the size limit for a single atomic write to the write-ahead log, which is
// stored in files called segments. The limit is about half a segment, but always large enough for a
// value of the given size plus its key and some overhead.
//
// For example, with 64 MiB segments the limit is 31 MiB if values are at most 1 MiB, and 65 MiB if
// values can be 64 MiB.
func maxRecordBytes(c *config.Server, valueBytes int64) int64 {
	return max(min(c.LogSegmentBytes/2-segmentOverhead, wal.FormatRecordBytes), valueBytes+recordOverhead)
}

const (
	// segmentOverhead is the safety margin, in bytes, that is subtracted from half a log segment.
	segmentOverhead = 1 << 20
	// recordOverhead is the space, in bytes, that a record needs for the key and headers in
	// addition to the value.
	recordOverhead = 1 << 20
)
