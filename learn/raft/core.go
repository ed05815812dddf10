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
	Nodes int        // the size of the cluster
	Rand  *rand.Rand // the only source of randomness that a part may use

	State
	Role   Role
	Leader int // the leader of Term, or 0 if it is not known
	Commit int // the highest index that is known to be committed; 0 after a restart

	outbox []Message
}

// Peers returns the IDs of the other nodes.
func (c *Core) Peers() (peers []int) {
	for id := 1; id <= c.Nodes; id++ {
		if id != c.ID {
			peers = append(peers, id)
		}
	}
	return peers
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
