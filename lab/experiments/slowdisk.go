package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// slowDisk returns the [Experiment] on nodes that are slow but alive. The rows of its table turn the
// safeguard off and on, and the columns select the disks that become slow.
func slowDisk() *Experiment {
	return &Experiment{
		Number: 14, Slug: "14-slow-disk", Topic: "Slow nodes",
		Title: "The leader is alive, but its disk is slow.",
		Hello: "Three nodes store Ana's notes. Node 1 is the **leader**. Ana writes one note after " +
			"another, and each is saved within a few milliseconds.",
		Intro: "You **slow down the leader's disk**, so that it needs a tenth of a second to save " +
			"anything. The other two disks stay fast. Ana keeps writing for another twelve seconds.",
		Suppose: "Suppose that a leader is replaced only if it stops responding. VegaDB has a safeguard " +
			"against slow leaders, which is turned off for this run.",
		Question: "How quickly is Ana's last note saved?",
		Options:  []string{"instantly", "slowly", "never"},
		Answer:   "slowly",
		Corner:   "A slow node",
		Rows:     []string{"leads as long as it responds", "is **held back** from leading"},
		Tags:     []Tag{Unsafe, Product},
		Cols:     []string{"the leader's disk", "all three disks"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Key: "notes", Nothing: "0", Measure: "last wait",
			Words:    notes().Words,
			Script:   script("Ana 20 incr notes x44/300"),
			Scenario: &world.Scenario{EndMs: 14000},
		},
		Configure: func(o *lab.Order, row, col int) {
			o.Bug = []string{"no-holds", ""}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				{AtMs: 800, What: "slow", Node: []string{"1", "all"}[col]},
			}
		},
		Findings: [][]Finding{
			{
				{
					Found: "slowly", Legal: true, Note: "stays slow", Tone: Bad,
					Title: "Every note is slow, although two fast nodes stand by.",
					Text: "Node 1 still sends its heartbeats on time, so nobody starts an election. But it waits " +
						"for its own disk before it replies.",
				},
				{
					Found: "slowly", Legal: true, Note: "stays slow", Tone: Odd,
					Title: "Every note is slow.",
					Text:  "A note must be on two disks, and there is no fast one.",
				},
			}, {
				{
					Found: "instantly", Legal: true, Note: "fast again", Tone: Good,
					Title: "After a few seconds, the notes are fast again.",
					Text: "Node 1 saw that its peers save a note much faster, and handed over. It still votes, " +
						"and still stores every note.",
				},
				{
					Found: "slowly", Legal: true, Note: "stays slow", Tone: Odd,
					Title: "Every note is slow, and node 1 remains the leader.",
					Text:  "No node is slower than the others, so nobody is held back. A new leader would not help.",
				},
			},
		},
		Moral: "Raft replaces a leader that is dead, but keeps one that is merely slow. This is called a " +
			"**gray failure**. A fixed limit cannot tell a sick node from a cluster of slow or busy " +
			"machines, so each node **compares itself with its peers**. A wrong verdict costs only a " +
			"change of leader, because no guarantee depends on it.",
		Code: []Source{
			{"internal/cluster/fitness/cost.go", "Judge.diagnose", "compares a node with its peers"},
			{"internal/cluster/fitness/minority.go", "mayHold", "holds back only a minority"},
		},
		Read: []Link{
			{"How a cluster works", "docs/cluster.md"},
			{"Gray failure: the Achilles' heel of cloud-scale systems (Huang et al., 2017)",
				"https://doi.org/10.1145/3102980.3103005"},
		},
	}
}
