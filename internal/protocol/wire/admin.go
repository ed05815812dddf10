package wire

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// This file defines the native protocol's ADMIN request, which manages a cluster, and its replies.
// The largest of these is ClusterStatus, which `vega-client cluster status` displays.
//
// ADMIN requests and replies have JSON bodies instead of binary ones, because they are infrequent,
// are read by people and scripts, and often gain new fields. Clients ignore unknown fields in a
// reply. The server, however, rejects a request that contains an unknown field, since it would be
// unsafe to execute only part of what an administrator asked for.

// MaxAdminRequest is the maximum size of an ADMIN request body, in bytes. It is large enough to
// hold the largest allowed users file after JSON escaping.
const MaxAdminRequest = 4 << 20

// AdminOp identifies the operation that an ADMIN request performs.
type AdminOp string

// The administrative operations. Node, Partition and the other parameters mentioned below are
// fields of AdminRequest.
const (
	// AdminStatus returns a ClusterStatus.
	AdminStatus AdminOp = "status"
	// AdminSlow returns SlowRequests.
	AdminSlow AdminOp = "slow"
	// AdminTop returns a Top. It is the only operation that does not require an administrator.
	AdminTop AdminOp = "top"
	// AdminDrain moves all replicas and leaders off Node, which remains a member.
	AdminDrain AdminOp = "drain"
	// AdminUndrain cancels the drain of Node.
	AdminUndrain AdminOp = "undrain"
	// AdminAvoid keeps Node from leading wherever another node can. With Clear, it cancels that, and
	// also lifts an automatic hold.
	AdminAvoid AdminOp = "avoid"
	// AdminMute mutes the health check whose code is Key for the duration in Value. With Clear, it
	// ends the mute.
	AdminMute AdminOp = "mute"
	// AdminRemove drains Node and then permanently removes it from the cluster. It accepts Force.
	AdminRemove AdminOp = "remove"
	// AdminRebalance immediately compares the current placement with the ring's target placement.
	AdminRebalance AdminOp = "rebalance"
	// AdminPause stops replica moves, and leader transfers that only serve balance. A move that can no
	// longer be rolled back is completed.
	AdminPause AdminOp = "pause"
	// AdminResume resumes replica moves after AdminPause.
	AdminResume AdminOp = "resume"
	// AdminTransfer makes Node the leader of Partition.
	AdminTransfer AdminOp = "transfer"
	// AdminSplit moves the upper half of Partition's slots to a new partition. It accepts Force.
	AdminSplit AdminOp = "split"
	// AdminSettings returns an AdminSettingsReply. If Key is set, it first changes that setting to
	// Value.
	AdminSettings AdminOp = "settings"
	// AdminUsers returns an AdminUsersReply. If Document is set, it first replaces all users.
	AdminUsers AdminOp = "users"
	// AdminToken returns an AdminTokenReply.
	AdminToken AdminOp = "token"
	// AdminStandby returns an AdminStandbyReply. If Value is "on" or "off", it first turns standby
	// mode on or off.
	AdminStandby AdminOp = "standby"
	// AdminVerify starts comparing the replicas of every partition, and returns an
	// AdminVerifyReply.
	AdminVerify AdminOp = "verify"
	// AdminReplace replaces Node's replica of Partition with a fresh copy. It accepts Force.
	AdminReplace AdminOp = "replace"
	// AdminRestore announces that a client is restoring data, and returns an AdminRestoreReply.
	// Value describes the restore for the audit log. If VersionOffset is set, the operation also
	// raises the versions of keys.
	AdminRestore AdminOp = "restore"
	// AdminConfirm asks the node for which of the given Slots it holds every acknowledged write. If
	// Sync is set, the writes must also be on its disk. The node first tries to catch up, for at
	// most ConfirmTimeout, and then returns a list of Confirmation values.
	AdminConfirm AdminOp = "confirm"
)

// ConfirmTimeout limits the time that a node spends on AdminConfirm.
const ConfirmTimeout = 2 * time.Second

// Confirmation states that a node holds every write to the slots First through Last that was
// acknowledged before the AdminConfirm request.
type Confirmation struct {
	First  uint16 `json:"first"`
	Last   uint16 `json:"last"`
	Leader uint8  `json:"leader"` // 1 if the node leads the partition
	// Replicas is the number of followers that are known to hold these writes, including the node
	// itself if it is a follower.
	Replicas uint8 `json:"replicas"`
}

// AdminOps returns all administrative operations.
func AdminOps() []AdminOp {
	return []AdminOp{AdminStatus, AdminSlow, AdminDrain, AdminUndrain, AdminRemove, AdminRebalance,
		AdminPause, AdminResume, AdminTransfer, AdminSplit, AdminSettings, AdminUsers, AdminToken, AdminStandby,
		AdminRestore, AdminVerify, AdminReplace, AdminConfirm, AdminAvoid, AdminMute, AdminTop}
}

// AdminRequest is the body of an ADMIN request. The reply is an AdminReply, unless the operation's
// documentation names another type.
type AdminRequest struct {
	Op        AdminOp `json:"op"`
	Node      string  `json:"node,omitempty"`      // node ID, as 32 hexadecimal digits
	Partition *int    `json:"partition,omitempty"` // partition number
	// Force overrides a safety check. With AdminRemove, it removes the node immediately, which is
	// meant for a node that is down and will not return. The cluster then rebuilds that node's
	// replicas from the remaining ones. With AdminSplit, it allows splitting a cluster's only
	// partition. With AdminReplace, it allows replacing a replica that has not been found to
	// diverge from a majority.
	Force    bool   `json:"force,omitempty"`
	Clear    bool   `json:"clear,omitempty"`    // see AdminAvoid and AdminMute
	Key      string `json:"key,omitempty"`      // setting name
	Value    string `json:"value,omitempty"`    // as in the configuration file, without quotes
	Document string `json:"document,omitempty"` // contents of an ACL file
	// Seen is the fingerprint (see UsersMark) of the users document that the sender, a router,
	// currently holds. If the cluster's users are different, the reply includes them.
	Seen string `json:"seen,omitempty"`
	// CompleteMs, Problem and DifferingUsers carry the progress report that a follower, the process
	// that replicates to a standby, sends to that standby. See StandbyStatus.
	CompleteMs     int64  `json:"complete_ms,omitempty"`
	Problem        string `json:"problem,omitempty"`
	DifferingUsers string `json:"differing_users,omitempty"`
	// VersionOffset asks AdminRestore to raise the cluster's version offset to at least this value,
	// so that key versions keep increasing after the restore. See the VersionOffset type.
	VersionOffset uint64 `json:"version_offset,omitempty"`
	// Slots and Sync are the parameters of AdminConfirm. Slots is a ring.SlotSet.
	Slots uint64 `json:"slots,omitempty"`
	Sync  bool   `json:"sync,omitempty"`
}

// Errors returned for an invalid ADMIN request body.
var (
	ErrAdminTooLarge = &Error{TooLarge, "ADMIN request body exceeds the size limit"}
	ErrAdminRequest  = &Error{InvalidArgument, "ADMIN request body must be a single JSON object with only " +
		"the documented fields"}
	ErrAdminOp        = &Error{Unsupported, "unknown administrative operation"}
	ErrAdminNode      = &Error{InvalidArgument, "the node field must be a node ID of 32 hexadecimal digits"}
	ErrAdminPartition = &Error{InvalidArgument, "the partition field must be a valid partition number"}
	ErrAdminKey       = &Error{InvalidArgument, "the value field requires the key field"}
	ErrAdminExtra     = &Error{InvalidArgument, "the request has a field that does not apply to this " +
		"administrative operation"}
)

// UsersMark returns a fingerprint of a cluster's users document.
func UsersMark(document string) string {
	sum := sha256.Sum256([]byte(document))
	return hex.EncodeToString(sum[:16])
}

// Append appends the JSON encoding of r to dst.
func (r *AdminRequest) Append(dst []byte) []byte {
	text, _ := json.Marshal(r) // cannot fail with these field types
	return append(dst, text...)
}

// Reads reports whether the request is read-only and does not reveal any secrets.
func (r *AdminRequest) Reads() bool {
	switch r.Op {
	case AdminStatus, AdminSlow, AdminTop, AdminConfirm:
		return true
	case AdminSettings:
		return r.Key == ""
	case AdminUsers:
		return r.Document == ""
	case AdminRestore:
		return r.Value == "" && r.VersionOffset == 0
	case AdminStandby:
		return *r == AdminRequest{Op: AdminStandby}
	}
	return false
}

// Decode parses and validates an ADMIN request body. The operation must be known, and the request
// must contain its required fields and no unrelated ones. Decode does not check whether the node or
// partition exists.
func (r *AdminRequest) Decode(body []byte) error {
	*r = AdminRequest{}
	if len(body) > MaxAdminRequest {
		return ErrAdminTooLarge
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	dec.DisallowUnknownFields()
	if err := dec.Decode(r); err != nil {
		return ErrAdminRequest
	}
	if rest := bytes.TrimSpace(body[dec.InputOffset():]); len(rest) > 0 {
		return ErrAdminRequest
	}
	return r.check()
}

// check verifies that r has the fields that its operation requires, and no fields that the
// operation does not use.
func (r *AdminRequest) check() error {
	// Copy the fields that the operation allows. If the copy differs from r, then r has an extra
	// field.
	allowed := AdminRequest{Op: r.Op}
	switch r.Op {
	case AdminStatus, AdminSlow, AdminTop, AdminRebalance, AdminPause, AdminResume, AdminToken, AdminVerify:
	case AdminConfirm:
		allowed.Slots = r.Slots
		allowed.Sync = r.Sync
	case AdminDrain, AdminUndrain:
		allowed.Node = r.Node
	case AdminAvoid:
		allowed.Node = r.Node
		allowed.Clear = r.Clear
	case AdminMute:
		allowed.Key = r.Key
		allowed.Clear = r.Clear
		if !r.Clear {
			allowed.Value = r.Value
		}
	case AdminRemove:
		allowed.Node = r.Node
		allowed.Force = r.Force
	case AdminTransfer, AdminSplit, AdminReplace:
		allowed.Partition = r.Partition
		if r.Op != AdminSplit {
			allowed.Node = r.Node
		}
		if r.Op != AdminTransfer {
			allowed.Force = r.Force
		}
		if r.Partition == nil || *r.Partition < 0 || *r.Partition >= maxPartitions {
			return ErrAdminPartition
		}
	case AdminSettings:
		allowed.Key = r.Key
		allowed.Value = r.Value
		if r.Key == "" && r.Value != "" {
			return ErrAdminKey
		}
	case AdminUsers:
		allowed.Document = r.Document
		if r.Document == "" {
			allowed.Seen = r.Seen
		}
	case AdminRestore:
		allowed.Value = r.Value
		allowed.VersionOffset = r.VersionOffset
	case AdminStandby:
		if r.Value == "on" || r.Value == "off" {
			allowed.Value = r.Value
		} else {
			allowed.CompleteMs = r.CompleteMs
			allowed.Problem = r.Problem
			allowed.DifferingUsers = r.DifferingUsers
		}
	default:
		return ErrAdminOp
	}
	if *r != allowed {
		return ErrAdminExtra
	}
	switch r.Op {
	case AdminDrain, AdminUndrain, AdminAvoid, AdminRemove, AdminTransfer, AdminReplace:
		if !isNodeID(r.Node) {
			return ErrAdminNode
		}
	}
	return nil
}

func isNodeID(s string) bool {
	return len(s) == 32 && strings.Trim(s, "0123456789abcdef") == ""
}

// AdminReply is the reply to an operation that changes the cluster. It means that the meta group
// has durably recorded the request, not that the work is finished. A drain, for example, can take
// minutes. Use AdminStatus to follow the progress.
type AdminReply struct {
	Epoch   uint64 `json:"epoch"`             // topology epoch at which the change takes effect
	Changed bool   `json:"changed"`           // false if there was nothing to change
	Message string `json:"message,omitempty"` // human-readable next steps
}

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
	// Health holds the node's own findings. It is nil if the node did not respond, or if it or the
	// responding node runs release 0.5.0.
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

// AdminVerifyReply is the reply to AdminVerify. The comparison is finished once the Verification of
// every partition has reached Round.
type AdminVerifyReply struct {
	Round uint64 `json:"round"`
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

// AdminRestoreReply is the reply to AdminRestore.
type AdminRestoreReply struct {
	VersionOffset uint64 `json:"version_offset"`
}

// AdminStandbyReply is the reply to AdminStandby.
type AdminStandbyReply struct {
	Standby  *StandbyStatus `json:"standby,omitempty"`  // nil if the cluster is not a standby
	Promoted bool           `json:"promoted,omitempty"` // whether the cluster used to be a standby
	Silent   []string       `json:"silent,omitempty"`   // nodes that did not respond, with readable reasons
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

// AdminSetting describes one cluster setting.
type AdminSetting struct {
	Key      string `json:"key"`
	Value    string `json:"value"`
	Default  string `json:"default"`
	Describe string `json:"describe,omitempty"` // one-line description
}

// AdminSettingsReply is the reply to AdminSettings.
type AdminSettingsReply struct {
	Epoch    uint64         `json:"epoch"`
	Changed  bool           `json:"changed"`
	Settings []AdminSetting `json:"settings"`
}

// AdminUser describes a user. It does not include the password.
type AdminUser struct {
	Name  string `json:"name"`
	Login string `json:"login"` // "password", "nopass", or "off" if logins are disabled
	Rules string `json:"rules"` // the user's permissions, in ACL file syntax
}

// AdminUsersReply is the reply to AdminUsers.
type AdminUsersReply struct {
	Revision uint64 `json:"revision"` // increases with every change to the users
	Changed  bool   `json:"changed"`
	// Unconfirmed names the servers that may still be using the previous users. It is set only if
	// the request included a Document.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Stopped names the nodes that could not confirm the new document because the connection to
	// them was refused.
	Stopped []string `json:"stopped,omitempty"`
	// Users, Summary and Open are left empty if the request sets Seen.
	Users   []AdminUser `json:"users"`
	Summary string      `json:"summary"` // human-readable summary of who can log in
	Open    bool        `json:"open"`    // whether clients can connect without logging in
	// Document contains the users, including their password hashes. It is set only if the request
	// sets Seen and the cluster's users do not match that fingerprint.
	Document string `json:"document,omitempty"`
}

// AdminTokenReply is the reply to AdminToken.
type AdminTokenReply struct {
	Token string `json:"token"` // the cluster's secret, which a node needs to join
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
