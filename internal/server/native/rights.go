package native

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// auditOp logs a native request that flushes, or changes the cluster.
func (s *frontEnd) auditOp(req *wire.Request) {
	switch req.Op {
	case wire.OpFlush, wire.OpSnapshot:
		s.conn.Login.AuditOperation("native."+req.Op.Name(), "")
	case wire.OpAdmin:
		var r wire.AdminRequest
		if r.Decode(req.Body) == nil && !r.Reads() {
			s.conn.Login.AuditOperation("native.admin", strings.TrimSpace(string(r.Op)+" "+r.Key+r.Node))
		}
	}
}

// accessOf returns the access of a native operation. Its handler checks the keys.
func accessOf(op wire.Op) command.Access {
	switch op {
	case wire.OpGet, wire.OpGetBatch, wire.OpScan, wire.OpCount, wire.OpWatch,
		wire.OpPing, wire.OpStats, wire.OpTopology:
		return command.AccessRead
	case wire.OpCommand:
		return command.AccessRun
	case wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist,
		wire.OpWriteBatch, wire.OpPublish:
		return command.AccessWrite
	}
	return command.AccessAdmin
}

// permitOp returns an error if the user's role does not allow a native operation.
func (s *frontEnd) permitOp(op wire.Op) error {
	switch user := s.conn.Login.CurrentUser(); {
	case user == nil:
		return request.ErrUserRemoved
	case !request.Grants(user, accessOf(op)):
		return errRoleDenied
	case op == wire.OpPublish && !user.HasCategory("pubsub"), op == wire.OpStats && !user.HasWholeRole():
		return errRoleDenied
	}
	return nil
}
