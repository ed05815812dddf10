package gossip

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// Vector has a number for each node. A node that is missing has the number 0.
type Vector map[int]int

// Timestamped is a value for which the last write wins.
type Timestamped struct {
	Value string
	Time  int // on the clock of the node that accepted the write; at least 1
	Node  int // that accepted the write
}

// Version is one write of a key. It never changes after Put has created it.
type Version struct {
	Value string

	// Together, Node and Number identify the write. Papers call this pair a dot.
	Node   int // that accepted the write
	Number int // 1 for that node's first write of this key, 2 for its second, and so on

	// Seen is the version vector that the client had read. Seen[2] = 3 means that the client knew of
	// node 2's first three writes of this key, and has replaced them.
	Seen Vector
}

// Counter is a number that all nodes can change at the same time. The vectors of a new counter are nil.
type Counter struct {
	Added      Vector // the total that each node has added
	Subtracted Vector // the total that each node has subtracted, as a positive number
}

// State is all the data of a node, by key.
type State struct {
	Timestamped map[string]Timestamped
	Versions    map[string][]Version // in any order
	Counters    map[string]Counter
}

// Clone returns a copy that shares no memory with s. Its three maps are never nil.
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

// Message carries the whole state of its sender.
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

// Routine lets a diagram leave out the messages that change nothing.
func (m Message) Routine() bool { return true }

// Node is one replica of the store.
type Node struct {
	ID    int        // from 1 to Nodes
	Nodes int        // at least 2
	Rand  *rand.Rand // use no other source of randomness, so that a run can be repeated
	State State

	network func(Message)
}

// NewNode returns a node without data, which passes its messages to network.
func NewNode(id, nodes int, random *rand.Rand, network func(Message)) *Node {
	return &Node{ID: id, Nodes: nodes, Rand: random, State: State{}.Clone(), network: network}
}

// send sends a copy of the node's state. The network may lose, delay, reorder or duplicate it.
func (n *Node) send(to int, isReply bool) {
	n.network(Message{From: n.ID, To: to, IsReply: isReply, State: n.State.Clone()})
}

// Last returns the value that has won among the calls of Set, or "" if the node knows of none.
func (n *Node) Last(key string) string {
	return n.State.Timestamped[key].Value
}
