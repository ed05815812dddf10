package experiments

import (
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func partition() *Experiment {
	return &Experiment{
		Number: 4, Slug: "04-partition", Topic: "Network partitions",
		Title: "The old leader does not know that it is the old one.",
		Hello: "Three nodes keep a price: 10. Node 1 is the **leader**.",
		Intro: "**Node 1 is cut off** from the two others, and then it stands still for two seconds, as an " +
			"overloaded computer does. The others choose a new leader. Ana raises the price from 10 to 12 there. " +
			"Node 1 goes on, and believes that it still leads. Ben's app asks it for **the latest** price.",
		Suppose: "Suppose that the leader asks a majority before each read. " +
			"By default, it may rely on a recent answer instead.",
		Question: "Which price does node 1 give Ben?",
		Options:  []string{"10", "12", "none"},
		Answer:   "none",
		Corner:   "Before it answers, a leader",
		Rows:     []string{"asks a majority", "looks at its clock (a **lease**)", "does not check"},
		Tags:     []Tag{Choice, Product, Unsafe},
		Cols:     []string{"2.4 s after the cut", "0.05 s after"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, People: []string{"Ana", "Ben"}, Key: "price", FromMs: 90,
			Words: map[string]lab.Verb{
				"put price": {Mark: "set", Message: "{value}", Sentence: "{who} sets the price to {value}."},
				"get price": {Mark: "look", Message: "price?", Sentence: "{who} wants the latest price."},
			},
			Scenario: &world.Scenario{EndMs: 3400, Faults: []world.ScheduledFault{
				{AtMs: 100, What: "isolate", Node: "1"},
				// Without this pause, it would be a matter of luck whether node 1 steps down before
				// the others elect a new leader.
				{AtMs: 160, ForMs: 2320, What: "pause", Node: "1"},
			}},
		},
		Turn: func(o *lab.Order, row, col int) {
			o.Bug = []string{"", "", "local-read"}[row]
			o.Scenario.Clients = [][]world.Step{
				{{AtMs: 20, Do: "put", Key: "price", Value: "10"}, {AtMs: 2400, Do: "put", Key: "price", Value: "12"}},
				{
					{AtMs: 70, Do: "get", Key: "price", Level: history.Lease}, // acquires the lease
					{
						AtMs:  []int64{2500, 150}[col],
						Do:    "get",
						Key:   "price",
						Node:  "1",
						Level: []history.Level{history.Linearizable, history.Lease, history.Linearizable}[row],
					},
				},
			}
		},
		Findings: [][]Finding{
			{
				{"12", true, "later", "good", "Node 1 gives no price. Ben gets 12 elsewhere.",
					"Node 1 asked the others whether it still leads, and nobody answered. " +
						"So it gave Ben no price. His app went to the new leader."},
				{"10", true, "much later", "odd", "10, after a long wait.",
					"10 was right all the time: nobody had changed the price yet. " +
						"But node 1 could not know that. So it gave **no answer** instead of " +
						"one that might be wrong, and Ben had to wait for the new leader."},
			}, {
				{"12", true, "later", "good", "12: the latest price.", "The lease had run out long " +
					"before anybody else could lead. Without a lease, node 1 has to ask a majority again."},
				{"10", true, "instantly", "good", "10, instantly. And it is the latest.",
					"A moment ago, a majority promised node 1 to wait before the next election. " +
						"This promise is the **lease**. While it lasts, node 1 does not have to ask."},
			}, {
				{"10", false, "wrong", "bad", "10: an old price, shown as the latest.",
					"Ana had been told that the price is 12. A cluster must never do this."},
				{"10", true, "by luck", "odd", "10. Right, by luck.",
					"Nobody had changed the price yet. The same code, two seconds later, is wrong."},
			},
		},
		Moral: "A node that cannot hear the others has two choices: a **wrong** answer, " +
			"or a **late** one from somebody else. VegaDB never gives the wrong one. A **lease** " +
			"makes the right answer fast, if the clocks of all nodes run at about the same speed.",
		Code: []Source{
			{"internal/cluster/raftgroup/reads.go", "Host.Read", "asks a majority before a read"},
			{"internal/cluster/raftgroup/lease.go", "SharedReadState.UseLease", "checks the lease"},
		},
		Read: []Link{
			{"What each level promises", "docs/consistency.md"},
			{"Leases (Gray and Cheriton, 1989)", "https://doi.org/10.1145/74851.74870"},
		},
	}
}
