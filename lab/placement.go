package lab

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Placement describes a laboratory run that simulates no cluster. Instead, it assigns partitions to
// nodes by some rule, adds one node, and shows which partitions have to move.
type Placement struct {
	Nodes      int `json:"nodes"` // number of nodes before the join
	Partitions int `json:"partitions"`

	// Rule is "ring" for plain consistent hashing, "balanced" for VegaDB's placement, or "modulo"
	// for the partition number modulo the number of nodes.
	Rule string `json:"rule"`
}

// Ring describes the diagram for a Placement: a circle with the partitions evenly spaced, clockwise
// from the top. Each arrow in the story moves one partition.
type Ring struct {
	Owners []int   `json:"owners"`           // each partition's initial node
	Points []Point `json:"points,omitempty"` // for rule "ring" only; sorted, and includes the new node
	JoinMs float64 `json:"join"`             // when the new node joins
}

// Point is a virtual node.
type Point struct {
	At   float64 `json:"at"` // position, as a fraction of the circle
	Node int     `json:"n"`
}

// The ring has only a few points and positions, to keep the diagram legible. Real rings have many
// more.
const pointsPerNode, ringPositions = 4, 48

// rule is a placement algorithm, along with the sentences that describe the initial placement and
// the join.
type rule struct {
	place              func(partitions, nodes int, present []int) []int // nodes and partitions count from 0
	code, start, joins string
}

var rules = map[string]rule{
	"ring": {placeOnRing, "consistent hashing",
		"Each node has four **points** on the ring, at positions chosen by a hash. A partition belongs to " +
			"the next point clockwise.",
		"It adds four points of its own, and takes over the partitions just before them."},
	"balanced": {placeBalanced, "ring.Place",
		"VegaDB starts with a ring that has 64 points per node, and skips nodes that already have their share.",
		"It takes partitions from the nodes that have the most, until the shares are even."},
	"modulo": {placeModulo, "partition % nodes",
		"The nodes take turns: partition 1 goes to node 1, partition 2 to node 2, and so on.",
		"With one more node in the rotation, all partitions are assigned again."},
}

// These times, in milliseconds, serve only to separate the steps in the diagram.
const (
	joinsAtMs = 10
	moveMs    = 10
)

// story computes the placement before and after the join, and returns a story with one arrow and
// one sentence for each partition that moves.
func (p *Placement) story() (*Story, error) {
	r, known := rules[p.Rule]
	inRange := min(p.Nodes, p.Partitions) >= 1 && p.Nodes < maxNodes && p.Partitions <= 64
	if !known || !inRange {
		return nil, Problems{{Text: "A placement needs a rule, 1 to 6 nodes and 1 to 64 partitions."}}
	}
	before := r.place(p.Partitions, p.Nodes, nil)
	after := r.place(p.Partitions, p.Nodes+1, before)
	s := &Story{
		People: []string{}, Nodes: p.Nodes + 1, Arrows: []*Arrow{}, Answers: []Answer{}, Spans: []*Span{},
		Ring: &Ring{JoinMs: joinsAtMs},
	}
	if p.Rule == "ring" {
		s.Ring.Points = points(s.Nodes)
	}
	counts := make([]int, s.Nodes)
	for _, node := range before {
		counts[node]++
		s.Ring.Owners = append(s.Ring.Owners, node+1)
	}
	for n := range counts {
		s.addPartitionCount(0, n, counts[n])
	}
	say := func(at float64, tone, format string, args ...any) {
		s.Steps = append(s.Steps, Step{At: at, Text: fmt.Sprintf(format, args...), Tone: tone, Code: r.code})
	}
	say(0, "", "A hash maps each key to one of %d **partitions**.", p.Partitions)
	say(1, "", "%s The nodes hold %s partitions.", r.start, enumerate(counts[:p.Nodes]))
	s.Marks = append(s.Marks, Mark{At: joinsAtMs, Place: s.Nodes, Kind: "start", Text: "joins"})
	say(joinsAtMs, "", "Node %d joins. %s", s.Nodes, r.joins)
	at := float64(joinsAtMs)
	for part, from := range before {
		to := after[part]
		if from == to {
			continue
		}
		at += moveMs
		s.Arrows = append(s.Arrows, &Arrow{
			From: from + 1, To: to + 1, SentAt: at, ArrivedAt: at + 1,
			Kind: "move", Text: fmt.Sprintf("partition %d", part+1), Partition: part + 1,
		})
		say(at, "odd", "Partition %d moves from node %d to node %d, with all its keys.", part+1, from+1, to+1)
		counts[from]--
		counts[to]++
		s.addPartitionCount(at+1, from, counts[from])
		s.addPartitionCount(at+1, to, counts[to])
	}
	say(at+moveMs, "good", "In total, **%d** of %d partitions moved. The nodes hold %s partitions.",
		len(s.Arrows), p.Partitions, enumerate(counts))
	s.Found = fmt.Sprint(len(s.Arrows))
	s.Verdict = Verdict{Legal: true, Note: fmt.Sprintf("the fullest node holds %d partitions, and the "+
		"emptiest holds %d.",
		slices.Max(counts), slices.Min(counts))}
	return s, nil
}

// addPartitionCount adds a state that shows how many partitions a node holds.
func (s *Story) addPartitionCount(at float64, node, partitions int) {
	s.States = append(s.States, State{At: at, Node: node + 1, Role: "member", Value: fmt.Sprint(partitions)})
}

// points returns the ring points for the given number of nodes, sorted by position.
func points(nodes int) (all []Point) {
	var taken [ringPositions]bool
	for n := 1; n <= nodes; n++ {
		for i := 1; i <= pointsPerNode; i++ {
			hash := sha256.Sum256(fmt.Appendf(nil, "node %d point %d", n, i))
			// Scale 16 bits of the hash to a position. If it is taken, use the next free one.
			place := int(binary.BigEndian.Uint16(hash[:])) * ringPositions >> 16
			for taken[place] {
				place = (place + 1) % ringPositions
			}
			taken[place] = true
			all = append(all, Point{At: (float64(place) + .5) / ringPositions, Node: n})
		}
	}
	slices.SortFunc(all, func(a, b Point) int { return cmp.Compare(a.At, b.At) })
	return all
}

func placeOnRing(partitions, nodes int, _ []int) (out []int) {
	all := points(nodes)
	for i := range partitions {
		next := slices.IndexFunc(all, func(p Point) bool { return p.At >= float64(i)/float64(partitions) })
		out = append(out, all[max(next, 0)].Node-1) // wrap around after the last point
	}
	return out
}

func placeModulo(partitions, nodes int, _ []int) (out []int) {
	for i := range partitions {
		out = append(out, i%nodes)
	}
	return out
}

// placeBalanced runs VegaDB's real placement algorithm, with one replica per partition. previous is
// the placement to start from, or nil for a new cluster.
func placeBalanced(partitions, nodes int, previous []int) (out []int) {
	id := func(i int) ring.NodeID { return ring.NodeID{byte(i + 1)} }
	var members []ring.Member
	for i := range nodes {
		members = append(members, ring.Member{ID: id(i)})
	}
	var current [][]ring.NodeID
	for _, n := range previous {
		current = append(current, []ring.NodeID{id(n)})
	}
	for _, set := range ring.Place(members, partitions, 1, current) {
		// set[0] is the partition's only replica. Invert id to get its node index.
		out = append(out, int(set[0][0])-1)
	}
	return out
}
