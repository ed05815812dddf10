package experiments

import "github.com/prakashpandey/vegadb/lab"

func hashing() *Experiment {
	return &Experiment{
		Number: 11, Slug: "11-hashing", Topic: "Consistent hashing",
		Title: "One more node. How much has to move?",
		Hello: "Ana's shop keeps its orders in 12 **partitions**, on three nodes.",
		Intro: "The shop grows, and Ana adds **one more node**, which is to hold its share of the partitions. " +
			"A partition that moves has to be copied over the network, and that takes time.",
		Suppose: "Suppose that nodes and partitions have places on a **ring**, and that each partition " +
			"belongs to the next node, clockwise. VegaDB refines this rule.",
		Question: "Three nodes become four. How many of the 12 partitions move?",
		Options:  []string{"none", "2 to 4", "8 to 10", "all 12"},
		Answer:   "2 to 4",
		Corner:   "A partition's node follows from",
		Rows: []string{
			"a **ring** of hashes", "a ring, with even shares", "its number, modulo the number of nodes",
		},
		Tags: []Tag{Textbook, Product, Textbook},
		Cols: []string{"from 3 nodes to 4", "from 4 nodes to 5"},
		Run:  lab.Order{Placement: &lab.Placement{Partitions: 12}},
		Turn: func(o *lab.Order, row, col int) {
			o.Placement.Nodes = 3 + col
			o.Placement.Rule = []string{"ring", "balanced", "modulo"}[row]
		},
		Findings: [][]Finding{
			{
				{"4", true, "uneven", "odd", "Four, and all to the new node.",
					"Nothing moves between the old nodes. But chance chooses the points, so the shares are uneven."},
				{"1", true, "uneven", "odd", "Only one moves to the new node.",
					"The shares are still uneven. More points for each node would help."},
			}, {
				{"3", true, "even", "good", "Three: as few as even shares allow.",
					"The new node takes one partition from each of the others. Nothing moves between the old nodes."},
				{"2", true, "even", "good", "Two.",
					"Twelve partitions on five nodes: two or three each. Nothing moves between the old nodes."},
			}, {
				{"9", true, "even", "bad", "Nine of twelve.", "The rule is simple, and the shares are even. " +
					"But when the number of nodes changes, most partitions get another node."},
				{"8", true, "even", "bad", "Eight of twelve.",
					"The new node needs only two. The other six move between the old nodes, for nothing."},
			},
		},
		Moral: "Modulo shares the load evenly, but a **change** moves most of the data. " +
			"With a ring, called **consistent hashing**, only what the new node is to hold moves. " +
			"VegaDB keeps that property, and also evens out the shares.",
		Code: []Source{
			{"internal/cluster/ring/placement.go", "Place", "decides which nodes hold a partition"},
			{"internal/cluster/ring/table.go", "Table.Of", "decides which partition holds a key"},
		},
		Read: []Link{
			{"How a cluster grows", "docs/cluster.md"},
			{"Consistent hashing and random trees (Karger et al., 1997)", "https://doi.org/10.1145/258533.258660"},
		},
	}
}
