package redis

import (
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file charges RESP commands to the memory budget that all connections share (the buffer-limit
// setting). A command is charged before it runs, for every copy of its arguments that it will make.
// That amount is conn.Memory.Request(): twice the size of the request, plus an overhead for each
// argument.

// cost returns the memory used by the transaction. The arguments count three times: once in the
// queue, and twice for the copies that EXEC will make.
func (t *transaction) cost() int { return 3*t.bytes + len(t.queue)*session.ItemBytes }

// reserveForCommand raises the connection's charge when the existing charge is too small for a
// command. It returns true if the command may proceed.
//
// If memory is short while earlier commands are awaiting their replies, the command is postponed
// (set aside and retried later), because completing them frees memory. If there are none, it is
// rejected with an error, which also fails or discards any open transaction. In both cases,
// reserveForCommand returns false.
func (s *frontEnd) reserveForCommand(spec *command.Spec, args [][]byte) bool {
	memory := &s.conn.Memory
	if s.hasPending() && s.shared.Buffers.Low(0) {
		s.postpone(args)
		return false
	}
	queued := s.transaction.open && !spec.Has(command.EndsTransaction)
	// A small command that runs immediately and retains nothing needs no charge.
	if memory.Request() <= session.SmallRequest && !queued && spec.Tag != command.TagWatch && !s.hasPending() {
		return true
	}
	extra := 0
	switch {
	case queued || spec.Tag == command.TagWatch:
		// The transaction retains the arguments, so they count three times instead of twice.
		extra = memory.Request() / 2
	case spec.Wait != nil:
		// A blocking command, such as BLPOP, is charged twice while it waits.
		extra = memory.Request()
	}
	inTransaction := s.transaction.open // a failure discards all of its writes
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
	if err == budget.ErrWaited && (isWrite(spec) || inTransaction) {
		s.conn.State.SkipsWrites.Store(true)
	}
	s.replyError(spec, err)
	return false
}

// fail marks the transaction as broken, so that EXEC will abort, and frees its queued commands.
func (t *transaction) fail() { *t = transaction{open: true, aborted: true, database: t.database} }
