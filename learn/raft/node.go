package raft

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Config connects a node to the world.
type Config struct {
	ID, Nodes int
	Rand      *rand.Rand // must produce new numbers after a restart, because it names the sessions
	Parts     Parts

	Records []Record // the content of the disk
	State   State    // the state to start from if there is no Parts.Storage

	Save  func(Record) // returns when the record is durable
	Send  func(Message)
	Apply func(data []byte) protocol.Reply // executes a committed write; starts from an empty table
}

// Node joins the parts to a member of a Raft cluster.
type Node struct {
	Core
	config Config

	election    Election
	replication Replication
	storage     Storage
	reads       Reads
	sessions    Sessions

	ledTerm int // the last term for which the parts were told to lead
	applied int // the index of the last applied entry

	ticks    int
	writes   []*session
	readers  []reader
	lastRead int // the ID of the last read
}

// NewNode starts a node as a follower.
func NewNode(config Config) *Node {
	n := &Node{Core: Core{ID: config.ID, Nodes: config.Nodes, Rand: config.Rand, State: config.State}, config: config}
	parts := config.Parts
	if parts.Storage != nil {
		n.storage = parts.Storage()
		n.State = n.storage.Recover(config.Records)
	}
	if len(n.Log) == 0 {
		n.Log = []Entry{{}}
	}
	n.election = parts.Election(&n.Core)
	if parts.Replication != nil {
		n.replication = parts.Replication(&n.Core)
	}
	if parts.Reads != nil {
		n.reads = parts.Reads(&n.Core, n.replication.Propose)
	}
	if parts.Sessions != nil {
		n.sessions = parts.Sessions()
	}
	return n
}

// Tick advances the node's clock.
func (n *Node) Tick() {
	n.ticks++
	n.election.Tick()
	n.noticeLeadership()
	if n.replication != nil {
		n.replication.Tick()
	}
	if n.reads != nil {
		n.reads.Tick()
	}
	n.retryWrites()
	n.flush()
}

// Step handles a message from another node.
func (n *Node) Step(m Message) {
	n.election.Step(m)
	n.noticeLeadership()
	if n.replication != nil {
		n.replication.Step(m)
	}
	if n.reads != nil {
		n.reads.Step(m)
	}
	n.stepClient(m)
	n.flush()
}

// Propose adds a command to the log, if the node leads. Nothing reports the outcome: see Write for that.
func (n *Node) Propose(command Command) {
	if n.Role == Leader {
		n.replication.Propose(command)
		n.flush()
	}
}

func (n *Node) noticeLeadership() {
	if n.Role != Leader || n.ledTerm == n.Term {
		return
	}
	n.ledTerm = n.Term
	if n.replication != nil {
		n.replication.Lead()
	}
	if n.reads != nil {
		n.reads.Lead()
	}
}

// flush carries out what the parts have decided. The disk comes first, because a message is a promise: a node
// that has granted a vote or accepted an entry must still know that after a crash.
func (n *Node) flush() {
	n.save()
	for n.sessions != nil && n.applied < min(n.Commit, n.LastIndex()) {
		n.applied++
		n.apply(n.Log[n.applied].Command)
	}
	if n.reads != nil {
		saved := n.LastIndex()
		n.answerReads()
		if n.LastIndex() > saved { // Ready has proposed an entry.
			n.save()
		}
	}
	for _, m := range n.outbox {
		n.config.Send(m)
	}
	n.outbox = n.outbox[:0]
}

func (n *Node) save() {
	if n.storage == nil {
		return
	}
	if record, changed := n.storage.Changes(n.State); changed {
		n.config.Save(record)
	}
}
