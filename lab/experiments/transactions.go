package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// transactions returns the [Experiment] on two-phase commit, in which the coordinator fails during a
// transfer. The rows of its table select how the next coordinator recovers, and the columns select
// which message is lost.
//
// The protocol has three messages. PREPARE asks a partition to lock its account and vote, and
// FINISH announces the outcome. With FENCE, a new coordinator shuts out its predecessor and asks
// how far the transfer got.
func transactions() *Experiment {
	return &Experiment{
		Number: 13, Slug: "13-transactions", Topic: "Two-phase commit",
		Title: "The coordinator dies. Where is my money?",
		Hello: "Ana has two accounts, which are stored in different **partitions**. Node 2 leads the " +
			"partition with her savings account, and node 3 leads the partition with her checking account. " +
			"Node 1 is the **coordinator** for transactions that involve both.",
		Intro: "Ana has 100 in savings and 0 in checking, and transfers 30. Node 2 deducts the 30 from " +
			"savings, but the message that tells node 3 to add it to checking is lost. Then **the " +
			"coordinator dies**, without having recorded anything.",
		Question: "What are the final balances of savings and checking?",
		Options:  []string{"100 + 0", "70 + 30", "70 + 0"},
		Answer:   "70 + 30",
		Corner:   "The next coordinator",
		Rows:     []string{"asks the partitions", "aborts pending transactions", "commits pending transactions"},
		Tags:     []Tag{Product, Unsafe, Unsafe},
		Cols:     []string{"a FINISH is lost", "a PREPARE is lost"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Brief: true,
			Words: map[string]lab.Verb{
				// Words is keyed by operation and key. A transfer has no single key, hence the
				// trailing space.
				"transfer ": {Mark: "move 30", Message: "move 30", Sentence: "{who} moves 30 from savings to checking."},
			},
			Script: script("Ana 20 transfer 30", "Ana 3000 balances @2"),
			Scenario: &world.Scenario{
				EndMs:    3100,
				NoRetry:  true,
				Accounts: []world.Account{{Key: "savings", Value: "100"}, {Key: "checking", Value: "0"}},
				Faults: []world.ScheduledFault{
					{AtMs: 10, What: "link", Node: "1", Peer: "3"},
					{AtMs: 35, What: "power", Node: "1"},
				},
			},
		},
		Configure: func(o *lab.Order, row, col int) {
			// Rows 1 and 2 enable deliberate bugs, in which the new coordinator always aborts or
			// always commits.
			o.Bug = []string{"", "successor-aborts", "successor-commits"}[row]
			// In column 0, the link to node 3 stays up until the coordinator sends FINISH. In
			// column 1, it is already broken when PREPARE is sent.
			o.Scenario.Faults[0].Finish = col == 0
		},
		Findings: [][]Finding{
			{
				{
					Found: "70 + 30", Legal: true, Note: "moved", Tone: Good,
					Title: "The money has arrived.",
					Text: "One partition had applied its half, so both must have voted yes. The new coordinator " +
						"completes the other half. Until then, the checking account stays locked.",
				},
				{
					Found: "100 + 0", Legal: true, Note: "not moved", Tone: Good,
					Title: "The money stays in savings.",
					Text: "Node 3 had never seen the transfer, and after the FENCE it never will. Ana therefore " +
						"cannot have been told “done”, and it is safe to abort.",
				},
			}, {
				{
					Found: "70 + 0", Legal: false, Note: "30 lost", Tone: Bad,
					Title: "The 30 has vanished.",
					Text:  "Ana was told “done”, and one partition had applied its half. It was too late to abort.",
				},
				{
					Found: "100 + 0", Legal: true, Note: "by luck", Tone: Odd,
					Title: "The money stays in savings, by luck.",
					Text:  "Node 3 had never seen the transfer, so aborting happened to be correct.",
				},
			}, {
				{
					Found: "70 + 30", Legal: true, Note: "by luck", Tone: Odd,
					Title: "The money has arrived, by luck.",
					Text:  "Both partitions had voted yes, so committing happened to be correct.",
				},
				{
					Found: "70 + 0", Legal: false, Note: "30 lost", Tone: Bad,
					Title: "The 30 has vanished.",
					Text:  "Node 3 had never seen the transfer, so it has no half to apply.",
				},
			},
		},
		Moral: "Neither always aborting nor always committing is correct in both columns. The outcome is " +
			"determined by the partitions' logs: a transfer is committed if and only if **all partitions " +
			"have voted yes**. The coordinator therefore does not need its own log, and any node can " +
			"replace it. Collecting votes first and then announcing the outcome is called **two-phase commit**.",
		Code: []Source{
			{"internal/cluster/coordinator/recovery.go", "decide", "determines the outcome from the " +
				"replies to FENCE"},
			{"internal/cluster/statemachine/participant.go", "Group.vote", "decides whether a partition votes yes"},
		},
		Read: []Link{
			{"Transactions across partitions", "docs/transactions.md"},
			{"Consensus on transaction commit (Gray and Lamport, 2006)", "https://arxiv.org/abs/cs/0408036"},
		},
	}
}
