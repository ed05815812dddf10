package wire

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strings"
	"time"
)

// This file defines the native protocol's ADMIN request, which manages a cluster.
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
	// AdminDrain moves all replicas and leaders off Node, which remains a member. It accepts Force.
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
	// diverge from a majority. With AdminDrain, it starts a drain for which the other nodes lack room.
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
	case AdminUndrain:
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
	case AdminDrain, AdminRemove:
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
