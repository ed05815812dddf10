package raft

import "github.com/prakashpandey/vegadb/learn/01-protocol/protocol"

// Parts has the constructors of a node's parts. They are called at every start of the node. The parts of later
// steps may be nil.
type Parts struct {
	Election    func(*Core) Election
	Replication func(*Core) Replication
	Storage     func() Storage
	Reads       func(core *Core, propose func(Command)) Reads
	Sessions    func() Sessions
	Snapshots   func(*Core) Snapshots
	Membership  func(core *Core, propose func(Command)) Membership
}

// Election owns Term, Vote, Role and Leader. It gets every tick and every message before the other parts do.
type Election interface {
	Tick()
	Step(Message)
}

// Replication owns Log and Commit.
type Replication interface {
	Tick()
	Step(Message)
	Lead()           // the node has just become the leader
	Propose(Command) // called only while the node leads
}

// Storage decides what a node writes to its disk.
type Storage interface {
	// Recover is called once, first. It gets all records that were ever saved, oldest first.
	Recover([]Record) State
	// Changes is called after every tick, message and request. If it returns true, the record is made durable
	// before any message is sent.
	Changes(State) (Record, bool)
}

// Reads decides when a leader may answer a read from its own table.
type Reads interface {
	Tick()
	Step(Message)
	Lead()        // the node has just become the leader; the reads of earlier terms have been refused
	Start(id int) // a read has arrived; called only while the node leads
	// Ready returns the reads that may now be answered, each of them once. It is called only while the node
	// leads, after every tick, message and request, when all committed entries have been applied.
	Ready() []int
}

// Sessions executes each write at most once. It is a part of the state machine, so a restart rebuilds it.
type Sessions interface {
	// Apply is called for each committed write, in the order of the log. execute changes the table.
	Apply(command Command, execute func() protocol.Reply) protocol.Reply
}

// Snapshots keeps the log short, and sends a snapshot to a follower that needs discarded entries. It owns
// Core.Snapshot. The sessions are part of every snapshot, so it also takes the place of Parts.Sessions.
type Snapshots interface {
	Sessions
	// Restore replaces the sessions with those that a Snapshot.Sessions encodes. The node calls it whenever it
	// loads a snapshot into its table: at startup, and after Incoming has installed one.
	Restore(sessions string)
	// Compact is called at the start of every tick. The entries up to the index applied have been applied, and
	// table encodes the result. If Compact returns true, the node adopts the snapshot and discards its entries.
	Compact(applied int, table func() string) (Snapshot, bool)
	// Outgoing is called for every message that the node is about to send, and returns the message to send.
	Outgoing(Message) Message
	// Incoming is called for every message, after the election has seen it. It returns the message that the
	// other parts get, or the zero Message if they should get none.
	Incoming(Message) Message
}

// Membership derives the configuration from the log and the snapshot, and carries out changes on the leader.
type Membership interface {
	// At returns the configuration that is in effect at an index from Snapshot.Index to LastIndex().
	At(index int) Configuration
	// Peers returns the other members of the current configuration, including the learners, in any order.
	Peers() []int
	// Quorum reports whether the nodes for which agrees returns true may decide in the current configuration.
	Quorum(agrees func(id int) bool) bool
	// MayCampaign reports whether the node may start elections. While it may not, its election timer stands still.
	MayCampaign() bool

	// Lead is called when the node has just become the leader.
	Lead()
	// Step is called for the messages that the replication gets, after it has seen them.
	Step(Message)
	// Change begins a change to the given voters, or returns ErrChangeInProgress. It is called only on the leader.
	Change(voters Set) error
	// Advance takes the next step of a change, if one is due. It is called at the start of every tick of a leader.
	Advance()
}
