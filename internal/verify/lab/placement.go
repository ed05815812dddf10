package lab

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Placement compares the placement of partitions before and after a node joins.
type Placement struct {
	Nodes      int `json:"nodes"` // before
	Partitions int `json:"partitions"`

	// "ring": the product's placement; "modulo": partition number modulo number of nodes
	Rule string `json:"rule"`
}

// Times of the story, in ms. They only separate the steps in the diagram.
const (
	joinsAtMs = 10
	moveMs    = 10
)

func (p *Placement) story() (*Story, error) {
	if p.Nodes < 1 || p.Nodes >= maxNodes || p.Partitions < 1 || p.Partitions > 64 {
		return nil, errors.New("a placement needs 1 to 6 nodes and 1 to 64 partitions")
	}
	before := p.place(p.Nodes, nil)
	after := p.place(p.Nodes+1, before)
	s := &Story{People: []string{}, Nodes: p.Nodes + 1, Answers: []Answer{}, Spans: []*Span{}}
	held := make([][]int, s.Nodes)
	for part, node := range before {
		held[node] = append(held[node], part)
	}
	for n := range held {
		s.holds(0, n, len(held[n]))
	}
	s.Steps = append(s.Steps, Step{
		At:   0,
		Text: fmt.Sprintf("A hash puts each key into one of %d **partitions**.", p.Partitions),
		Code: "ring.PartitionOf",
	},
		Step{At: 1, Text: fmt.Sprintf("%s nodes share the partitions evenly.", capital(count(p.Nodes)))})
	s.Marks = append(s.Marks, Mark{At: joinsAtMs, Place: s.Nodes, Kind: "start", Text: "joins"})
	s.Steps = append(s.Steps, Step{
		At:   joinsAtMs,
		Text: fmt.Sprintf("Node %d joins. It holds nothing yet.", s.Nodes),
		Code: p.code(),
	})
	s.Steps = append(s.Steps, Step{
		At: joinsAtMs + 1,
		Text: fmt.Sprintf("It is to hold as many as the others: about %d. The rule decides which.",
			p.Partitions/s.Nodes),
		Code: p.code(),
	})
	at, moved := float64(joinsAtMs), 0
	for part := range before {
		from, to := before[part], after[part]
		if from == to {
			continue
		}
		at += moveMs
		moved++
		s.Arrows = append(s.Arrows, &Arrow{
			From: from + 1,
			To:   to + 1,
			Left: at,
			Came: at + 1,
			Kind: "move",
			Text: fmt.Sprintf("partition %d", part+1),
		})
		s.Steps = append(s.Steps, Step{
			At:   at,
			Text: fmt.Sprintf("Partition %d moves from node %d to node %d, with all its keys.", part+1, from+1, to+1),
			Tone: "odd",
			Code: p.code(),
		})
		held[from], held[to] = held[from][1:], append(held[to], part)
		s.holds(at+1, from, len(held[from]))
		s.holds(at+1, to, len(held[to]))
	}
	s.Steps = append(s.Steps, Step{
		At: at + moveMs,
		Text: fmt.Sprintf("Done: **%d** of %d partitions moved. The others stayed where they were.",
			moved, p.Partitions),
		Tone: "good",
	})
	s.Found = fmt.Sprint(moved)
	s.Verdict = (Verdict{Legal: evenly(held)})
	if s.Verdict.Legal {
		s.Verdict.Note = "no node holds more than one partition more than another."
	}
	return s, nil
}

// holds adds the number of partitions of a node.
func (s *Story) holds(at float64, node, partitions int) {
	s.States = append(s.States, State{At: at, Node: node + 1, Role: "member", Value: fmt.Sprint(partitions)})
}

// evenly reports whether the numbers of partitions differ by one at most.
func evenly(held [][]int) bool {
	least, most := len(held[0]), len(held[0])
	for _, list := range held {
		least, most = min(least, len(list)), max(most, len(list))
	}
	return most-least <= 1
}

func (p *Placement) code() string {
	if p.Rule == "ring" {
		return "ring.Place"
	}
	return "partition % nodes"
}

// place returns the node of each partition. All numbers begin at 0.
func (p *Placement) place(nodes int, present []int) []int {
	out := make([]int, p.Partitions)
	if p.Rule != "ring" {
		for i := range out {
			out[i] = i % nodes
		}
		return out
	}
	id := func(i int) ring.NodeID { return ring.NodeID{byte(i + 1)} }
	var members []ring.Member
	for i := range nodes {
		members = append(members, ring.Member{ID: id(i)})
	}
	var now [][]ring.NodeID
	for _, n := range present {
		now = append(now, []ring.NodeID{id(n)})
	}
	for i, set := range ring.Place(members, p.Partitions, 1, now) {
		out[i] = int(set[0][0]) - 1
	}
	return out
}
