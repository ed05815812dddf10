package native

import (
	"cmp"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// auditOp logs a native request that flushes, or changes the cluster.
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
			return // a follower repeats its report of progress or of a problem, which changes no data and no role
		}
		if r.Node != "" && s.shared.HasNode() {
			r.Node = s.shared.Local.Admin.Stats().Cluster.NameOf(r.Node)
		}
		subject := strings.TrimSpace(string(r.Op) + " " + r.Key + r.Node) // the value of a setting may be a secret
		switch r.Op {
		case wire.AdminStandby:
			subject += " " + r.Value
		case wire.AdminRestore: // its value names the command, such as undo
			subject = cmp.Or(r.Value, subject)
		}
		s.conn.Login.AuditOperation("native.admin", subject)
	}
}

// authorizeOp returns an error if the user may not use a native operation at all. Its handler checks keys,
// channels and commands.
func (s *frontEnd) authorizeOp(op wire.Op) error {
	user := s.conn.Login.User
	allowed := true
	switch op {
	case wire.OpPing, wire.OpTopology, wire.OpCommand: // the first two are needed to connect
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

// authorizeGuest returns auth.ErrLoading for all requests that a guest may not make: see auth.User.Guest.
func (s *frontEnd) authorizeGuest(req *wire.Request) error {
	local := req.Flags&wire.FlagConsistency != 0 && req.Consistency == wire.Local
	allowed := false
	switch req.Op {
	case wire.OpPing, wire.OpStats:
		return nil
	case wire.OpTopology:
		// Until a starting node knows the other members, its topology is that of a single server. A client that
		// believed this would not try its other addresses.
		if t, _ := s.conn.Topology(); len(t.Nodes) > 1 || s.conn.UsesProxy() {
			return nil
		}
	case wire.OpGet, wire.OpGetBatch, wire.OpScan:
		allowed = local
	case wire.OpCommand:
		allowed = local && req.OpFlags == wire.CommandReads
	case wire.OpAdmin:
		var r wire.AdminRequest
		allowed = r.Decode(req.Body) == nil && r.Reads()
	}
	if !allowed || !s.conn.Login.IsolatedGuest() {
		return auth.ErrLoading
	}
	return nil
}
