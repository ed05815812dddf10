package redis

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// cost returns the memory of a transaction, including the copies that EXEC makes.
func (t *transaction) cost() int { return 3*t.bytes + len(t.queue)*session.ItemBytes }

// reserveForCommand charges a RESP command that needs more than the account covers. It returns
// false if the command was refused, or has to wait for the replies to earlier ones.
func (s *frontEnd) reserveForCommand(spec *command.Spec, args [][]byte) bool {
	memory := &s.conn.Memory
	if s.hasPending() && s.shared.LowOnBuffers() {
		s.postpone(args)
		return false
	}
	queued := s.transaction.open && !spec.Has(command.EndsTransaction)
	if memory.Request <= session.SmallRequest && !queued && spec.Tag != command.TagWatch && !s.hasPending() {
		return true
	}
	more := 0
	switch {
	case queued || spec.Tag == command.TagWatch: // its part of transaction.cost is larger than RequestCost
		more = memory.Request / 2
	case spec.Wait != nil: // see block
		more = memory.Request
	}
	err := memory.Charge(more)
	switch {
	case err == nil:
		return true
	case s.hasPending():
		s.postpone(args)
		return false
	case queued:
		s.transaction.fail()
	case s.transaction.open:
		s.dropTransaction()
	}
	s.replyError(spec, err)
	return false
}

// fail frees the commands of a transaction that EXEC will not execute.
func (t *transaction) fail() { *t = transaction{open: true, broken: true, database: t.database} }
