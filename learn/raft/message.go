package raft

import (
	"fmt"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Kind identifies the type of a message.
type Kind int

// The message kinds. Each comment names the step of the course that introduces the kind and the
// fields that it uses.
//
// VoteRequest and Append correspond to RequestVote and AppendEntries in the Raft paper, except that
// heartbeats have a kind of their own. Before a leader serves a read, it sends Confirm to check
// that a majority still accepts its term.
const (
	VoteRequest Kind = iota + 1 // step 11: LastIndex, LastTerm
	VoteReply                   // step 11: OK
	Heartbeat                   // step 11: no fields and no reply

	Append      // step 12: PrevIndex, PrevTerm, Entries, Commit
	AppendReply // step 12: OK, Index

	Confirm      // step 13: Round
	ConfirmReply // step 13: Round

	Forward // a write that is forwarded to the leader; handled by Node
	Result  // the reply to Forward; handled by Node

	InstallSnapshot // step 16: Snapshot; the reply is an AppendReply
	NewerTerm       // step 17: the reply to a Heartbeat from an older term; sent by Node
)

// Message is a message from one node to another. Its Kind determines which of the other fields are
// used.
type Message struct {
	Kind     Kind
	From, To int
	Term     int // the sender's term

	LastIndex, LastTerm int // the candidate's last entry
	PrevIndex, PrevTerm int // the entry that precedes Entries in the leader's log
	Entries             []Entry
	Commit              int // the leader's commit index

	// OK reports whether the vote was granted or the entries were accepted.
	OK bool
	// If OK is true, Index is the index up to which the follower's log matches the leader's.
	// Otherwise, it can carry any hint that you choose.
	Index int
	// Round numbers a leader's Confirm messages, and is echoed in each reply. It lets the leader
	// ignore confirmations that were sent before a read arrived.
	Round int

	Snapshot Snapshot

	// Command is the client's write in a Forward. In a Result, it identifies the write that Reply
	// belongs to.
	Command Command
	Reply   protocol.Reply
}

// String formats the message for a diagram. The notation "2@1" means the entry with index 2 and
// term 1.
func (m Message) String() string {
	yesNo := map[bool]string{true: "yes", false: "no"}[m.OK]
	switch m.Kind {
	case 0:
		return "no message"
	case VoteRequest:
		return fmt.Sprintf("VoteRequest(term %d, last entry %d@%d)", m.Term, m.LastIndex, m.LastTerm)
	case VoteReply:
		return fmt.Sprintf("VoteReply(term %d, %s)", m.Term, yesNo)
	case Heartbeat:
		return fmt.Sprintf("Heartbeat(term %d)", m.Term)
	case Append:
		return fmt.Sprintf("Append(term %d, after %d@%d, entries %v, commit %d)",
			m.Term, m.PrevIndex, m.PrevTerm, Terms(m.Entries), m.Commit)
	case AppendReply:
		return fmt.Sprintf("AppendReply(term %d, %s, index %d)", m.Term, yesNo, m.Index)
	case Confirm:
		return fmt.Sprintf("Confirm(term %d, round %d)", m.Term, m.Round)
	case ConfirmReply:
		return fmt.Sprintf("ConfirmReply(term %d, round %d)", m.Term, m.Round)
	case InstallSnapshot:
		return fmt.Sprintf("InstallSnapshot(term %d, up to %d@%d)", m.Term, m.Snapshot.Index, m.Snapshot.Term)
	case NewerTerm:
		return fmt.Sprintf("NewerTerm(term %d)", m.Term)
	case Forward:
		return fmt.Sprintf("Forward(%q, seq %d)", m.Command.Data, m.Command.Seq)
	case Result:
		return fmt.Sprintf("Result(seq %d, %v)", m.Command.Seq, m.Reply)
	}
	return fmt.Sprintf("a message of kind %d", m.Kind)
}

// Routine reports whether a diagram may omit the message when it does not change the receiver's
// state.
func (m Message) Routine() bool {
	return m.Kind == Heartbeat || (m.Kind == Append && len(m.Entries) == 0) || (m.Kind == AppendReply && m.OK)
}
