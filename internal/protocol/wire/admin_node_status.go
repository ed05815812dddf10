package wire

import (
	"github.com/prakashpandey/vegadb/internal/base/health"
)

// This file defines the part of a ClusterStatus that describes one node.

// Values of NodeStatus.State.
const (
	NodeActive   = "active"
	NodeJoining  = "joining"  // a new member that has no replicas yet
	NodeDraining = "draining" // its replicas are being or have been moved away
	NodeDown     = "down"     // no other node has heard from it for a while
	NodeRemoved  = "removed"  // a former member
	// NodeUnqueryable is a node that is running, but whose report is missing. See NodeStatus.QueryError.
	NodeUnqueryable = "unqueryable"
	// NodeReturning is a node that is running again, but is still loading its data or waiting for the
	// cluster to mark it as up.
	NodeReturning = "returning"
)

// Values of NodeStatus.Admission.
const (
	AdmitSecret      = "secret"      // the cluster's secret
	AdmitCertificate = "certificate" // a certificate from the nodes' CA, plus the secret if one is set
	AdmitAnyone      = "none"        // no authentication (--allow-no-auth)
)

// NodeStatus describes one node from the point of view of the node that handles the request. Sizes
// and counts come from messages exchanged between nodes, and may be a few seconds out of date.
type NodeStatus struct {
	ID        string `json:"id"`
	Name      string `json:"name,omitempty"`       // unique display name, such as db1, db1:7012 or db1/3f2a
	Addr      string `json:"addr"`                 // host:port for clients
	PeerAddr  string `json:"peer_addr"`            // address for other nodes
	AdminAddr string `json:"admin_addr,omitempty"` // address for metrics and health checks
	Zone      string `json:"zone,omitempty"`       // each partition's replicas are spread across zones
	Capacity  int    `json:"capacity"`             // share of replicas, relative to other nodes
	State     string `json:"state"`                // NodeActive, NodeJoining, and so on
	Draining  bool   `json:"draining,omitempty"`   // a drain was requested; stays set if the node is down
	Leaving   bool   `json:"leaving,omitempty"`    // the node will be removed once it is empty
	Excluded  bool   `json:"excluded,omitempty"`   // it was replaced, and counts toward no majority
	Version   string `json:"version,omitempty"`    // server version
	// Settings holds the node's values for the settings that should be identical on all nodes. It
	// is omitted if the node does not respond.
	Settings map[string]string `json:"settings,omitempty"`
	// Admission is the credential that this node requires from its peers, such as AdmitSecret. It
	// is omitted if the node does not respond.
	Admission  string `json:"admission,omitempty"`
	ClockJumps uint64 `json:"clock_jumps,omitempty"` // system clock jumps since the process started
	Joined     int64  `json:"joined_ms,omitempty"`   // when it became a member, in Unix ms
	Meta       string `json:"meta,omitempty"`        // role in the meta group: ReplicaVoter or ReplicaLearner
	Leads      int    `json:"leads"`                 // number of partitions that it leads
	Replicas   int    `json:"replicas"`              // number of replicas that it hosts
	Keys       int64  `json:"keys"`                  // number of keys in all of its replicas
	Bytes      int64  `json:"bytes"`                 // memory used by those keys
	AppliedLag uint64 `json:"applied_lag"`           // committed but unapplied entries in all of its replicas

	// Since is the time at which the node entered its current state, in Unix ms, or 0 if unknown.
	// For NodeDown, it is the time at which the node was last heard from.
	Since int64 `json:"since_ms"`

	// LastSeenMsAgo is the time since the responding node last heard from this node. It is 0 for
	// the responding node itself, and -1 if there has been no contact since the responding node
	// started.
	LastSeenMsAgo int64 `json:"last_seen_ms_ago"`
	Target        int   `json:"target_replicas"` // number of replicas that it should host

	// QueryError explains why a node in the state NodeUnqueryable has not reported. InContact is set if
	// such a node still exchanges heartbeats with the cluster, so that its replicas can serve.
	QueryError string `json:"query_error,omitempty"`
	InContact  bool   `json:"in_contact,omitempty"`

	// Corrupt lists the partitions whose replica on this node is corrupt and will be replaced.
	Corrupt []int `json:"damaged,omitempty"`
	// Unreachable lists the nodes that this node cannot reach, but that other nodes can.
	Unreachable []string `json:"unreachable,omitempty"`
	// OutOfMemory is set if the node's replicas have stopped accepting log entries because the
	// node's data exceeds its memory limit.
	OutOfMemory bool `json:"out_of_memory,omitempty"`
	// Fitness is set if the node has found that it is sick or distant. Avoided is the time at which an
	// operator kept it from leading, in Unix ms, or 0.
	Fitness *Fitness `json:"fitness,omitempty"`
	Avoided int64    `json:"avoided_ms,omitempty"`
	// Health holds the node's own findings. It is nil if the node did not respond.
	Health *health.Report `json:"health,omitempty"`
	// DiskFails is set if the node's disk is full or unresponsive.
	DiskFails bool `json:"disk_fails,omitempty"`
	// RejectsWrites explains why the node has been rejecting writes. It maps each cause, which is the
	// WriteCause of a health check, to a description.
	RejectsWrites map[string]string `json:"refuses_writes,omitempty"`
	// Halted lists the partitions whose replica on this node has halted because its log conflicts
	// with the leader's. The meta group is listed as -1.
	Halted []int `json:"halted,omitempty"`
	// Recovering lists the partitions whose replica on this node may have lost log entries in a
	// power failure and has not caught up yet. WaitsFor covers the subset of these partitions that
	// have no leader. It maps a node to the partitions that must see that node's log before they
	// can proceed.
	Recovering []int            `json:"in_doubt,omitempty"`
	WaitsFor   map[string][]int `json:"waits_for,omitempty"`
	// Loading lists the snapshots from other nodes that the node is currently loading. During
	// startup, it instead holds a single element whose partition is LoadingAtStart.
	Loading []LoadStatus `json:"loading,omitempty"`
	// RolledBack lists the nodes that, according to this node, are running on an old copy of their
	// data directory. The list may include this node itself.
	RolledBack []string `json:"set_back,omitempty"`
	// NewerProtocol is the newest peer protocol version that the node supports. It is set only if
	// the cluster is still using an older version (see ClusterStatus.PeerProtocol).
	NewerProtocol int `json:"newer_protocol,omitempty"`
	// UsersProblem explains why the node has not applied changes to its users file, or why it does
	// not accept any logins.
	UsersProblem string `json:"users_problem,omitempty"`
	// PubSubFailing is set while the node cannot exchange pub/sub messages with a majority.
	PubSubFailing bool `json:"pubsub_failing,omitempty"`
	// DictionaryProblem explains why the node is not using its configured compression dictionary,
	// and what it uses instead. The text is phrased to follow the node's name.
	DictionaryProblem string `json:"dictionary_problem,omitempty"`
	// Starting is set until the node has passed its first readiness check.
	Starting bool `json:"starting,omitempty"`
	// Indexes maps the "database/name" of each search index to its state, such as IndexComplete.
	Indexes map[string]string `json:"indexes,omitempty"`
}

// Absent reports whether the node is down, or is running but cannot be relied on. A rolling restart
// must wait for such a node.
func (n *NodeStatus) Absent() bool { return n.State == NodeDown || n.RunsButAbsent() }

// RunsButAbsent reports whether the node is Absent although it is known to be running.
func (n *NodeStatus) RunsButAbsent() bool {
	return n.State == NodeUnqueryable || n.State == NodeReturning
}

// LoadStatus reports a node's progress in loading data from its disk.
type LoadStatus struct {
	Partition int     `json:"partition"`
	Percent   float64 `json:"percent"` // zero if unknown
}

// LoadingAtStart is the value of LoadStatus.Partition during startup, when a node loads all of its
// replicas.
const LoadingAtStart = -1
