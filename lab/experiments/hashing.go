package experiments

import "github.com/prakashpandey/vegadb/lab"

// hashing returns the [Experiment] on partition placement, which counts the partitions (shards of the
// key space) that move when a node joins. The rows of its table select the placement rule, and the
// columns set the number of nodes.
//
// This experiment only computes placements and simulates no cluster, so no guarantee can be violated
// and every run counts as legal.
func hashing() *Experiment {
	return &Experiment{
		Number: 11, Slug: "11-hashing", Topic: "Consistent hashing",
		Title: "You add a node. How much data has to move?",
		Hello: "Ana's shop stores its orders in 12 **partitions**, spread over three nodes.",
		Intro: "As the shop grows, Ana adds **one more node**, which should take over its share of the " +
			"partitions. Moving a partition takes time, because its data has to be copied over the network.",
		Suppose: "Suppose that nodes and partitions have positions on a **ring**, and that each partition " +
			"belongs to the next node clockwise. VegaDB uses a refinement of this rule.",
		Question: "Three nodes become four. How many of the 12 partitions move?",
		Options:  []string{"none", "2 to 4", "8 to 10", "all 12"},
		Answer:   "2 to 4",
		Corner:   "A partition is placed by",
		Rows: []string{
			"a **ring** of hashes", "a ring, with even shares", "its number, modulo the number of nodes",
		},
		Tags: []Tag{Textbook, Product, Textbook},
		Cols: []string{"from 3 nodes to 4", "from 4 nodes to 5"},
		Run:  lab.Order{Placement: &lab.Placement{Partitions: 12}},
		Configure: func(o *lab.Order, row, col int) {
			o.Placement.Nodes = 3 + col
			o.Placement.Rule = []string{"ring", "balanced", "modulo"}[row]
		},
		Findings: [][]Finding{
			{
				{
					Found: "4", Legal: true, Note: "uneven", Tone: Odd,
					Title: "Four, and all of them move to the new node.",
					Text: "Nothing moves between the old nodes. However, the points are placed at random, so the " +
						"shares are uneven.",
				},
				{
					Found: "1", Legal: true, Note: "uneven", Tone: Odd,
					Title: "Only one moves to the new node.",
					Text:  "The shares are still uneven. Giving each node more points would help.",
				},
			}, {
				{
					Found: "3", Legal: true, Note: "even", Tone: Good,
					Title: "Three, the minimum for even shares.",
					Text:  "The new node takes one partition from each of the others. Nothing moves between the old nodes.",
				},
				{
					Found: "2", Legal: true, Note: "even", Tone: Good,
					Title: "Two.",
					Text:  "Twelve partitions on five nodes makes two or three each. Nothing moves between the old nodes.",
				},
			}, {
				{
					Found: "9", Legal: true, Note: "even", Tone: Bad,
					Title: "Nine of twelve.",
					Text: "The rule is simple, and the shares are " +
						"even. But when the number of nodes changes, most partitions are assigned to a " +
						"different node.",
				},
				{
					Found: "8", Legal: true, Note: "even", Tone: Bad,
					Title: "Eight of twelve.",
					Text:  "The new node needs only two. The other six move needlessly between the old nodes.",
				},
			},
		},
		Moral: "Modulo placement spreads the load evenly, but **adding a node** moves most of the data. " +
			"With a ring, known as **consistent hashing**, only the data for the new node moves. VegaDB " +
			"keeps that property, and also balances the nodes' shares.",
		Code: []Source{
			{"internal/cluster/ring/placement.go", "Place", "decides which nodes hold a partition"},
			{"internal/cluster/ring/table.go", "Table.Of", "decides which partition holds a key"},
		},
		Read: []Link{
			{"Adding nodes to a cluster", "docs/design/sharding.md"},
			{"Consistent hashing and random trees (Karger et al., 1997)", "https://doi.org/10.1145/258533.258660"},
		},
	}
}
