package world

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// FirstClient is the value of Event.Place for the first client. Nodes are numbered from 1.
const FirstClient = 101

// An Event records something that happened during a run with [Config.Observe] set.
type Event struct {
	At    time.Duration // time since the start of the run
	Place int           // the node or client, or 0 for the whole cluster
	What  any           // one of the types below
}

// These events concern the cluster and its machines.
type (
	// Phase marks the start of a phase of the run. The phase in which a scenario plays is named
	// "scenario".
	Phase string
	// Fault marks the start or end of a fault. Only Name is set for a random fault.
	Fault struct {
		Name  string
		Index int // position in Scenario.Faults
		Peer  int
		Ends  bool
	}
	// FaultFailed reports that a scenario's fault could not be injected, which is a mistake in the
	// scenario rather than a bug in VegaDB.
	FaultFailed struct {
		Index  int // position in Scenario.Faults
		Reason string
	}
	// Process reports that a node's process has started or exited.
	Process struct{ Up bool }
	// Ready reports that a node has loaded its data.
	Ready struct{}
	// Fatal reports that a node in a scenario has exited with a fatal error.
	Fatal struct {
		Text     string
		Starting bool
	}
	// Halted reports that a replica has halted because its log conflicts with its leader's.
	Halted struct{}
	// HeldBack reports that a node has begun to decline leadership.
	HeldBack struct{ Cause fitness.Cause }
	// Snapshot reports that a node in a scenario has stored a new snapshot of its partition.
	Snapshot struct {
		Index    uint64
		Received bool // whether it came from the leader
	}
)

// These events concern the partitions' Raft groups.
type (
	// Replica reports the new state of a node's replica. If the node has removed the replica, all
	// numbers except Group are zero.
	Replica struct {
		Group                         uint32
		Leads, HasLeader              bool
		Term                          uint64
		Last, Synced, Commit, Applied uint64 // log indexes
	}
	// Appended lists entries that a node has appended to its log together.
	Appended []Entry
	// Applied reports that a node has applied an entry. Key is the entry's first key, and Value is
	// that key's new value if it is a string.
	Applied struct {
		Entry
		Key, Value string
	}
	// Participated reports that a replica has applied a message from a coordinator.
	Participated struct {
		Partition int
		Message   txn.Message
		Locked    bool     // whether a transaction batch is now pending
		Values    []string // values of the scenario's accounts, where this partition stores them
	}
	// Members reports the nodes in a group when a new configuration is first applied. Outgoing
	// lists the old voters of a joint configuration.
	Members struct {
		Group                      uint32
		Voters, Learners, Outgoing []int
	}
)

// Entry identifies an entry in a group's log.
type Entry struct {
	Group uint32
	Index uint64
	Write Write
}

// Write is the idempotency key of a client's write. The zero value means that there is no key.
type Write struct {
	Session  [16]byte
	Sequence uint64
}

// Message describes the delivery of a message. The enclosing [Event] holds the sender and the time
// at which the message was sent.
type Message struct {
	To      int
	Arrived time.Duration // zero if the message never arrived
}

// These events represent messages. Event.What holds a pointer to one of these types.
type (
	// Frame carries Raft messages from one node to another. Use replica.DecodeMessages to decode
	// Data. A frame counts as arrived when the receiving node reads it, which for heartbeats
	// happens on the next tick.
	Frame struct {
		Message
		Data []byte
	}
	// Exchange is a message from a coordinator to another node, or the response to such a message.
	Exchange struct {
		Message
		Partition int
		Request   txn.Message
		Answer    *txn.Reply // nil if this is the request
	}
	// Request is one attempt by a client to get, put, delete or increment a key, or to access a
	// scenario's accounts.
	Request struct {
		Message
		Op         wire.Op
		Key, Value string
		Write      Write
	}
	// Response is a node's reply to a Request.
	Response struct {
		Message
		Request *Request
		Status  wire.Status
		Value   string // the result of a get or an increment
	}
)

// These events concern clients.
type (
	// Call marks the start of an operation. In a scenario, the operation belongs to Step, and
	// Repetition counts the step's earlier operations.
	Call struct {
		Op         lincheck.Op
		Step       Step
		Repetition int
	}
	// Return marks the completion of an operation, after any retries.
	Return lincheck.Op
	// Timeout reports that a scenario's client did not receive a response within [ClientTimeout].
	// The value is the node that failed to respond.
	Timeout int
	// Skipped reports that a scenario's client has stopped because it did not get a lock. The value
	// is the number of operations that it leaves out.
	Skipped int
)
