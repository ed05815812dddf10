package raft

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

const (
	// HeartbeatTicks is the interval between a leader's heartbeats. It is also the interval for
	// resending other messages.
	HeartbeatTicks = 3
	// ElectionTicks is the minimum election timeout. Timeouts must be less than twice this value.
	ElectionTicks = 10
	// MaxEntries is the maximum number of entries in one message.
	MaxEntries = 32
)

// Role is a node's current role in the protocol.
type Role int

// The roles. Every node starts as a follower.
const (
	Follower Role = iota
	Candidate
	Leader
)

func (r Role) String() string { return [...]string{"follower", "candidate", "leader"}[r] }

// Entry is an element of the log. Entries can be compared with ==.
type Entry struct {
	Term    int // the term of the leader that created the entry
	Command Command
}

// Command is a client write, as it is stored in the log. The zero value is a no-op.
type Command struct {
	Origin int    // the node that is waiting for the reply
	Client uint64 // the session ID
	Seq    int    // the write's sequence number within the session, starting at 1
	Data   string

	// Config is used in step 17. If it is not zero, the entry holds a configuration instead of a
	// write.
	Config Configuration
}

// State is the part of a node's state that must survive a crash.
type State struct {
	Term int
	Vote int     // the candidate that this node voted for in Term, or 0 if it has not voted
	Log  []Entry // Log[i] is the entry with index i. Log[0] is always a placeholder with term 0.
}

// LastIndex returns the index of the last entry, or 0 if the log contains only the placeholder.
func (s *State) LastIndex() int { return len(s.Log) - 1 }

// Core is the state shared by all parts of a node. The grader checks a node by observing its Core
// and the messages that it sends.
type Core struct {
	ID    int        // this node's ID, from 1 to Nodes
	Nodes int        // the number of nodes; in step 17, not all of them are members
	Rand  *rand.Rand // the only source of randomness that a part may use

	State
	Role   Role
	Leader int // the leader in the current term, or 0 if unknown
	Commit int // the highest index known to be committed; reset to Snapshot.Index by a restart

	// Snapshot is used in step 16. It replaces the beginning of the log, and survives a crash.
	Snapshot Snapshot

	outbox     []Message
	peers      []int
	membership Membership // nil before step 17
}

// Peers returns the IDs of the other nodes. In step 17, it returns only the other members of the
// current configuration.
func (c *Core) Peers() []int { return slices.Clone(c.peers) }

// Quorum reports whether enough nodes agree to make a decision. It calls agrees for each node that
// counts, which may include this node. A quorum is a majority of all nodes, unless the Membership
// part from step 17 defines it differently.
func (c *Core) Quorum(agrees func(id int) bool) bool {
	if c.membership != nil {
		return c.membership.Quorum(agrees)
	}
	count := 0
	for id := 1; id <= c.Nodes; id++ {
		if agrees(id) {
			count++
		}
	}
	return count > c.Nodes/2
}

func (c *Core) allNodes() (all Set) {
	for id := 1; id <= c.Nodes; id++ {
		all |= NewSet(id)
	}
	return all
}

// Send queues a message for node m.To. It fills in From and Term, and copies Entries. The network
// may lose, delay, reorder or duplicate the message.
func (c *Core) Send(m Message) {
	m.From = c.ID
	m.Term = c.Term
	m.Entries = slices.Clone(m.Entries)
	c.outbox = append(c.outbox, m)
}

// Record is a single write to a node's disk. Records are only ever appended, and each append is
// atomic: after a crash, the record is either complete or absent.
type Record struct {
	Term, Vote int
	First      int // the index of Entries[0]
	Entries    []Entry
}

func (r Record) String() string {
	return fmt.Sprintf("term %d, vote %d, entries %v from index %d", r.Term, r.Vote, Terms(r.Entries), r.First)
}

// Terms returns the term of each entry. Diagrams use this form to display a log.
func Terms(entries []Entry) (terms []int) {
	for _, entry := range entries {
		terms = append(terms, entry.Term)
	}
	return terms
}
