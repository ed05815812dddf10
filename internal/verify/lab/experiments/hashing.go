package experiments

import "github.com/prakashpandey/vegadb/internal/verify/lab"

func hashing() *Experiment {
	return &Experiment{
		Number: 11, Slug: "11-hashing", Topic: "Consistent hashing",
		Title: "One more node. How much has to move?",
		Hello: "Ana's shop keeps its orders in 12 **partitions**, four on each of three nodes.",
		Intro: "The shop grows, and Ana adds **a fourth node**. " +
			"Every node is to hold the same number of partitions: three. " +
			"A partition that moves has to be copied over the network, while customers wait.",
		Question: "How many of the 12 partitions move?",
		Options:  []string{"0", "3", "9", "all 12"},
		Corner:   "A partition's node follows from",
		Rows:     []string{"a **ring** of hashes", "its number, modulo the number of nodes"},
		Cols:     []string{"a 4th node joins", "a 5th node joins"},
		Run:      lab.Order{Placement: &lab.Placement{Partitions: 12}},
		Turn: func(o *lab.Order, row, col int) {
			o.Placement.Nodes = 3 + col
			o.Placement.Rule = []string{"ring", "modulo"}[row]
		},
		Findings: [][]Finding{
			{
				{"3", true, "moved", "good", "Three: as few as possible.",
					"The new node takes one partition from each of the others. Nothing else moves."},
				{"2", true, "moved", "good", "Two.", "Twelve partitions on five nodes: " +
					"two or three each. The new node takes two, and nobody else notices."},
			}, {
				{"9", true, "moved", "bad", "Nine of twelve.", "The rule is simple and just as even. " +
					"But when the number of nodes changes, nearly every partition gets another node."},
				{"8", true, "moved", "bad", "Eight of twelve.",
					"The more nodes there are, the larger the part that moves when one joins."},
			},
		},
		Moral: "Both rules share the load evenly. They differ in what a **change** costs. " +
			"With **consistent hashing** only what the new node is to hold moves. " +
			"VegaDB places partitions on such a ring, and then evens out what chance has left uneven.",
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
