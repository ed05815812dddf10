package raft

import "github.com/prakashpandey/vegadb/learn/01-protocol/protocol"

// Parts holds the constructors for a node's parts, which are called every time the node starts. A
// part is one piece of the Raft algorithm that the student writes in one step of the course. The
// constructors for steps that you have not reached yet may be nil.
//
// The parts share a Core, which holds the node's Raft state (Term, Vote, Role, Leader, Log and
// Commit) and queues its outgoing messages. The node calls a part's Tick method when a unit of time
// has passed, and its Step method when a message arrives. "The table" below is the key-value state
// machine to which committed writes are applied.
type Parts struct {
	Election    func(*Core) Election
	Replication func(*Core) Replication
	Storage     func() Storage
	Reads       func(core *Core, propose func(Command)) Reads
	Sessions    func() Sessions
	Snapshots   func(*Core) Snapshots
	Membership  func(core *Core, propose func(Command)) Membership
}

// Election is the part that owns Term, Vote, Role and Leader. Its Tick and Step methods are called
// before the corresponding methods of the other parts.
type Election interface {
	Tick()
	Step(Message)
}

// Replication is the part that owns Log and Commit.
type Replication interface {
	Tick()
	Step(Message)
	Lead()           // called when the node has just become the leader
	Propose(Command) // called only on the leader
}

// Storage decides what a node writes to its disk.
type Storage interface {
	// Recover is called once, before any call to Changes. It receives all the records that were
	// ever saved, oldest first, and returns the state that they describe.
	Recover([]Record) State
	// Changes is called after every tick, message and request. It returns a record to save, and
	// whether anything has changed. If so, the node makes the record durable before it sends any
	// message.
	Changes(State) (Record, bool)
}

// Reads decides when a leader may serve a read from its own table.
type Reads interface {
	Tick()
	Step(Message)
	// Lead is called when the node has just become the leader. All reads from earlier terms have
	// already been rejected.
	Lead()
	// Start is called on the leader when a read arrives.
	Start(id int)
	// Ready returns the IDs of the reads that may now be served. It must return each ID only once.
	// It is called only on the leader, after every tick, message and request, once all committed
	// entries have been applied.
	Ready() []int
}

// Sessions ensures that each write is executed at most once. It belongs to the state machine, so
// after a restart it is rebuilt by applying the log again.
type Sessions interface {
	// Apply is called for each committed write, in log order, and returns the write's reply.
	// Calling execute applies the write to the table.
	Apply(command Command, execute func() protocol.Reply) protocol.Reply
}

// Snapshots keeps the log short and sends a snapshot to any follower that needs discarded entries.
// It owns Core.Snapshot. Because every snapshot includes the sessions, this part also replaces
// Parts.Sessions.
type Snapshots interface {
	Sessions
	// Restore replaces the sessions with the ones encoded in a snapshot's Sessions field. The node
	// calls it whenever it loads a snapshot into its table, which happens at startup and after
	// Incoming has installed a snapshot.
	Restore(sessions string)
	// Compact is called at the start of every tick. applied is the index of the last applied entry,
	// and table returns the encoded table at that index. If Compact returns true, the node adopts
	// the returned snapshot and discards the entries that it covers.
	Compact(applied int, table func() string) (Snapshot, bool)
	// Outgoing is called for every message that the node is about to send, and returns the message to send.
	Outgoing(Message) Message
	// Incoming is called for every received message, after the election part has seen it. It
	// returns the message to pass to the remaining parts, or the zero Message to pass nothing.
	Incoming(Message) Message
}

// Membership derives the configuration from the log and the snapshot, and carries out changes on the leader.
type Membership interface {
	// At returns the configuration in effect at index, which is between Snapshot.Index and
	// LastIndex(), inclusive.
	At(index int) Configuration
	// Peers returns the other members of the current configuration, including the learners, in any order.
	Peers() []int
	// Quorum reports whether the nodes for which agrees returns true form a quorum in the current
	// configuration.
	Quorum(agrees func(id int) bool) bool
	// MayCampaign reports whether the node may start elections. While it returns false, the node's
	// election timer is paused.
	MayCampaign() bool

	// Lead is called when the node has just become the leader.
	Lead()
	// Step is called for each message that the replication part receives, after that part has
	// handled it.
	Step(Message)
	// Change begins a change to the given voters, or returns ErrChangeInProgress. It is called only on the leader.
	Change(voters Set) error
	// Advance performs the next step of a change, if one is due. It is called on the leader at the
	// start of every tick.
	Advance()
}
