package redis

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file makes server commands wait for memory, so that their handlers need no code for it. A
// command that only reports something runs as an attempt: if its reply is refused memory, the reply
// is discarded, and the handler runs again after a wait. Every other command runs exactly once, and
// its reply is charged even if that overdraws the budget.

// isReport reports whether a server command's handler may run any number of times. The command table
// treats a command as having effects unless it says otherwise. A few of the commands that qualify
// change their own connection, as CLIENT SETNAME does, but their replies are too short to be refused.
func isReport(spec *command.Spec) bool {
	switch {
	case spec.Access.Changes(), spec.Has(command.Subscribes), spec.Role == command.RoleControl:
		return false
	// PING and ECHO return only what the client has sent, which has been charged already.
	case spec.Role == command.RoleAnywhere:
		return false
	}
	return spec.Role != command.RoleRejected || spec.Scope != command.ScopeConnection // such as HELLO
}

// isDiagnostic reports whether a command is one with which an operator inspects a server, such as
// INFO or CLIENT LIST.
func isDiagnostic(spec *command.Spec) bool {
	return spec.Access == command.AccessInspect || spec.Scope == command.ScopeNode
}

// runHandler executes a server command. It returns a budget.Short if the command has to wait for memory
// and run again. The caller must pass the result to Memory.EndAttempt.
func (s *frontEnd) runHandler(cmd call) (short error) {
	handle := s.service.handlers[cmd.spec.ID]
	if !isReport(cmd.spec) && !s.isACLLogQuery(cmd) {
		handle(s, cmd)
		return nil
	}
	lease := s.conn.Memory.Lease()
	err := s.conn.Memory.BeginAttempt()
	if err == nil {
		if isDiagnostic(cmd.spec) {
			lease.UseReserve()
		}
		s.out.Begin(lease)
		s.inAttempt = true
		handle(s, cmd)
		err = s.endAttempt()
	}
	if _, isShort := err.(budget.Short); err != nil && !isShort {
		request.WriteError(s.out, err)
		return nil
	}
	return err
}

// endAttempt ends the attempt that runHandler has begun, unless that has been done already.
func (s *frontEnd) endAttempt() error {
	if !s.inAttempt {
		return nil
	}
	s.inAttempt = false
	return s.out.End()
}

// serveHandler executes a server command that is not part of a transaction. It returns false if the
// command has been postponed until there is memory for its reply.
func (s *frontEnd) serveHandler(cmd call) bool {
	// The handler may change state that the Request has copied, such as the selected database.
	s.conn.InvalidateRequest()
	short := s.runHandler(cmd)
	s.conn.Memory.EndAttempt(short)
	if short != nil {
		s.retrySoon(cmd.args)
	}
	return short == nil
}

// inBackground is Session.InBackground for a handler. The work of a report is repeated if its reply
// has to wait for memory.
func (s *frontEnd) inBackground(work func(context.Context, *resp.Writer) error) *session.PendingReply {
	if s.inAttempt {
		return s.conn.InBackground(session.Repeatable(work))
	}
	return s.conn.InBackground(work)
}
