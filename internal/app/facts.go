package app

import (
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// State reports whether the node can serve data, for the admin API.
func (n *Node) State() stats.State {
	s := n.node.Progress()
	s.Stopping = n.server.Draining()
	if !n.node.Ready() {
		return s
	}
	s = stats.State{Stopping: s.Stopping, Joining: s.Joining, Reason: n.node.Status().WhyNotReady()}
	if s.Reason == "" && !n.users.Known() {
		s.Reason = "waiting for the users from a majority of the nodes"
	}
	s.Ready = s.Reason == ""
	return s
}

// removal returns the refusal for clients if the node knows that it was removed from its cluster, or else nil.
func (n *Node) removal() error {
	if n.node.Status().Detached() != wire.RemovedText {
		return nil
	}
	return wire.NewError(wire.Unavailable, wire.RemovedText)
}

// Facts returns all statistics of the node. The admin API and the native operation STATS return them.
func (n *Node) Facts() stats.Facts {
	f := n.node.Status().Stats()
	srv := n.server.Stats()
	f.State = n.State()
	f.Node.Version = version.Build()
	f.Node.Addr = srv.Addr
	f.Node.Name = n.name
	f.Node.UsersFileRefused = n.users.Known() && n.users.Problem() != ""
	f.Archive = n.archiveFacts()
	f.Server = srv.Server
	if !n.cfg.simulated() { // a measurement differs from run to run
		f.Server.Resident = n.server.Resident(f.Memory)
	}
	f.Commands = srv.Commands
	f.Indexes = srv.Indexes
	f.Server.CertificateExpiry = n.certificateExpiry()
	return f
}

// IndexBytes returns the memory of the search indexes.
func (n *Node) IndexBytes() int64 { return n.node.PartitionSet().Limiter.Usage.IndexBytes() }

// durability converts the setting fsync, which Validate has checked, to the policy of the log.
func durability(fsync string) wal.SyncPolicy {
	switch fsync {
	case config.FsyncEverySec:
		return wal.EverySec
	case config.FsyncNever:
		return wal.Never
	}
	return wal.Always
}

// maxRecordBytes returns the largest atomic write of the log: half a segment, and at least the largest
// value with its key and some overhead. If necessary, the log uses larger segments and a larger queue.
func maxRecordBytes(c *config.Server) int64 {
	return max(min(c.LogSegmentBytes/2-segmentOverhead, wal.FormatRecordBytes), c.MaxValueBytes+recordOverhead)
}

const (
	segmentOverhead = 1 << 20
	recordOverhead  = 1 << 20
)
