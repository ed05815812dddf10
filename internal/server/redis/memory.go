package redis

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// cost returns the memory used by the transaction, including the copies that EXEC will make.
func (t *transaction) cost() int { return 3*t.bytes + len(t.queue)*session.ItemBytes }

// reserveForCommand charges the connection's memory account for a command that it does not already
// cover. It returns true if the command may proceed.
//
// If memory is short while earlier commands are pending, the command is postponed, because
// completing them frees memory. If none are pending, it is rejected with an error, which also fails
// or discards any open transaction. In both cases, reserveForCommand returns false.
func (s *frontEnd) reserveForCommand(spec *command.Spec, args [][]byte) bool {
	memory := &s.conn.Memory
	if s.hasPending() && s.shared.LowOnBuffers() {
		s.postpone(args)
		return false
	}
	queued := s.transaction.open && !spec.Has(command.EndsTransaction)
	// A small command that runs immediately and retains nothing needs no charge.
	if memory.Request <= session.SmallRequest && !queued && spec.Tag != command.TagWatch && !s.hasPending() {
		return true
	}
	extra := 0
	switch {
	case queued || spec.Tag == command.TagWatch: // transaction.cost will exceed RequestCost
		extra = memory.Request / 2
	case spec.Wait != nil: // block charges the request twice
		extra = memory.Request
	}
	err := memory.Charge(extra)
	switch {
	case err == nil:
		return true
	case s.hasPending():
		s.postpone(args)
		return false
	// The command could not be queued, so the transaction must abort at EXEC.
	case queued:
		s.transaction.fail()
	// The rejected command, such as EXEC, would have ended the transaction, so end it here.
	case s.transaction.open:
		s.dropTransaction()
	}
	s.replyError(spec, err)
	return false
}

// fail marks the transaction as broken, so that EXEC will abort, and frees its queued commands.
func (t *transaction) fail() { *t = transaction{open: true, aborted: true, database: t.database} }
