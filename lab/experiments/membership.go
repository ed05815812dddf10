package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// membership returns the [Experiment] on replacing a node. The rows of its table change the voters
// without and with a joint configuration (Raft's intermediate state, in which both the old and the
// new voters must agree), and the columns select whether the network splits during the change.
func membership() *Experiment {
	return &Experiment{
		Number: 8, Slug: "08-membership", Topic: "Membership changes",
		Title: "A node is replaced. When can the new one vote?",
		Hello: "Nodes 1, 2 and 3 store Ana's notes, and any two of them form a majority. Node 4 is new and " +
			"has no data yet.",
		Intro: "An operator replaces node 3 with **node 4**, so the members change from nodes 1, 2 and 3 " +
			"to nodes 1, 2 and 4. At that very moment, **the network splits**, with nodes 1 and 4 on one " +
			"side and nodes 2 and 3 on the other. Ana writes ten notes. Then node 1 fails, and the " +
			"network is repaired.",
		Suppose: "Suppose that the member list changes **in one step**. VegaDB has a safeguard against " +
			"this, which is turned off for this run.",
		Question: "Ana had 3 notes to begin with. What does she see?",
		Options:  []string{"3 notes", "13 notes", "no reply"},
		Answer:   "no reply",
		Corner:   "The list of nodes changes",
		Rows:     []string{"in one step", "in two steps"},
		Tags:     []Tag{Unsafe, Product},
		Cols:     []string{"the network splits", "the network stays up"},
		Run: lab.Order{
			Seed: 8, Nodes: 3, Spares: 1, Key: "notes", Nothing: "0", Brief: true, FromMs: 900,
			Words: map[string]lab.Verb{
				"incr notes": {
					Mark: "writes", Message: "note", Sentence: "{who} writes ten notes, one after another.",
				},
				"get notes": {Mark: "open", Message: "notes?", Sentence: "{who} opens her notes."},
			},
			Script:   script("Ana 20 incr notes x3/10", "Ana 1500 incr notes x10/10", "Ana 7000 get notes @4"),
			Scenario: &world.Scenario{EndMs: 8200},
		},
		Configure: func(o *lab.Order, row, col int) {
			// Row 0 enables a deliberate bug that replaces the voters in a single step.
			o.Bug = []string{"naive-swap", ""}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				{AtMs: 100, What: "join", Node: "4"},
				{AtMs: 1000, What: "remove", Node: "3"},
				{AtMs: 1700, What: "power", Node: "1"},
			}
			// Separate nodes 2 and 3 from the others. Swap delays the split until a node first uses
			// a new list of voters, so that it happens in the middle of the change.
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
				{
					Found: "no reply", Legal: false, Note: "two histories", Tone: Bad,
					Title: "No reply. The cluster has two conflicting histories.",
					Text: "Nodes 1 and 4 are a majority of the **new** list, and replied “done” ten times. Nodes " +
						"2 and 3 are a majority of the **old** list, and elected their own leader. Later, " +
						"either node 2 or node 4 detected that their histories differ, and stopped. The " +
						"ten notes are still on node 4, but a single node is not a majority.",
				},
				{
					Found: "13", Legal: false, Note: "by luck", Tone: Bad,
					Title: "It worked, but only by luck.",
					Text: "For a moment, nodes 1 and 4 could make decisions under the new list, and nodes 2 and " +
						"3 under the old one. These **two majorities** have no node in common. Nothing was " +
						"lost only because the network stayed up.",
				},
			}, {
				{
					Found: "13", Legal: true, Note: "later", Tone: Good,
					Title: "All 13 notes, but Ana had to wait.",
					Text: "During the change, a decision needs a majority of **both** lists. Nodes 1 and 4 could " +
						"not reply “done” on their own, and neither could nodes 2 and 3, so there is " +
						"only one history.",
				},
				{
					Found: "13", Legal: true, Note: "right", Tone: Good,
					Title: "All 13 notes, and nobody had to wait.",
					Text:  "The intermediate step takes no longer than any other write.",
				},
			},
		},
		Moral: "Majorities are safe only if the nodes agree on who the members are, so membership changes " +
			"go through the log like any other write. During a change, the cluster uses a **joint " +
			"configuration**, in which both the old and the new members must agree. A new node starts as a " +
			"**learner**, which receives the data before it is allowed to vote.",
		Code: []Source{
			{"internal/cluster/raftgroup/reconfigure.go", "replica.applyConfChange", "applies a new configuration"},
			{"internal/cluster/reconfig/mover.go", "Mover.Drive", "decides the next step of a change"},
		},
		Read: []Link{
			{"Adding, removing and replacing nodes", "docs/maintenance.md"},
			{"Raft, section 6: cluster membership changes", "https://raft.github.io/raft.pdf"},
		},
	}
}
