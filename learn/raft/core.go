package raft

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

const (
	// HeartbeatTicks is the time between two heartbeats of a leader, and between two attempts to send anything.
	HeartbeatTicks = 3
	// ElectionTicks is the shortest election timeout. The longest is just below twice as much.
	ElectionTicks = 10
	// MaxEntries is the largest number of entries in one message.
	MaxEntries = 32
)

// Role is what a node currently does.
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
	Term    int // of the leader that created it
	Command Command
}

// Command is a write of a client. The zero value does nothing.
type Command struct {
	Origin int    // the node that waits for the reply
	Client uint64 // the session
	Seq    int    // counts the writes of the session, from 1
	Data   string

	Config Configuration // step 17: if it is not zero, the entry holds a configuration instead of a write
}

// State is what a node must remember after a crash.
type State struct {
	Term int
	Vote int     // the node that has this node's vote in Term, or 0
	Log  []Entry // Log[i] is the entry with index i. Log[0] is a placeholder with term 0, and is always there.
}

// LastIndex returns the index of the last entry, or 0 if there is only the placeholder.
func (s *State) LastIndex() int { return len(s.Log) - 1 }

// Core is the state that the parts of a node share. The grader judges a node by its Core and by its messages.
type Core struct {
	ID    int        // of this node, from 1 to Nodes
	Nodes int        // the number of nodes; in step 17, not all of them are members
	Rand  *rand.Rand // the only source of randomness that a part may use

	State
	Role   Role
	Leader int // the leader of Term, or 0 if it is not known
	Commit int // the highest index that is known to be committed; Snapshot.Index after a restart

	Snapshot Snapshot // step 16: replaces the start of the log, and survives a crash

	outbox     []Message
	peers      []int
	membership Membership // nil before step 17
}

// Peers returns the IDs of the other nodes. In step 17, they are the other members of the configuration.
func (c *Core) Peers() []int { return slices.Clone(c.peers) }

// Quorum reports whether enough nodes agree to make a decision. It calls agrees with the IDs of nodes, which may
// include this node's own ID. A quorum is a majority of all nodes, until step 17 supplies its own definition.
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

// Send queues a message for the node m.To. It fills in From and Term, and copies Entries. The message may be
// lost, delayed, overtaken or delivered twice.
func (c *Core) Send(m Message) {
	m.From = c.ID
	m.Term = c.Term
	m.Entries = slices.Clone(m.Entries)
	c.outbox = append(c.outbox, m)
}

// Record is one write to a node's disk. A crash keeps all of it or none of it. The disk only appends records.
type Record struct {
	Term, Vote int
	First      int // the index of Entries[0]
	Entries    []Entry
}

func (r Record) String() string {
	return fmt.Sprintf("term %d, vote %d, entries %v from index %d", r.Term, r.Vote, Terms(r.Entries), r.First)
}

// Terms returns the term of each entry. That is how diagrams show a log.
func Terms(entries []Entry) (terms []int) {
	for _, entry := range entries {
		terms = append(terms, entry.Term)
	}
	return terms
}
