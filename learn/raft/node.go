package raft

import (
	"math/rand/v2"
	"slices"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Config connects a node to its environment: the disk, the network and the key-value table.
type Config struct {
	ID, Nodes int
	// Rand must produce different numbers after each restart, because the node uses it to generate
	// session IDs.
	Rand  *rand.Rand
	Parts Parts

	Records []Record // the records on disk
	State   State    // the initial state if Parts.Storage is nil

	Save  func(Record) // must not return until the record is durable
	Send  func(Message)
	Apply func(data []byte) protocol.Reply // executes a committed write; the table is initially empty

	// These fields are needed only with Parts.Snapshots.
	Snapshot     Snapshot               // the snapshot on disk, if any
	SaveSnapshot func(Snapshot, Record) // atomically replaces the snapshot and all records on disk
	Table        func() string          // encodes the table
	Restore      func(table string)     // replaces the table

	Voters Set // the initial configuration for Parts.Membership; defaults to all nodes
}

// Node combines the parts into a working member of a Raft cluster. A part is one piece of the
// algorithm, such as elections or log replication, that the student writes in one step of the
// course. The parts share the embedded Core, which holds the term, the log and the commit index,
// and they perform no I/O themselves. A part is nil until the student reaches its step, so only
// election is always present.
//
// The node passes ticks, messages and client requests to the parts. After each of these events, it
// saves any changed state, applies newly committed entries, and sends the queued messages.
type Node struct {
	Core
	config Config

	election    Election
	replication Replication
	storage     Storage
	reads       Reads
	sessions    Sessions
	snapshots   Snapshots

	savedSnapshot Snapshot // the snapshot on disk
	lastHeartbeat int      // the tick in which the last heartbeat arrived

	ledTerm int // the last term in which the parts' Lead methods were called
	applied int // the index of the last applied entry

	ticks    int
	writes   []*session
	readers  []reader
	lastRead int // the ID of the most recent read
}

// NewNode recovers a node's state from config and starts the node as a follower.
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
	if parts.Snapshots != nil {
		n.recoverSnapshot()
	}
	n.peers = (n.allNodes() &^ NewSet(n.ID)).IDs()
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
	if parts.Snapshots != nil {
		n.snapshots = parts.Snapshots(&n.Core)
		n.sessions = n.snapshots
		n.loadSnapshot()
	}
	if parts.Membership != nil {
		n.membership = parts.Membership(&n.Core, n.replication.Propose)
		n.updatePeers()
	}
	return n
}

// Tick advances the node's clock by one tick.
func (n *Node) Tick() {
	n.ticks++
	if n.snapshots != nil {
		n.compact()
	}
	if n.membership != nil && n.Role == Leader {
		n.membership.Advance()
		n.updatePeers()
	}
	if n.membership == nil || n.Role == Leader || n.membership.MayCampaign() {
		n.election.Tick()
	}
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
	if n.Ignores(m) {
		return
	}
	if n.membership != nil {
		n.stepMembership(m)
	}
	n.election.Step(m)
	n.noticeLeadership()
	if n.snapshots != nil {
		m = n.filterIncoming(m)
	}
	isReply := m.Kind == AppendReply || m.Kind == ConfirmReply
	// Drop replies from nodes that have left the configuration, because the parts may no longer
	// track them. Kind is 0 if the snapshot part has consumed the message.
	fromFormerPeer := isReply && !slices.Contains(n.peers, m.From)
	if m.Kind != 0 && !fromFormerPeer {
		n.deliver(m)
	}
	n.updatePeers()
	n.flush()
}

// deliver passes a message to the remaining parts, after the election and snapshot parts have seen
// it.
func (n *Node) deliver(m Message) {
	if n.replication != nil {
		n.replication.Step(m)
	}
	if n.reads != nil {
		n.reads.Step(m)
	}
	if n.membership != nil {
		n.membership.Step(m)
	}
	n.stepClient(m)
}

// Propose appends a command to the log if the node is the leader. It does not report the outcome;
// use Write if you need a reply.
func (n *Node) Propose(command Command) {
	if n.Role == Leader {
		n.replication.Propose(command)
		n.flush()
	}
}

// noticeLeadership calls the parts' Lead methods if the node has just won an election.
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
	if n.membership != nil {
		n.membership.Lead()
	}
}

// flush carries out the parts' decisions: it saves the state, applies committed entries, completes
// the reads that are ready, and sends the queued messages. The state must be saved before anything
// is sent, because a message is a promise. A node that has granted a vote or accepted an entry must
// still remember that after a crash.
func (n *Node) flush() {
	n.save()
	for n.sessions != nil && n.applied < min(n.Commit, n.LastIndex()) {
		n.applied++
		n.apply(n.Log[n.applied].Command)
	}
	if n.reads != nil {
		saved := n.LastIndex()
		n.completeReads()
		// Reads.Ready proposed an entry, which must be saved too.
		if n.LastIndex() > saved {
			n.save()
		}
	}
	for _, m := range n.outbox {
		if n.snapshots != nil {
			from, term := m.From, m.Term
			m = n.snapshots.Outgoing(m)
			m.From = from
			m.Term = term
		}
		n.config.Send(m)
	}
	n.outbox = n.outbox[:0]
}

// save writes any changes to the node's durable state to disk.
func (n *Node) save() {
	if n.storage == nil {
		return
	}
	if n.Snapshot != n.savedSnapshot {
		n.saveSnapshot()
	} else if record, changed := n.storage.Changes(n.stateAfterSnapshot()); changed {
		n.config.Save(record)
	}
}
