package gossip

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// Vector maps each node ID to a number. A missing node counts as 0.
type Vector map[int]int

// Timestamped is a last-write-wins value.
type Timestamped struct {
	Value string
	Time  int // clock reading of the node that accepted the write; at least 1
	Node  int // the node that accepted the write
}

// Version represents one write to a key. It is immutable once Put has created it.
type Version struct {
	Value string

	// Node and Number together identify the write. The literature calls this pair a dot.
	Node   int // the node that accepted the write
	Number int // 1 for that node's first write to this key, 2 for its second, and so on

	// Seen is the version vector that the client had read before writing. For example, Seen[2] = 3
	// means that the client knew about node 2's first three writes to this key, and that this
	// version replaces them.
	Seen Vector
}

// Counter is a number that all nodes can update concurrently. Both vectors are nil in a new
// counter.
type Counter struct {
	Added      Vector // the total that each node has added
	Subtracted Vector // the total that each node has subtracted, as a positive number
}

// State holds all of a node's data, by key.
type State struct {
	Timestamped map[string]Timestamped
	Versions    map[string][]Version // in any order
	Counters    map[string]Counter
}

// Clone returns a deep copy of s. The three maps in the copy are never nil.
func (s State) Clone() State {
	c := State{map[string]Timestamped{}, map[string][]Version{}, map[string]Counter{}}
	maps.Copy(c.Timestamped, s.Timestamped)
	for key, versions := range s.Versions {
		c.Versions[key] = slices.Clone(versions)
		for i, version := range versions {
			c.Versions[key][i].Seen = maps.Clone(version.Seen)
		}
	}
	for key, counter := range s.Counters {
		c.Counters[key] = Counter{maps.Clone(counter.Added), maps.Clone(counter.Subtracted)}
	}
	return c
}

// Message carries its sender's entire state.
type Message struct {
	From, To int
	IsReply  bool
	State    State
}

func (m Message) String() string {
	if m.IsReply {
		return "reply to gossip"
	}
	return "gossip"
}

// Routine marks gossip as routine traffic, so that diagrams can omit the messages that change
// nothing.
func (m Message) Routine() bool { return true }

// Node is one replica of the store.
type Node struct {
	ID    int        // from 1 to Nodes
	Nodes int        // at least 2
	Rand  *rand.Rand // use only this source of randomness, so that runs are reproducible
	State State

	network func(Message)
}

// NewNode returns an empty node that sends its messages by calling network.
func NewNode(id, nodes int, random *rand.Rand, network func(Message)) *Node {
	return &Node{ID: id, Nodes: nodes, Rand: random, State: State{}.Clone(), network: network}
}

// send sends a copy of the node's state. The network may lose, delay, reorder or duplicate it.
func (n *Node) send(to int, isReply bool) {
	n.network(Message{From: n.ID, To: to, IsReply: isReply, State: n.State.Clone()})
}

// Last returns the value from the winning call to Set, or "" if the node has not seen any.
func (n *Node) Last(key string) string {
	return n.State.Timestamped[key].Value
}
