package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func membership() *Experiment {
	return &Experiment{
		Number: 8, Slug: "08-membership", Topic: "Changing the members",
		Title: "One node is replaced. When does the new one count?",
		Hello: "Nodes 1, 2 and 3 keep Ana's notes. Two of three decide. Node 4 is new, and holds nothing yet.",
		Intro: "Node 3 is old. Ana's operator replaces it with **node 4**. Before, " +
			"two of nodes 1, 2 and 3 decided. Afterwards, two of nodes 1, 2 and 4. " +
			"In this very moment **the network splits**: nodes 1 and 4 hear each other, and so do " +
			"nodes 2 and 3. Ana writes ten notes. Then node 1 fails, and the network is repaired.",
		Suppose: "Suppose that the list of nodes changes **in one step**. " +
			"VegaDB has a safeguard here, and it is turned off for this run.",
		Question: "Ana had 3 notes before. What does she see?",
		Options:  []string{"3 notes", "13 notes", "no answer"},
		Answer:   "no answer",
		Corner:   "The list of nodes changes",
		Rows:     []string{"in one step", "in two steps"},
		Tags:     []Tag{Unsafe, Product},
		Cols:     []string{"the network splits", "the network holds"},
		Run: lab.Order{
			Seed: 8, Nodes: 3, Spares: 1, People: []string{"Ana"}, Key: "notes", Nothing: "0", Brief: true, FromMs: 900,
			Words: map[string]lab.Verb{
				"incr notes": {
					Mark: "writes", Message: "note", Sentence: "{who} writes ten notes, one after the other.",
				},
				"get notes": {Mark: "open", Message: "notes?", Sentence: "{who} opens her notes."},
			},
			Scenario: &world.Scenario{EndMs: 8200, Clients: [][]world.Step{{
				{AtMs: 20, Do: "incr", Key: "notes", Times: 3, EachMs: 10},
				{AtMs: 1500, Do: "incr", Key: "notes", Times: 10, EachMs: 10},
				{AtMs: 7000, Do: "get", Key: "notes", Node: "4"},
			}}},
		},
		Turn: func(o *lab.Order, row, col int) {
			o.Bug = []string{"naive-swap", ""}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				{AtMs: 100, What: "join", Node: "4"},
				{AtMs: 1000, What: "remove", Node: "3"},
				{AtMs: 1700, What: "power", Node: "1"},
			}
			if col == 0 {
				o.Scenario.Faults = append(o.Scenario.Faults, world.ScheduledFault{
					AtMs:  1000,
					ForMs: 2500,
					Swap:  true,
					What:  "split",
					Node:  "2",
					Peer:  "3",
				})
			}
		},
		Findings: [][]Finding{
			{
				{"no answer", false, "two histories", "bad", "No answer. There are two histories.",
					"Nodes 1 and 4 are two of the **new** list, and said “done” ten times. " +
						"Nodes 2 and 3 are two of the **old** list, and chose a leader of their own. " +
						"Later, one of nodes 2 and 4 noticed that their histories differ, and stopped. " +
						"The ten notes are still on node 4. But it is alone, and may decide nothing."},
				{"13", false, "by luck", "bad", "It went well, but only by luck.",
					"For a moment, nodes 1 and 4 could decide by the new list, and nodes 2 and 3 by the old one: " +
						"**two majorities** without a common node. This time the network held."},
			}, {
				{"13", true, "later", "good", "All of them. But Ana had to wait.",
					"In between, a decision needs a majority of **both** lists. Nodes 1 and 4 alone could " +
						"not say “done”, and nodes 2 and 3 could not either. So there is one history."},
				{"13", true, "right", "good", "All of them, and nobody had to wait.",
					"The step in between takes only as long as any other change."},
			},
		},
		Moral: "A majority is only safe if all nodes use the same list. " +
			"So the list changes like data, through the log. " +
			"In between there is a **joint configuration**: the old list and the new one both have to agree. " +
			"A new node starts as a **learner**. It gets its copy first, and its vote last.",
		Code: []Source{
			{"internal/cluster/raftgroup/reconfigure.go", "replica.applyConfChange", "takes over a new configuration"},
			{"internal/cluster/reconfig/mover.go", "Mover.Drive", "decides the next step of a change"},
		},
		Read: []Link{
			{"Nodes join, leave and are replaced", "docs/cluster.md"},
			{"Raft, section 6: cluster membership changes", "https://raft.github.io/raft.pdf"},
		},
	}
}
