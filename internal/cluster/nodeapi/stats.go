package nodeapi

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Stats has the numbers of a node that INFO and MEMORY show.
type Stats struct {
	Ready      bool
	Durability string // see Log.DurabilityName
	Keys       int64
	UsedBytes  int64
	LimitBytes int64  // 0: no limit
	Expired    uint64 // keys since the start
	Evicted    uint64 // keys since the start
	Refused    uint64 // writes above the memory limit
	// Partitions that the node leads, and of which it has a replica.
	Led, Replicated int

	Log      LogStats
	Snapshot SnapshotStatus
	Cluster  *ClusterStats // nil: no peer address
}

// LogStats describes the log. The counters begin at the start of the node.
type LogStats struct {
	Segments    int
	DiskBytes   int64
	RecordBytes uint64 // appended
	Fsyncs      uint64
	NoSpace     bool // the disk is full
}

// ClusterStats describes the cluster as one node knows it.
type ClusterStats struct {
	Clustered      bool   // the cluster has, or once had, other members
	Detached       string // why clients should not be sent here; "": they may
	MetaLeader     ring.NodeID
	Replicas       int // wanted for each partition
	PeersConnected int
	NodesDown      int
	Sessions       int

	// Partitions of the cluster.
	Leaderless int // no known leader
	Degraded   int // fewer replicas than wanted are on nodes that are up
	Endangered int // half of the voters, or fewer, are on nodes that are up
	Moving     int

	// Raft groups on this node.
	GroupsLed        int
	GroupsFollowed   int // as a follower or a learner
	GroupsLeaderless int
	ApplyLag         uint64 // entries that are committed and not applied
	Laggards         int    // followers that are far behind
	LogMemoryBytes   int64
}

// SnapshotStatus describes the snapshotter for users and metrics.
type SnapshotStatus struct {
	Running      bool          `json:"running"`
	Progress     float64       `json:"progress"` // of the present round, from 0 to 1
	LastOK       time.Time     `json:"last_ok"`  // zero: none since the start
	LastDuration time.Duration `json:"last_duration_ns"`
	LastBytes    int64         `json:"last_bytes"`
	LastErr      string        `json:"last_error,omitempty"`
	Written      uint64        `json:"written"` // complete rounds since the start
	Failed       uint64        `json:"failed"`
}

// BackupInfo describes an open image.
type BackupInfo struct {
	Token     uint64 // identifies the image; never 0
	Partition int
	Size      int64  // of the file, in bytes
	Index     uint64 // log index of the partition at which the file is an image
	Entries   uint64
}
