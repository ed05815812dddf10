package statemachine

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
)

// Summarize describes the commands that the group's next entry executes. For a two-phase commit
// message, these are the transaction's writes in this group, and participants lists all of the
// transaction's partitions. It may also be called after Apply has panicked.
func (g *Group) Summarize(entry []byte) (commands []command.Summary, participants []int) {
	message, _ := command.TransactionOf(entry)
	m, _ := txn.Decode(message)
	switch m := m.(type) {
	case *txn.Prepare:
		entry = m.Body
		participants = m.Participants
	case *txn.Finish:
		if tx := g.participant.prepared; m.Commit && g.participant.isPrepared(m.ID) {
			entry = tx.writes
			participants = tx.locks.Participants
		}
	}
	return g.applier.Commands().Summarize(entry), participants
}

// Replacement returns the entry to apply in place of one that an operator has dropped, or nil if
// nothing needs to be applied. A dropped commit becomes an abort, because the transaction would
// otherwise keep its locks and be committed later.
func Replacement(entry []byte) []byte {
	message, _ := command.TransactionOf(entry)
	m, _ := txn.Decode(message)
	finish, ok := m.(*txn.Finish)
	if !ok || !finish.Commit {
		return nil
	}
	finish.Commit = false
	return command.AppendTransaction(slices.Clone(entry[:command.HeaderBytes]), finish.Append(nil))
}
