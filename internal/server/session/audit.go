package session

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file implements the audit log. Every command with command.AccessAdmin is logged, along with
// the client's user and address. The line is written before the command runs, so that neither a
// crash nor a lost reply can suppress it.

// auditMessage is the log message used for all audit lines.
const auditMessage = "administrative command"

// AuditBytes is the maximum length of each client-supplied string in an audit line.
const AuditBytes = 256

// Audit writes an audit line if the command is an administrative one. It is called for commands
// that have passed the permission check.
func (l *Login) Audit(spec *command.Spec, args [][]byte) {
	if spec.Access == command.AccessAdmin {
		l.auditCommand(spec, args)
	}
}

func (l *Login) auditCommand(spec *command.Spec, args [][]byte) {
	l.AuditOperation(spec.FullName(), subjectOf(spec, args))
}

// AuditOperation writes an audit line for an operation, unless another node forwarded the operation
// and has therefore already logged it.
func (l *Login) AuditOperation(name, subject string) {
	if !l.session.State.FromNode {
		l.logAudit(name, subject, nil)
	}
}

// logAudit writes an audit line. If a node or router forwarded the request, claimed
// identifies the original client; otherwise it is nil. logAudit is safe for concurrent use.
func (l *Login) logAudit(name, subject string, claimed *request.Origin) {
	shared := l.session.Shared
	attrs := []any{"command", name}
	if subject != "" {
		subject = auditText(subject)
		attrs = append(attrs, "subject", subject)
	}
	user, remote := l.sender()
	if claimed == nil {
		attrs = append(attrs, "user", user, "remote", remote)
	} else { // any administrator can send FORWARD, so log the sender too
		attrs = append(attrs, "user", auditText(claimed.User), "remote", auditText(claimed.Address),
			"via_user", user, "via", remote)
	}
	shared.Logger.Info(auditMessage, attrs...)
	user, remote = l.author(claimed)
	shared.Access.Audited.Add(metrics.Event{
		At: shared.NowMs(), Kind: "command", Text: name, Subject: subject, User: user, Remote: remote,
	})
}

// sender returns the user and the address of the connection itself.
func (l *Login) sender() (user, remote string) {
	s := l.session
	if u := s.Status.user.Load(); u != nil {
		user = u.Name
	}
	if s.State.FromNode {
		return user, "another node"
	}
	return user, FormatAddr(s.RemoteAddr)
}

// author returns the user and the address to display for a request. If the request was forwarded
// on behalf of claimed, the address also names the sender.
func (l *Login) author(claimed *request.Origin) (user, remote string) {
	user, remote = l.sender()
	if claimed == nil {
		return user, remote
	}
	return auditText(claimed.User), auditText(claimed.Address) + ", via " + user + " at " + remote
}

// auditText truncates client-supplied text to AuditBytes and makes it fit on one log line.
func auditText(text string) string {
	if text == "" {
		return "" // the logger adds the quotes
	}
	return resp.OneLine(text[:min(len(text), AuditBytes)])
}

// subjectOf returns the names of the users or settings that a command changes. It omits ACL rules
// and setting values, which may contain passwords.
func subjectOf(spec *command.Spec, args [][]byte) string {
	// The names begin at args[2]. ACL SETUSER has one name followed by rules, CONFIG SET alternates
	// names and values, and ACL DELUSER has only names.
	step := 1
	switch spec.Tag {
	case command.TagACLSetUser:
		args = args[:3]
	case command.TagConfigSet:
		step = 2
	case command.TagACLDelUser:
	default:
		return ""
	}
	var names []byte
	for i := 2; i < len(args) && len(names) < AuditBytes; i += step {
		names = append(append(names, args[i][:min(len(args[i]), AuditBytes)]...), ' ')
	}
	return strings.TrimSpace(string(names))
}
