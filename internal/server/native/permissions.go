package native

import (
	"cmp"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// auditOp writes an audit record if req flushes data, starts a snapshot or changes the cluster.
func (s *frontEnd) auditOp(req *wire.Request) {
	switch req.Op {
	case wire.OpFlush, wire.OpSnapshot:
		s.conn.Login.AuditOperation(request.NameOf(req.Op), "")
	case wire.OpAdmin:
		var r wire.AdminRequest
		if r.Decode(req.Body) != nil || r.Reads() {
			return
		}
		if r.Op == wire.AdminStandby && r.Value == "" {
			// This is a standby's periodic report of its progress or of a problem. It changes
			// neither data nor roles.
			return
		}
		if r.Node != "" && s.shared.HasNode() {
			r.Node = s.shared.Local.Admin.Stats().Cluster.NameOf(r.Node)
		}
		// Omit the value of a setting, because it may be a secret.
		subject := strings.TrimSpace(string(r.Op) + " " + r.Key + r.Node)
		switch r.Op {
		case wire.AdminStandby:
			subject += " " + r.Value
		case wire.AdminRestore: // the value names the command, such as undo
			subject = cmp.Or(r.Value, subject)
		}
		s.conn.Login.AuditOperation("native.admin", subject)
	}
}

// authorizeOp returns an error if the user is not permitted to use op at all. Permissions for
// specific keys, channels and commands are checked later by the operation's handler.
func (s *frontEnd) authorizeOp(op wire.Op) error {
	user := s.conn.Login.User
	allowed := true
	switch op {
	case wire.OpPing, wire.OpTopology, wire.OpCommand: // clients need PING and TOPOLOGY to connect
	case wire.OpWriteBatch:
		allowed = user.MayWrite()
	case wire.OpPublish:
		allowed = user.May(auth.Publish) || user.May(auth.PublishSharded)
	default:
		allowed = user.May(request.ActionOf(op))
	}
	switch {
	case user == nil:
		return request.ErrUserRemoved
	case !allowed:
		return user.Deny(request.NameOf(op), request.ActionOf(op))
	}
	return nil
}

// authorizeDuringStartup checks a request from an unauthenticated client that connected while the
// node was starting and had not yet learned the cluster's current users. It returns auth.ErrLoading
// for almost everything. The exceptions are PING, STATS and TOPOLOGY and, if the node cannot reach
// a majority, read-only admin requests and reads at the "local" consistency level.
func (s *frontEnd) authorizeDuringStartup(req *wire.Request) error {
	local := req.Flags&wire.FlagConsistency != 0 && req.Consistency == wire.Local
	allowed := false
	switch req.Op {
	case wire.OpPing, wire.OpStats:
		return nil
	case wire.OpTopology:
		// Until a starting node has learned about the other members, its topology describes a
		// single server. A client that received this topology would stop trying its other
		// addresses.
		if t, _ := s.conn.Topology(); len(t.Nodes) > 1 || s.conn.UsesProxy() {
			return nil
		}
	case wire.OpGet, wire.OpGetBatch, wire.OpScan:
		allowed = local
	case wire.OpCommand, wire.OpForward:
		allowed = local && req.OpFlags == wire.CommandReads
	case wire.OpAdmin:
		var r wire.AdminRequest
		allowed = r.Decode(req.Body) == nil && r.Reads()
	}
	// IsolatedGuest holds if the node cannot reach a majority and admitted the client
	// provisionally. Reading is then safe, because all of the node's data was written while no
	// password was required.
	if !allowed || !s.conn.Login.IsolatedGuest() {
		return auth.ErrLoading
	}
	return nil
}
