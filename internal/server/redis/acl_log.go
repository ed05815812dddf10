package redis

import (
	"errors"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file implements ACL LOG, the list of recent permission denials, in the same format as Redis.
// Each entry describes what was denied, whether it happened inside a transaction, and which client
// sent the command.

// recordDenial adds an entry to the ACL LOG if err is a permission denial.
func recordDenial(s *frontEnd, err error, spec *command.Spec) {
	denial, ok := errors.AsType[*auth.Denial](err)
	if !ok {
		return
	}
	context := session.AtTopLevel
	if s.transaction.open {
		context = session.InTransaction
	}
	// The entry includes the client's CLIENT LIST line, which must show the denied command. Record
	// the command, and have publishActivity copy it to the state from which that line is built. IDs
	// are stored plus one, so that zero means no command.
	s.lastCommand = spec.ID + 1
	s.publishActivity()
	s.conn.Login.NoteDenial(denial, context)
}

// DescribeClient returns a session's CLIENT LIST line. It is safe for concurrent use.
func DescribeClient(conn *session.Session) string {
	c := Describe(conn)
	return strings.TrimSpace(c.Line(conn.Shared.NowMs()))
}

// isACLLogQuery reports whether cmd is an ACL LOG that only lists entries. The command table cannot
// tell it from ACL LOG RESET.
func (s *frontEnd) isACLLogQuery(cmd call) bool {
	return cmd.spec == s.service.aclLog && !resp.EqualFold(cmd.args[len(cmd.args)-1], "reset")
}

// handleACLLog executes ACL LOG [count | RESET]. It lists the most recent denials, 10 by default.
func handleACLLog(s *frontEnd, cmd call) {
	if len(cmd.args) == 3 && resp.EqualFold(cmd.args[2], "reset") {
		s.shared.Access.ACLLog.Reset()
		s.out.OK()
		return
	}
	count, err := parseACLNumber(cmd.args, 10)
	if err != nil {
		s.out.Error(err)
		return
	}
	entries := s.shared.Access.ACLLog.Newest(max(count, 0))
	s.out.Array(len(entries))
	for _, r := range entries {
		s.out.Pairs(
			"count", r.Count,
			"reason", r.Reason,
			"context", r.Context,
			"object", r.Object,
			"username", r.User,
			// Pairs writes alternating names and values, and calls a function value to let it write
			// itself. The times are in Unix milliseconds.
			"age-seconds", func() { s.out.Double(float64(max(s.conn.Now-r.Latest, 0)) / 1000) },
			"client-info", r.Client,
			"entry-id", r.ID,
			"timestamp-created", r.First,
			"timestamp-last-updated", r.Latest,
		)
	}
}
