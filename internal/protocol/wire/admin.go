package wire

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// The bodies of ADMIN requests and replies are JSON, not binary: they are rare, people and scripts read
// them, and they gain fields often. Clients ignore unknown fields in a reply. The server refuses a request
// with an unknown field, because it would be unsafe to execute only a part of an administrator's request.

// MaxAdminRequest is the largest body of an ADMIN request, in bytes. It has room for the largest users
// file, escaped as JSON.
const MaxAdminRequest = 4 << 20

// AdminOp is the operation of an ADMIN request.
type AdminOp string

// The administrative operations, with the fields that they need.
const (
	AdminStatus    AdminOp = "status"    // reply: ClusterStatus
	AdminSlow      AdminOp = "slow"      // reply: SlowRequests
	AdminDrain     AdminOp = "drain"     // node; moves its replicas and leaders to other nodes; the node stays a member
	AdminUndrain   AdminOp = "undrain"   // node; cancels a drain
	AdminRemove    AdminOp = "remove"    // node, force; drains the node, then removes it from the cluster for ever
	AdminRebalance AdminOp = "rebalance" // compares the placement with the ring's target immediately
	AdminPause     AdminOp = "pause"     // moves no more replicas; a move that can no longer be undone is completed
	AdminResume    AdminOp = "resume"    // ends a pause
	AdminTransfer  AdminOp = "transfer"  // partition, node; the node becomes the partition's leader
	AdminSplit     AdminOp = "split"     // partition, force; a new partition gets the upper half of its slots
	AdminSettings  AdminOp = "settings"  // reply: AdminSettingsReply; with key: first sets key to value
	AdminUsers     AdminOp = "users"     // reply: AdminUsersReply; with document: replaces all users first
	AdminToken     AdminOp = "token"     // reply: AdminTokenReply
	AdminStandby   AdminOp = "standby"   // reply: AdminStandbyReply; with value "on" or "off": first changes that
	AdminVerify    AdminOp = "verify"    // reply: AdminVerifyReply; starts to compare the replicas of all partitions
	AdminReplace   AdminOp = "replace"   // partition, node, force; the node gets a fresh copy of the partition
	// AdminRestore announces that a client puts data back: value describes it for the audit log. With
	// version_offset, it raises the versions of keys. Reply: AdminRestoreReply.
	AdminRestore AdminOp = "restore"
	// AdminConfirm asks which of the slots the node has with all acknowledged writes; with sync, on its disk.
	// The node first tries to catch up, for at most ConfirmTimeout. Reply: a list of Confirmation.
	AdminConfirm AdminOp = "confirm"
)

// ConfirmTimeout limits the time that a node spends on AdminConfirm.
const ConfirmTimeout = 2 * time.Second

// Confirmation means that a node has every write to a range of slots that was acknowledged before the request.
type Confirmation struct {
	First  uint16 `json:"first"`
	Last   uint16 `json:"last"`
	Leader uint8  `json:"leader"` // 1 if the node leads the partition
	// Replicas is the number of followers that the node knows to have these writes, including itself.
	Replicas uint8 `json:"replicas"`
}

// AdminOps lists every administrative operation.
func AdminOps() []AdminOp {
	return []AdminOp{AdminStatus, AdminSlow, AdminDrain, AdminUndrain, AdminRemove, AdminRebalance,
		AdminPause, AdminResume, AdminTransfer, AdminSplit, AdminSettings, AdminUsers, AdminToken, AdminStandby,
		AdminRestore, AdminVerify, AdminReplace, AdminConfirm}
}

// AdminRequest is the body of an ADMIN request. Operations without a reply type above are answered with an
// AdminReply.
type AdminRequest struct {
	Op        AdminOp `json:"op"`
	Node      string  `json:"node,omitempty"`      // id of 32 hexadecimal digits
	Partition *int    `json:"partition,omitempty"` // number of a partition
	// Force removes a node immediately. It is for a node that is down and will not come back: the cluster
	// replaces its replicas by copies of the remaining ones. It also splits the only partition of a cluster,
	// and replaces a replica that no majority differs from.
	Force    bool   `json:"force,omitempty"`
	Key      string `json:"key,omitempty"`      // name of a setting
	Value    string `json:"value,omitempty"`    // as in the configuration file, without quotes
	Document string `json:"document,omitempty"` // an ACL file
	// Seen is UsersMark of the users that a router has. If the cluster has others, the reply has them.
	Seen string `json:"seen,omitempty"`
	// CompleteMs, Problem and DifferingUsers are a follower's report to its standby: see StandbyStatus.
	CompleteMs     int64  `json:"complete_ms,omitempty"`
	Problem        string `json:"problem,omitempty"`
	DifferingUsers string `json:"differing_users,omitempty"`
	// VersionOffset is the least number that the cluster adds to log indexes to make versions.
	VersionOffset uint64 `json:"version_offset,omitempty"`
	// Slots is a ring.SlotSet. It and Sync belong to AdminConfirm.
	Slots uint64 `json:"slots,omitempty"`
	Sync  bool   `json:"sync,omitempty"`
}

// Errors in the body of ADMIN.
var (
	ErrAdminTooLarge  = &Error{TooLarge, "the body of ADMIN is longer than the limit"}
	ErrAdminRequest   = &Error{InvalidArgument, "the body of ADMIN is not one JSON object with the documented fields"}
	ErrAdminOp        = &Error{Unsupported, "unknown administrative operation"}
	ErrAdminNode      = &Error{InvalidArgument, "the field node must be a node's id of 32 hexadecimal digits"}
	ErrAdminPartition = &Error{InvalidArgument, "the field partition must be a partition's number"}
	ErrAdminKey       = &Error{InvalidArgument, "the field value needs the field key"}
	ErrAdminExtra     = &Error{InvalidArgument, "a field does not belong to this administrative operation"}
)

// UsersMark identifies the users of a cluster by their document.
func UsersMark(document string) string {
	sum := sha256.Sum256([]byte(document))
	return hex.EncodeToString(sum[:16])
}

// Append appends the JSON of the request.
func (r *AdminRequest) Append(dst []byte) []byte {
	text, _ := json.Marshal(r) // cannot fail with these field types
	return append(dst, text...)
}

// Reads reports whether the request changes nothing and shows no secret.
func (r *AdminRequest) Reads() bool {
	switch r.Op {
	case AdminStatus, AdminSlow, AdminConfirm:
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

// Decode reads and validates the body of ADMIN: the operation must be known, and have exactly the fields
// that it needs. Decode does not check whether the node and the partition exist.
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

// check verifies that exactly the fields of the operation are set.
func (r *AdminRequest) check() error {
	may := AdminRequest{Op: r.Op} // the fields that the operation may have
	switch r.Op {
	case AdminStatus, AdminSlow, AdminRebalance, AdminPause, AdminResume, AdminToken, AdminVerify:
	case AdminConfirm:
		may.Slots = r.Slots
		may.Sync = r.Sync
	case AdminDrain, AdminUndrain:
		may.Node = r.Node
	case AdminRemove:
		may.Node = r.Node
		may.Force = r.Force
	case AdminTransfer, AdminSplit, AdminReplace:
		may.Partition = r.Partition
		if r.Op != AdminSplit {
			may.Node = r.Node
		}
		if r.Op != AdminTransfer {
			may.Force = r.Force
		}
		if r.Partition == nil || *r.Partition < 0 || *r.Partition >= maxPartitions {
			return ErrAdminPartition
		}
	case AdminSettings:
		may.Key = r.Key
		may.Value = r.Value
		if r.Key == "" && r.Value != "" {
			return ErrAdminKey
		}
	case AdminUsers:
		may.Document = r.Document
		if r.Document == "" {
			may.Seen = r.Seen
		}
	case AdminRestore:
		may.Value = r.Value
		may.VersionOffset = r.VersionOffset
	case AdminStandby:
		if r.Value == "on" || r.Value == "off" {
			may.Value = r.Value
		} else {
			may.CompleteMs = r.CompleteMs
			may.Problem = r.Problem
			may.DifferingUsers = r.DifferingUsers
		}
	default:
		return ErrAdminOp
	}
	if *r != may {
		return ErrAdminExtra
	}
	switch r.Op {
	case AdminDrain, AdminUndrain, AdminRemove, AdminTransfer, AdminReplace:
		if !isNodeID(r.Node) {
			return ErrAdminNode
		}
	}
	return nil
}

func isNodeID(s string) bool {
	return len(s) == 32 && strings.Trim(s, "0123456789abcdef") == ""
}

// AdminReply is the reply to an operation that changes the cluster. The meta group has recorded the request
// durably. It may take minutes until a drain, for example, is complete: the operation status shows the
// progress.
type AdminReply struct {
	Epoch   uint64 `json:"epoch"`             // topology epoch from which the change is valid
	Changed bool   `json:"changed"`           // false: there was nothing to change
	Message string `json:"message,omitempty"` // for people: the next steps
}

// States of a node.
const (
	NodeActive   = "active"
	NodeJoining  = "joining"  // a new member without replicas
	NodeDraining = "draining" // its replicas are being moved away, or are gone
	NodeDown     = "down"     // no other node has heard from it for a while
	NodeRemoved  = "removed"  // was a member
)

// Values of NodeStatus.Admission.
const (
	AdmitSecret      = "secret"      // the cluster's secret
	AdmitCertificate = "certificate" // a certificate of the nodes' CA, and the secret if there is one
	AdmitAnyone      = "none"        // no proof: --allow-no-auth
)

// NodeStatus describes one node, as known to the node that answers. Sizes and counts come from messages
// between nodes and may be some seconds old.
type NodeStatus struct {
	ID        string `json:"id"`
	Name      string `json:"name,omitempty"`       // for people; unique among the members: db1, db1:7012 or db1/3f2a
	Addr      string `json:"addr"`                 // for clients, host:port
	PeerAddr  string `json:"peer_addr"`            // address for other nodes
	AdminAddr string `json:"admin_addr,omitempty"` // address for metrics and health
	Zone      string `json:"zone,omitempty"`       // the replicas of a partition are spread over zones
	Capacity  int    `json:"capacity"`             // weight: number of replicas relative to other nodes
	State     string `json:"state"`                // NodeActive …
	Draining  bool   `json:"draining,omitempty"`   // a drain was requested; also set while State is "down"
	Leaving   bool   `json:"leaving,omitempty"`    // the node will be removed when it is empty
	Version   string `json:"version,omitempty"`    // of the program
	// Settings are those that should have the same values on all nodes. Absent if the node does not answer.
	Settings map[string]string `json:"settings,omitempty"`
	// Admission is how other nodes prove to it that they belong to the cluster: AdmitSecret …
	// Absent if the node does not answer.
	Admission  string `json:"admission,omitempty"`
	ClockJumps uint64 `json:"clock_jumps,omitempty"` // jumps of its system clock since its process started
	Joined     int64  `json:"joined_ms,omitempty"`   // unix ms at which it became a member
	Meta       string `json:"meta,omitempty"`        // ReplicaVoter or ReplicaLearner of the meta group
	Leads      int    `json:"leads"`                 // partitions that it leads
	Replicas   int    `json:"replicas"`              // partitions of which it has a replica
	Keys       int64  `json:"keys"`                  // in all its replicas
	Bytes      int64  `json:"bytes"`                 // memory of these keys
	AppliedLag uint64 `json:"applied_lag"`           // entries committed but not yet applied, over all its replicas

	// unix ms at which the state began; for NodeDown: when it was last heard from; 0: unknown
	Since int64 `json:"since_ms"`

	LastSeenMsAgo int64 `json:"last_seen_ms_ago"` // 0: the node that answers; -1: never since that node started
	Target        int   `json:"target_replicas"`  // number of replicas that it should have

	// partitions whose replica on this node is damaged and will be replaced
	Damaged []int `json:"damaged,omitempty"`
	// Unreachable are the nodes that this node cannot reach, although other nodes can.
	Unreachable []string `json:"unreachable,omitempty"`
	// OutOfMemory is set if the node's replicas take no more entries, because the data exceeds its memory limit.
	OutOfMemory bool `json:"out_of_memory,omitempty"`
	// DiskFails is set if the node's disk is full or does not respond.
	DiskFails bool `json:"disk_fails,omitempty"`
	// RefusesWrites says why the node has been refusing writes, and what to do, for each cause such as CauseMemory.
	RefusesWrites map[string]string `json:"refuses_writes,omitempty"`
	// Halted are the partitions whose replica on this node has halted, because it contradicts its leader.
	// -1 stands for the meta group.
	Halted []int `json:"halted,omitempty"`
	// InDoubt are the partitions whose replica on this node may have lost entries in a power cut, and has not
	// caught up yet. WaitsFor lists those without a leader, under each node whose log they must see first.
	InDoubt  []int            `json:"in_doubt,omitempty"`
	WaitsFor map[string][]int `json:"waits_for,omitempty"`
	// Loading lists the received snapshots that the node is loading. For a node that is starting, it has a single
	// element with the partition LoadingAtStart.
	Loading []LoadStatus `json:"loading,omitempty"`
	// SetBack are the nodes that this one knows to run on an old copy of their data directory. It may be one of them.
	SetBack []string `json:"set_back,omitempty"`
	// NewerProtocol is the newest version of the peer protocol that the node knows, if the cluster still uses
	// an older one (ClusterStatus.PeerProtocol).
	NewerProtocol int `json:"newer_protocol,omitempty"`
	// UsersProblem says why the node has not applied its edited users file, or accepts no login.
	UsersProblem string `json:"users_problem,omitempty"`
	// DictionaryProblem says why the node does not use its configured compression dictionary, and what it does
	// instead. The node is the subject of the phrase.
	DictionaryProblem string `json:"dictionary_problem,omitempty"`
	// Starting is set until the node has passed its first check of readiness.
	Starting bool `json:"starting,omitempty"`
	// Indexes has the state of each search index, such as IndexComplete, under "database/name".
	Indexes map[string]string `json:"indexes,omitempty"`
}

// LoadStatus is the progress of a node that loads data from its disk.
type LoadStatus struct {
	Partition int     `json:"partition"`
	Percent   float64 `json:"percent"` // zero if it is unknown
}

// LoadingAtStart is the LoadStatus.Partition of a node that is starting, and so loads all its replicas.
const LoadingAtStart = -1

// The keys of NodeStatus.RefusesWrites.
const (
	CauseMemory       = "memory"
	CausePeerMemory   = "peer_memory" // another node is full
	CauseDiskFull     = "disk_full"
	CauseDiskStalled  = "disk_stalled"
	CauseBackpressure = "backpressure"
	CauseBuffers      = "buffers"
	CausePause        = "pause"
	CauseAddress      = "address" // another cluster claims the node's peer address
	CauseQuorum       = "quorum"
)

// States of a search index on one node.
const (
	IndexComplete = "complete" // it answers searches
	IndexBuilding = "building"
	IndexStalled  = "stalled" // its build does not advance, for example for lack of memory
)

// Roles of a replica in its group.
const (
	ReplicaVoter    = "voter"
	ReplicaLearner  = "learner"
	ReplicaIncoming = "incoming" // joint configuration: will become a voter
	ReplicaOutgoing = "outgoing" // joint configuration: will be removed
)

// ReplicaStatus describes one replica of a partition.
type ReplicaStatus struct {
	Node  string `json:"node"`
	ID    uint64 `json:"id"`    // unique among all replicas that the group has ever had
	Role  string `json:"role"`  // ReplicaVoter …
	Match uint64 `json:"match"` // highest log index known to be in its log; 0: unknown

	// How the leader replicates to it: replicate, probe, snapshot, loading; "" for the leader, or if unknown.
	State string `json:"state"`
}

// PartitionStatus describes one partition.
type PartitionStatus struct {
	Number   int             `json:"number"`
	Leader   string          `json:"leader,omitempty"` // node; "" if no leader is known
	Term     uint64          `json:"term"`
	Epoch    uint64          `json:"epoch"` // log index of the current configuration (list of replicas)
	Commit   uint64          `json:"commit,omitempty"`
	Keys     int64           `json:"keys"`
	Bytes    int64           `json:"bytes"` // memory of one replica
	Replicas []ReplicaStatus `json:"replicas"`
	// Voters are the nodes that vote according to the meta group. Unlike Replicas, the list changes
	// only when the new configuration would survive any crash.
	Voters []string `json:"voters,omitempty"`
	Target []string `json:"target"` // nodes that should have a replica, the preferred leader first
	Moving bool     `json:"moving"` // target and replicas differ
	// Splitting is the number of the partition that is getting the upper half of the slots; 0: none.
	Splitting int `json:"splitting,omitempty"`
	// Slots is the first and the last slot.
	Slots [2]int `json:"slots"`
	// Verification is absent until the replicas have been compared.
	Verification Verification `json:"verification,omitzero"`
}

// Verification is the result of the latest comparison of a partition's replicas.
type Verification struct {
	Round     uint64             `json:"round"`             // see AdminVerifyReply
	TimeMs    int64              `json:"time_ms"`           // unix ms
	Index     uint64             `json:"index"`             // log index at which the data was hashed
	Checked   []string           `json:"checked,omitempty"` // nodes that have sent a hash
	Unchecked []UncheckedReplica `json:"unchecked,omitempty"`
	// Differing are the nodes that this or an earlier comparison has found in the minority. If
	// NoMajority is set, they differ from each other, and any of them may be right.
	Differing  []string `json:"differing,omitempty"`
	NoMajority bool     `json:"no_majority,omitempty"`
}

// UncheckedReplica is a replica that has sent no hash.
type UncheckedReplica struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// AdminVerifyReply answers the operation verify. The check has ended when the Verification of
// every partition has at least this round.
type AdminVerifyReply struct {
	Round uint64 `json:"round"`
}

// Steps of moving a replica.
const (
	MoveLearner    = "learner"     // the new replica is added as a learner, without a vote
	MoveCatchingUp = "catching-up" // it receives a snapshot, then the log
	MoveJoint      = "joint"       // the voters change (joint consensus)
	MoveRemoving   = "removing"    // the old replica's data is deleted
)

// MoveStatus describes a replica that is being moved.
type MoveStatus struct {
	Partition      int     `json:"partition"`
	From           string  `json:"from,omitempty"` // node; "" if a replica is added
	To             string  `json:"to,omitempty"`   // node; "" if a replica is removed
	Step           string  `json:"step"`           // MoveLearner …
	Percent        float64 `json:"percent"`        // 0 to 100
	BytesDone      int64   `json:"bytes_done"`
	BytesTotal     int64   `json:"bytes_total"`
	BytesPerSecond int64   `json:"bytes_per_second"`
	SecondsLeft    int64   `json:"seconds_left"` // -1: unknown
}

// MetaStatus describes the meta group, which stores members, placement and settings.
type MetaStatus struct {
	Leader string   `json:"leader,omitempty"` // node; "" if no leader is known
	Term   uint64   `json:"term"`
	Voters []string `json:"voters"` // nodes
}

// ClusterStatus is the reply to the operation status: the cluster as known to the node that answers.
type ClusterStatus struct {
	TimeMs    int64  `json:"time_ms"` // unix ms, by the clock of the node that answers
	ClusterID string `json:"cluster_id"`
	Node      string `json:"node"` // the node that answers
	Epoch     uint64 `json:"epoch"`
	Paused    bool   `json:"paused"`   // no replicas are moved
	Replicas  int    `json:"replicas"` // desired replicas of each partition
	// MinReplicas is the number of voters that a partition needs for writes.
	MinReplicas int `json:"min_replicas,omitempty"`
	// Forming is the number of voters that each group of a new cluster needs before the first write; 0: it has them.
	Forming int `json:"forming,omitempty"`
	// PeerProtocol is the newest version of the protocol between nodes that all nodes know.
	PeerProtocol int               `json:"peer_protocol"`
	Meta         MetaStatus        `json:"meta"`
	Nodes        []NodeStatus      `json:"nodes"`
	Partitions   []PartitionStatus `json:"partitions"`
	Moves        []MoveStatus      `json:"moves"`
	// MovesWaiting is the number of partitions whose replicas will be moved later, after the current moves.
	MovesWaiting int `json:"moves_waiting"`
	// TargetsChange is set if some partition is about to get other replicas or another preferred leader.
	TargetsChange bool               `json:"targets_change,omitempty"`
	Transactions  *TransactionStatus `json:"transactions,omitempty"`
	Splits        SplitStatus        `json:"splits,omitzero"`
	// ChangeLog is nil if no node keeps one.
	ChangeLog *ChangeLogStatus `json:"history,omitempty"`
	// Archive is nil without the setting archive.
	Archive *ArchiveStatus `json:"archive,omitempty"`
	// Standby is nil unless the cluster is one.
	Standby *StandbyStatus `json:"standby,omitempty"`
}

// ArchiveStatus describes the uploads to the archive: of one node, or the worst of a cluster.
type ArchiveStatus struct {
	Place string `json:"place"` // the setting archive
	// Complete is true if each partition is known to have a base snapshot and the records after it. The archive then
	// has all writes that are older than LagMs.
	Complete bool   `json:"whole"`
	LagMs    int64  `json:"lag_ms"`
	Error    string `json:"error,omitempty"` // of an upload that has not succeeded since
	// Problem says why the archive cannot be used, and what to do; "": it can.
	Problem string `json:"problem,omitempty"`
}

// StandbyStatus describes a cluster that refuses the writes of clients, and takes those of another cluster.
type StandbyStatus struct {
	// CompleteMs is a time in unix ms: the standby has every write that its source has acknowledged before it.
	// 0: no follower has reported since the node started.
	CompleteMs int64 `json:"complete_ms"`
	// Problem says why the standby cannot be used, and what to do; "": it can.
	Problem string `json:"problem,omitempty"`
	// DifferingUsers names the users that differed from the source's when a follower last compared them, or is
	// "none". It is empty before the first comparison.
	DifferingUsers string `json:"differing_users,omitempty"`
}

// AdminRestoreReply answers the operation restore.
type AdminRestoreReply struct {
	VersionOffset uint64 `json:"version_offset"`
}

// AdminStandbyReply answers the operation standby.
type AdminStandbyReply struct {
	Standby  *StandbyStatus `json:"standby,omitempty"`  // nil: the cluster is none
	Promoted bool           `json:"promoted,omitempty"` // it has been one
	Silent   []string       `json:"silent,omitempty"`   // for people: the nodes that have not answered, and why
}

// ChangeLogStatus says which earlier states can be restored from the nodes that answer.
type ChangeLogStatus struct {
	SinceMs int64 `json:"since_ms"`          // unix ms; 0: all since the cluster's beginning
	Lacking []int `json:"lacking,omitempty"` // partitions whose present change log has no base snapshot
	// While an undo holds the change log, HeldMs is its target and HeldUntilMs the latest end, in unix ms.
	HeldMs      int64 `json:"held_ms,omitempty"`
	HeldUntilMs int64 `json:"held_until_ms,omitempty"`
	// Problem says why undo cannot be used, and what to do; "": it can.
	Problem string `json:"problem,omitempty"`
}

// SplitStatus describes the automatic splits of a cluster.
type SplitStatus struct {
	Auto    bool `json:"auto,omitempty"`    // the setting auto-split is on
	Waiting int  `json:"waiting,omitempty"` // partitions that will be split
	// Partitions that should be split, but whose requests would cross the border, or whose nodes lack memory.
	Crossed  []int `json:"crossed,omitempty"`
	NoMemory []int `json:"no_room,omitempty"`
}

// AdminSetting is one setting of the whole cluster.
type AdminSetting struct {
	Key      string `json:"key"`
	Value    string `json:"value"`
	Default  string `json:"default"`
	Describe string `json:"describe,omitempty"` // one line for people
}

// AdminSettingsReply is the reply to the operation settings.
type AdminSettingsReply struct {
	Epoch    uint64         `json:"epoch"`
	Changed  bool           `json:"changed"`
	Settings []AdminSetting `json:"settings"`
}

// AdminUser is a user without the password.
type AdminUser struct {
	Name  string `json:"name"`
	Login string `json:"login"` // "password", "nopass", or "off" if nobody can log in
	Rules string `json:"rules"` // its rights, as in an ACL file
}

// AdminUsersReply is the reply to the operation users.
type AdminUsersReply struct {
	Revision uint64 `json:"revision"` // counts the changes of the users
	Changed  bool   `json:"changed"`
	// Unconfirmed names the servers that may still have earlier users, if the request has a document.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Stopped names the nodes that could not confirm the document because their ports refuse connections.
	Stopped []string `json:"stopped,omitempty"`
	// The next three are empty if the request has Seen.
	Users   []AdminUser `json:"users"`
	Summary string      `json:"summary"` // for people: the users who can log in
	Open    bool        `json:"open"`    // clients need no login
	// Document has the users with their password hashes, if the request has Seen and they differ from it.
	Document string `json:"document,omitempty"`
}

// AdminTokenReply answers the operation token.
type AdminTokenReply struct {
	Token string `json:"token"` // the cluster's secret, which a node needs to join
}

// NodesBehind returns the names of the members that are not known to support a version above PeerProtocol.
func (s *ClusterStatus) NodesBehind(version uint8) (names []string) {
	for _, n := range s.Nodes {
		if n.State != NodeRemoved && n.NewerProtocol < int(version) {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}
