package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func transactions() *Experiment {
	return &Experiment{
		Number: 13, Slug: "13-transactions", Topic: "Two-phase commit",
		Title: "The coordinator dies. Where is my money?",
		Hello: "Ana has two accounts, in two **partitions**. Node 2 leads that of her savings, " +
			"and node 3 that of checking. Node 1 is the **coordinator** of changes that need both.",
		Intro: "Ana has 100 in savings and 0 in checking, and moves 30. Node 2 takes the 30 from her savings. " +
			"But the message that lets node 3 add them gets lost, and then **the coordinator dies**. " +
			"It has written nothing down.",
		Question: "What do savings and checking show in the end?",
		Options:  []string{"100 + 0", "70 + 30", "70 + 0"},
		Answer:   "70 + 30",
		Corner:   "The next coordinator",
		Rows:     []string{"follows the partitions' answers", "aborts what is open", "commits what is open"},
		Tags:     []Tag{Product, Unsafe, Unsafe},
		Cols:     []string{"a FINISH is lost", "a PREPARE is lost"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, People: []string{"Ana"}, Brief: true,
			Words: map[string]lab.Verb{
				"transfer ": {Mark: "move 30", Message: "move 30", Sentence: "{who} moves 30 from savings to checking."},
			},
			Scenario: &world.Scenario{
				EndMs:    3100,
				NoRetry:  true,
				Accounts: []world.Account{{Key: "savings", Value: "100"}, {Key: "checking", Value: "0"}},
				Clients: [][]world.Step{{
					{AtMs: 20, Do: "transfer", Value: "30"},
					{AtMs: 3000, Do: "balances", Node: "2"},
				}},
				Faults: []world.ScheduledFault{
					{AtMs: 10, What: "link", Node: "1", Peer: "3"},
					{AtMs: 35, What: "power", Node: "1"},
				},
			},
		},
		Turn: func(o *lab.Order, row, col int) {
			o.Bug = []string{"", "successor-aborts", "successor-commits"}[row]
			o.Scenario.Faults[0].Finish = col == 0
		},
		Findings: [][]Finding{
			{
				{"70 + 30", true, "moved", "good", "The money has arrived.",
					"One partition had carried out its half, so both must have voted yes. " +
						"The new coordinator completes the other half. Until then, checking stays locked."},
				{"100 + 0", true, "not moved", "good", "The money has stayed.",
					"Node 3 had never seen the transfer, and after the FENCE it never will. " +
						"So nobody can have been told “done”, and it is safe to abort."},
			}, {
				{"70 + 0", false, "30 are lost", "bad", "30 are gone.",
					"Ana was told “done”, and one partition had carried out its half. It was too late to abort."},
				{"100 + 0", true, "by luck", "odd", "The money has stayed, by luck.",
					"Node 3 had never seen the transfer. So this time, aborting was right."},
			}, {
				{"70 + 30", true, "by luck", "odd", "The money has arrived, by luck.",
					"Both partitions had voted yes. So this time, committing was right."},
				{"70 + 0", false, "30 are lost", "bad", "30 are gone.",
					"Node 3 had never seen the transfer, so it has no half to carry out."},
			},
		},
		Moral: "No fixed rule is right in both columns. The outcome is in the logs of the partitions: " +
			"a transfer is committed exactly if **all of them have voted yes**. " +
			"So the coordinator needs no log of its own, and any node can take its place. " +
			"First votes, then the outcome: the field calls it **two-phase commit**.",
		Code: []Source{
			{"internal/cluster/coordinator/recovery.go", "decide", "finds the outcome from the answers to FENCE"},
			{"internal/cluster/statemachine/participant.go", "Group.vote", "decides whether a partition votes yes"},
		},
		Read: []Link{
			{"Transactions across partitions", "docs/transactions.md"},
			{"Consensus on transaction commit (Gray and Lamport, 2006)", "https://arxiv.org/abs/cs/0408036"},
		},
	}
}
