package experiments

import (
	"fmt"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// partition returns the [Experiment] on reading from an isolated leader. The rows of its table select
// how the leader confirms that it still leads, and the columns set the time of the read.
func partition() *Experiment {
	return &Experiment{
		Number: 4, Slug: "04-partition", Topic: "Network partitions",
		Title: "The leader was replaced, but does not know it yet.",
		Hello: "Three nodes store a price, which is currently 10. Node 1 is the **leader**.",
		Intro: "**Node 1 is isolated** from the other two nodes, and then freezes for two seconds, as an " +
			"overloaded computer might. The others elect a new leader, and Ana raises the price from 10 to " +
			"12. When node 1 resumes, it still believes that it is the leader. Ben's app asks it for **the " +
			"latest** price.",
		Question: "Which price does node 1 give Ben?",
		Options:  []string{"10", "12", "none"},
		Answer:   "none",
		Corner:   "Before it serves a read, the leader",
		Rows:     []string{"asks a majority", "checks its clock (a **lease**)", "does not check"},
		Tags:     []Tag{Product, Choice, Unsafe},
		Cols:     []string{"2.4 s after the partition", "0.05 s after"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Key: "price", FromMs: 90,
			Words: map[string]lab.Verb{
				"put price": {Mark: "set", Message: "{value}", Sentence: "{who} sets the price to {value}."},
				"get price": {Mark: "look", Message: "price?", Sentence: "{who} wants the latest price."},
			},
			Scenario: &world.Scenario{EndMs: 3400, Faults: []world.ScheduledFault{
				{AtMs: 100, What: "isolate", Node: "1"},
				// Without this pause, it would be a matter of luck whether node 1 steps down before
				// the others elect a new leader. It begins after an early read has timed out.
				{AtMs: 560, ForMs: 1920, What: "pause", Node: "1"},
			}},
		},
		Configure: func(o *lab.Order, row, col int) {
			// The "local-read" bug makes the leader serve a linearizable read without checking that
			// it still leads.
			o.Bug = []string{"", "", "local-read"}[row]
			// Only the second row uses a lease, which Ben's first read acquires. A leader keeps renewing
			// its lease, and a renewal without a response would delay the reads of the other rows.
			level := []string{"", " lease", ""}[row]
			o.Script = script("Ana 20 put price 10", "Ben 70 get price"+level, "Ana 2400 put price 12",
				fmt.Sprintf("Ben %d get price%s @1", []int{2500, 150}[col], level))
		},
		Findings: [][]Finding{
			{
				{
					Found: "12", Legal: true, Note: "later", Tone: Good,
					Title: "Node 1 returns no price. Ben gets 12 from another node.",
					Text: "Node 1 asked the others whether it was still the leader, and nobody replied. It " +
						"therefore did not serve the read, and Ben's app turned to the new leader.",
				},
				{
					Found: "10", Legal: true, Note: "much later", Tone: Odd,
					Title: "10, after a long wait.",
					Text: "10 was correct the whole time, because nobody had changed the price yet. But node 1 " +
						"could not know that. It sent **no reply** rather than one that might be wrong, " +
						"and Ben had to wait for the new leader.",
				},
			}, {
				{
					Found: "12", Legal: true, Note: "later", Tone: Good,
					Title: "12, the latest price.",
					Text: "The lease had expired long before another node could become the leader. Without a " +
						"lease, node 1 has to ask a majority again.",
				},
				{
					Found: "10", Legal: true, Note: "instantly", Tone: Good,
					Title: "10, instantly, and it is the latest price.",
					Text: "A moment ago, a majority promised node 1 not to elect another leader for a short " +
						"time. This promise is the **lease**. While it lasts, node 1 does not have to " +
						"ask the others.",
				},
			}, {
				{
					Found: "10", Legal: false, Note: "wrong", Tone: Bad,
					Title: "10, a stale price presented as the latest.",
					Text:  "Ana had already been told that the price is 12. A cluster must never allow this.",
				},
				{
					Found: "10", Legal: true, Note: "by luck", Tone: Odd,
					Title: "10, which is correct only by luck.",
					Text:  "Nobody had changed the price yet. Two seconds later, the same code returns a wrong value.",
				},
			},
		},
		Moral: "An isolated node can either risk returning a **wrong** value, or make the client wait for " +
			"a **late** reply from another node. VegaDB never returns the wrong value. A **lease** makes " +
			"correct reads fast, provided that all nodes' clocks run at about the same speed.",
		Code: []Source{
			{"internal/cluster/raftgroup/reads.go", "Host.Read", "asks a majority before a read"},
			{"internal/cluster/raftgroup/lease.go", "SharedReadState.UseLease", "checks the lease"},
		},
		Read: []Link{
			{"The guarantees of each read level", "docs/consistency.md"},
			{"Leases (Gray and Cheriton, 1989)", "https://doi.org/10.1145/74851.74870"},
		},
	}
}
