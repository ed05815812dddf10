package server

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// The audit log: each command of command.AccessAdmin leaves a line with its user and address. The
// line is written before the command runs, so that a crash or a lost reply cannot suppress it.

// auditMessage is the message of all those lines.
const auditMessage = "administrative command"

// auditBytes limits each text from a client in a line.
const auditBytes = 256

// audit logs a command that the session may run, if it is for administrators.
func (s *Session) audit(spec *command.Spec, args [][]byte) {
	if spec.Access == command.AccessAdmin {
		s.auditAs(spec.FullName(), subjectOf(spec, args))
	}
}

// auditAs logs an operation, unless the node that forwards it has done so.
func (s *Session) auditAs(name, subject string) {
	if !s.state.FromNode {
		s.logAudit(name, subject, nil)
	}
}

// auditOp logs a native request that flushes, or changes the cluster.
func (s *nativeSession) auditOp(req *wire.Request) {
	switch req.Op {
	case wire.OpFlush, wire.OpSnapshot:
		s.auditAs("native."+req.Op.Name(), "")
	case wire.OpAdmin:
		var r wire.AdminRequest
		if r.Decode(req.Body) == nil && !r.Reads() {
			s.auditAs("native.admin", strings.TrimSpace(string(r.Op)+" "+r.Key+r.Node))
		}
	}
}

// logAudit writes a line. claimed is the client of a proxy port or router, from VEGA AS; nil: none. It is
// safe for concurrent use.
func (s *Session) logAudit(name, subject string, claimed *request.Origin) {
	attrs := []any{"command", name}
	if subject != "" {
		attrs = append(attrs, "subject", shortened(subject))
	}
	user, remote := "", shownAddr(s.remote)
	if u := s.meta.user.Load(); u != nil {
		user = u.Name
	}
	if s.state.FromNode {
		remote = "proxy port"
	}
	if claimed == nil {
		attrs = append(attrs, "user", user, "remote", remote)
	} else { // any administrator can send VEGA AS, so the line names the sender, too
		attrs = append(attrs, "user", shortened(claimed.User), "remote", shortened(claimed.Address),
			"via_user", user, "via", remote)
	}
	s.srv.logger.Info(auditMessage, attrs...)
}

func shortened(text string) string { return resp.OneLine([]byte(text[:min(len(text), auditBytes)])) }

// subjectOf returns the users or settings that a command changes. It leaves out rules and values,
// because they may be passwords.
func subjectOf(spec *command.Spec, args [][]byte) string {
	step := 1
	switch spec.FullName() {
	case "acl|setuser":
		args = args[:3]
	case "config|set":
		step = 2
	case "acl|deluser":
	default:
		return ""
	}
	var names []byte
	for i := 2; i < len(args) && len(names) < auditBytes; i += step {
		names = append(append(names, args[i][:min(len(args[i]), auditBytes)]...), ' ')
	}
	return strings.TrimSpace(string(names))
}
