package wire

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// This file defines ClusterStatus, the reply to AdminStatus, which `vega-client cluster status`
// displays.

// States of a search index on one node.
const (
	IndexComplete = "complete" // the index is serving searches
	IndexBuilding = "building"
	IndexStalled  = "stalled" // the build is stuck, for example because memory is low
)

// Roles of a replica in its Raft group.
const (
	ReplicaVoter    = "voter"
	ReplicaLearner  = "learner"
	ReplicaIncoming = "incoming" // becomes a voter when joint consensus ends
	ReplicaOutgoing = "outgoing" // is removed when joint consensus ends
)

// ReplicaStatus describes one replica of a partition.
type ReplicaStatus struct {
	Node  string `json:"node"`
	ID    uint64 `json:"id"`    // never reused within the Raft group
	Role  string `json:"role"`  // ReplicaVoter, ReplicaLearner, and so on
	Match uint64 `json:"match"` // highest index known to be in its log, or 0 if unknown

	// State is the leader's replication mode for this replica: "replicate", "probe", "snapshot" or
	// "loading". It is empty for the leader itself, and when the mode is unknown.
	State string `json:"state"`
}

// PartitionStatus describes one partition.
type PartitionStatus struct {
	Number   int             `json:"number"`
	Leader   string          `json:"leader,omitempty"` // node ID, or "" if no leader is known
	Term     uint64          `json:"term"`
	Epoch    uint64          `json:"epoch"` // log index of the current replica configuration
	Commit   uint64          `json:"commit,omitempty"`
	Keys     int64           `json:"keys"`
	Bytes    int64           `json:"bytes"` // memory used by one replica
	Replicas []ReplicaStatus `json:"replicas"`
	// Voters lists the voting nodes according to the meta group. Unlike Replicas, it changes only
	// once the new configuration would survive any crash.
	Voters []string `json:"voters,omitempty"`
	Target []string `json:"target"` // nodes that should host a replica, preferred leader first
	Moving bool     `json:"moving"` // whether Replicas differs from Target
	// Splitting is the number of the new partition that is taking over the upper half of the slots,
	// or 0 if no split is in progress.
	Splitting int `json:"splitting,omitempty"`
	// Slots holds the partition's first and last slot.
	Slots [2]int `json:"slots"`
	// Verification is omitted until the replicas have been compared.
	Verification Verification `json:"verification,omitzero"`
}

// Verification is the result of the latest comparison of a partition's replicas.
type Verification struct {
	Round     uint64             `json:"round"`             // see AdminVerifyReply
	TimeMs    int64              `json:"time_ms"`           // in Unix ms
	Index     uint64             `json:"index"`             // log index at which the data was hashed
	Checked   []string           `json:"checked,omitempty"` // nodes that reported a hash
	Unchecked []UncheckedReplica `json:"unchecked,omitempty"`
	// Differing lists the nodes whose hash disagreed with the majority in this comparison or an
	// earlier one. If NoMajority is set, the listed nodes disagree with each other, and any of them
	// may be correct.
	Differing  []string `json:"differing,omitempty"`
	NoMajority bool     `json:"no_majority,omitempty"`
}

// UncheckedReplica identifies a replica that did not report a hash, and gives the reason.
type UncheckedReplica struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// The steps of a replica move, in order.
const (
	MoveLearner    = "learner"     // the new replica is added as a non-voting learner
	MoveCatchingUp = "catching-up" // the learner receives a snapshot and then the log
	MoveJoint      = "joint"       // the voters change through joint consensus
	MoveRemoving   = "removing"    // the old replica's data is deleted
)

// MoveStatus describes a replica that is being moved.
type MoveStatus struct {
	Partition      int     `json:"partition"`
	From           string  `json:"from,omitempty"` // node ID, or "" if a replica is only added
	To             string  `json:"to,omitempty"`   // node ID, or "" if a replica is only removed
	Step           string  `json:"step"`           // MoveLearner, MoveCatchingUp, and so on
	Percent        float64 `json:"percent"`        // 0 to 100
	BytesDone      int64   `json:"bytes_done"`
	BytesTotal     int64   `json:"bytes_total"`
	BytesPerSecond int64   `json:"bytes_per_second"`
	SecondsLeft    int64   `json:"seconds_left"` // -1 if unknown
}

// MetaStatus describes the meta group, the Raft group that stores the cluster's membership, replica
// placement and settings.
type MetaStatus struct {
	Leader string   `json:"leader,omitempty"` // node ID, or "" if no leader is known
	Term   uint64   `json:"term"`
	Voters []string `json:"voters"` // node IDs
}

// ClusterStatus is the reply to AdminStatus. It describes the cluster from the point of view of the
// responding node.
type ClusterStatus struct {
	TimeMs    int64  `json:"time_ms"` // the responding node's clock, in Unix ms
	ClusterID string `json:"cluster_id"`
	Node      string `json:"node"` // ID of the responding node
	Epoch     uint64 `json:"epoch"`
	Paused    bool   `json:"paused"`   // whether replica moves are paused
	Replicas  int    `json:"replicas"` // configured number of replicas per partition
	// MinReplicas is the number of voters that a partition needs to accept writes.
	MinReplicas int `json:"min_replicas,omitempty"`
	// Forming is the number of voters that each Raft group in a new cluster must have before the
	// cluster accepts its first write. It is 0 once they all do.
	Forming int `json:"forming,omitempty"`
	// PeerProtocol is the newest version of the peer protocol that every node supports.
	PeerProtocol int               `json:"peer_protocol"`
	Meta         MetaStatus        `json:"meta"`
	Nodes        []NodeStatus      `json:"nodes"`
	Partitions   []PartitionStatus `json:"partitions"`
	Moves        []MoveStatus      `json:"moves"`
	// MovesWaiting is the number of partitions whose moves are queued behind the current ones.
	MovesWaiting int `json:"moves_waiting"`
	// TargetsChange is set if the target replicas or the preferred leader of any partition are
	// about to change.
	TargetsChange bool               `json:"targets_change,omitempty"`
	Transactions  *TransactionStatus `json:"transactions,omitempty"`
	Splits        SplitStatus        `json:"splits,omitzero"`
	Room          RoomStatus         `json:"room,omitzero"`
	// ChangeLog is nil if no node records a change log.
	ChangeLog *ChangeLogStatus `json:"history,omitempty"`
	// Archive is nil unless the archive setting is set.
	Archive *ArchiveStatus `json:"archive,omitempty"`
	// Standby is nil unless the cluster is a standby.
	Standby *StandbyStatus `json:"standby,omitempty"`
	// Routers lists the routers that are connected to the responding node.
	Routers []stats.Router `json:"routers,omitempty"`
	Mutes   health.Mutes   `json:"mutes,omitempty"`
}

// ArchiveStatus describes the state of uploads to the archive. It covers either a single node or,
// with the worst values of all nodes, a whole cluster.
type ArchiveStatus struct {
	Place string `json:"place"` // value of the archive setting
	// Complete is true if the archive is known to contain a base snapshot and all subsequent
	// records for every partition. In that case, it contains every write that is older than LagMs.
	Complete bool   `json:"whole"`
	LagMs    int64  `json:"lag_ms"`
	Error    string `json:"error,omitempty"` // error from an upload that has not succeeded yet
	// Problem explains why the archive is unusable and how to fix it. It is empty if there is no
	// problem.
	Problem string `json:"problem,omitempty"`
}

// StandbyStatus describes a standby, which is a cluster that rejects client writes and instead
// receives the writes of a source cluster. The process that copies those writes is called a
// follower.
type StandbyStatus struct {
	// CompleteMs is the time, in Unix ms, up to which the standby has every write that its source
	// acknowledged. It is 0 if no follower has reported since the node started.
	CompleteMs int64 `json:"complete_ms"`
	// Problem explains why the standby is unusable and how to fix it. It is empty if there is no
	// problem.
	Problem string `json:"problem,omitempty"`
	// DifferingUsers names the users that differed between the standby and its source when a
	// follower last compared them. It is "none" if they all matched, and empty before the first
	// comparison.
	DifferingUsers string `json:"differing_users,omitempty"`
}

// ChangeLogStatus describes how far back the data can be restored, using the change logs of the
// nodes that responded.
type ChangeLogStatus struct {
	SinceMs     int64 `json:"since_ms"`          // in Unix ms; 0 means since the cluster was created
	WithoutBase []int `json:"lacking,omitempty"` // partitions whose current change log has no base snapshot
	// HeldMs and HeldUntilMs are set while an undo prevents the change log from being trimmed.
	// HeldMs is the undo's target time, and HeldUntilMs is the time at which the hold expires, both
	// in Unix ms.
	HeldMs      int64 `json:"held_ms,omitempty"`
	HeldUntilMs int64 `json:"held_until_ms,omitempty"`
	// UndoFinished is set if every undo that holds the change log has finished, and is keeping it
	// only so that the user can restore more keys.
	UndoFinished bool `json:"undo_finished,omitempty"`
	// Problem explains why undo is unusable and how to fix it. It is empty if there is no problem.
	Problem string `json:"problem,omitempty"`
}

// SplitStatus describes the state of automatic partition splitting.
type SplitStatus struct {
	Auto    bool `json:"auto,omitempty"`    // whether the auto-split setting is on
	Waiting int  `json:"waiting,omitempty"` // number of partitions waiting to be split
	// Crossed and NoMemory list partitions that need a split but cannot have one. For Crossed, the
	// split would turn their requests into cross-partition requests. For NoMemory, their nodes do
	// not have enough free memory.
	Crossed  []int `json:"crossed,omitempty"`
	NoMemory []int `json:"no_room,omitempty"`

	// Verdicts has an element for each partition that has a reason to be split.
	Verdicts []SplitVerdict `json:"verdicts,omitempty"`
	// ImbalancePercent is the most data that a node may hold, as a percentage of what the fullest
	// node would hold with a perfect distribution. Spreadable is false if some node has to store all
	// data however it is partitioned.
	ImbalancePercent int  `json:"imbalance_percent,omitempty"`
	Spreadable       bool `json:"spreadable,omitempty"`
	// BusyPercent is the percentage of one core that the busiest partition's leader has spent on its
	// requests. BusyLimit is the percentage at which it is split, or 0 if there is no such limit.
	BusyPercent int64 `json:"busy_percent,omitempty"`
	BusyLimit   int64 `json:"busy_limit,omitempty"`
}

// A SplitVerdict says why a partition should be split, and what prevents the split, if anything.
type SplitVerdict struct {
	Partition int    `json:"partition"`
	Reason    string `json:"reason"` // size, partitions-per-node, balance or load
	// Obstacle is requests-cross, no-memory, node-missing, one-half, one-leader or no-idle-node. It
	// is empty if the partition is about to be split.
	Obstacle string `json:"obstacle,omitempty"`
}

// NodesBehind returns the sorted names of the members that are not known to support the given peer
// protocol version, which must be newer than PeerProtocol.
func (s *ClusterStatus) NodesBehind(version uint8) (names []string) {
	for _, n := range s.Nodes {
		if n.State != NodeRemoved && n.NewerProtocol < int(version) {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}
