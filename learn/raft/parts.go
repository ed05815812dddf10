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
