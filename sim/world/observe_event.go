package world

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// FirstClient is the place of the first client in events. Nodes have the places 1, 2, …
const FirstClient = 101

// Event is something that has happened in a run with [Config.Observe].
type Event struct {
	At    time.Duration // since the start of the run
	Place int           // a node or a client; 0: the whole cluster
	What  any           // one of the types below
}

// Events of the cluster and its machines.
type (
	// Phase is the beginning of a phase of the run, or of the "scenario".
	Phase string
	// Fault is the beginning or the end of a fault. Only those of a scenario have a peer and an end.
	Fault struct {
		Name string
		Peer int
		Ends bool
	}
	// Process is the start or the end of a node's process.
	Process struct{ Up bool }
	// Ready is a node that has loaded its data.
	Ready struct{}
	// Fatal is the error with which a node of a scenario ends itself.
	Fatal struct {
		Text     string
		Starting bool
	}
	// Halted is a replica that contradicts its leader, and has halted.
	Halted struct{}
	// Snapshot is the index of a snapshot that a node of a scenario has written of its partition.
	Snapshot uint64
)

// Events of the partitions' Raft groups.
type (
	// Replica is the new state of a node's replica. All numbers except Group are 0 if the node has dropped it.
	Replica struct {
		Group                         uint32
		Leads, HasLeader              bool
		Term                          uint64
		Last, Synced, Commit, Applied uint64 // indexes of the log
	}
	// Appended are the entries that a node appends to its log together.
	Appended []Entry
	// Applied is an entry that a node has applied, with the new value of its first key, if that holds a string.
	Applied struct {
		Entry
		Key, Value string
	}
	// Participated is a message of a coordinator that a replica has applied.
	Participated struct {
		Partition int
		Message   txn.Message
		Locked    bool     // a batch is pending afterwards
		Values    []string // of the scenario's accounts, as far as the partition has them
	}
	// Members are the nodes of a group, when the first replica applies a new configuration.
	// Outgoing are the old voters of a joint one.
	Members struct {
		Group                      uint32
		Voters, Learners, Outgoing []int
	}
)

// Entry is an entry of a group's log.
type Entry struct {
	Group uint32
	Index uint64
	Write Write
}

// Write is the idempotency key of a client's write; zero: none.
type Write struct {
	Session  [16]byte
	Sequence uint64
}

// Message is the way of a message. Its event has the sender and the time of sending.
type Message struct {
	To      int
	Arrived time.Duration // 0: never
}

// Messages. Their events hold pointers.
type (
	// Frame holds messages between two nodes, for replica.DecodeMessages. It arrives when the node
	// reads it: heartbeats wait for the next tick.
	Frame struct {
		Message
		Data []byte
	}
	// Exchange is a coordinator's message to another node, or the answer to it.
	Exchange struct {
		Message
		Partition int
		Request   txn.Message
		Answer    *txn.Answer // nil: it is the request
	}
	// Request is a client's attempt to get, put, delete or increment a key, or to use the accounts.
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
		Value   string // of a get or an increment
	}
)

// Events of clients.
type (
	// Call is the beginning of an operation, and Return its end after all attempts.
	Call   history.Op
	Return history.Op
	// Timeout is the node that has not answered a client of a scenario within [ClientTimeout].
	Timeout int
)
