package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file defines two experiments on leader election.

// notes returns the simulator run that both election experiments share. Ana increments a counter
// 170 times, at most once every 20 ms, so any period in which the cluster cannot serve her shows up
// as a long wait. The result of the run is her longest wait.
func notes() lab.Order {
	return lab.Order{
		Seed: 7, Nodes: 3, Key: "notes", Nothing: "0", Measure: "wait",
		Words: map[string]lab.Verb{
			"incr notes": {Mark: "writes", Message: "note", Sentence: "{who} writes one note after another."},
		},
		Script:   script("Ana 20 incr notes x170/20"),
		Scenario: &world.Scenario{EndMs: 8000}, // leaves time for several failed elections
	}
}

// elections returns the [Experiment] on terms and pre-vote, in which an isolated follower reconnects.
// The rows of its table turn pre-vote off and on, and the columns set how long the follower is
// isolated.
func elections() *Experiment {
	return &Experiment{
		Number: 6, Slug: "06-elections", Topic: "Elections and terms",
		Title: "A node briefly disconnects. Who is affected?",
		Hello: "Three nodes store Ana's notes. She writes one note after another, and each is saved within " +
			"a few milliseconds.",
		Intro: "**Node 2 is isolated.** The other two nodes form a majority and continue without it. " +
			"Because node 2 no longer hears from a leader, it keeps trying to become the leader itself. " +
			"After two seconds it reconnects, while Ana is still writing.",
		Suppose: "Suppose that a node starts an election as soon as it stops hearing from the leader. " +
			"VegaDB has a safeguard against this, which is turned off for this run.",
		Question: "Who notices that node 2 is back?",
		Options:  []string{"nobody", "only node 2", "Ana, too"},
		Answer:   "Ana, too",
		Corner:   "A node that loses its leader",
		Rows:     []string{"starts an election", "first checks whether it could win (**pre-vote**)"},
		Tags:     []Tag{Unsafe, Product},
		Cols:     []string{"isolated for 2 s", "isolated for 0.3 s"},
		Run:      notes(),
		Configure: func(o *lab.Order, row, col int) {
			o.Bug = []string{"no-pre-vote", ""}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				{AtMs: 100, ForMs: []int64{2000, 300}[col], What: "isolate", Node: "2"},
			}
		},
		Findings: [][]Finding{
			{
				{
					Found: "> 0.5 s", Legal: true, Note: "wait", Tone: Bad,
					Title: "Ana has to wait for an election.",
					Text: "While it was isolated, node 2 started a new **term**. When the leader saw the newer " +
						"term, it had to step down, even though it was healthy.",
				},
				{
					Found: "instantly", Legal: true, Note: "no wait", Tone: Good,
					Title: "Nobody notices.",
					Text: "A node waits at least half a second before it starts an election. Node 2 reconnected " +
						"before that time was up.",
				},
			}, {
				{
					Found: "instantly", Legal: true, Note: "no wait", Tone: Good,
					Title: "Nobody notices.",
					Text: "Node 2 asked “would you vote for me?” and received no reply. It therefore stayed in " +
						"its term, and rejoined as a follower that only had to catch up.",
				},
				{
					Found: "instantly", Legal: true, Note: "no wait", Tone: Good,
					Title: "Nobody notices.",
					Text:  "Node 2 reconnected before it had asked for any votes.",
				},
			},
		},
		Moral: "A **term** is a number that only increases. A leader steps down when it sees a newer term, " +
			"which prevents an outdated leader from doing harm. The drawback is that one previously " +
			"isolated node can depose a healthy leader. **Pre-vote** prevents this with one extra " +
			"round of messages.",
		Code: []Source{
			{"internal/cluster/raftgroup/host.go", "Host.raftConfig", "enables pre-vote"},
			{"internal/cluster/raftgroup/receive.go", "replica.acceptable",
				"rejects vote requests while the node is in contact with a leader"},
		},
		Read: []Link{
			{"Leader election", "docs/design/replication.md"},
			{"Raft, section 9.6 of the dissertation: pre-vote", "https://github.com/ongardie/dissertation"},
		},
	}
}

// partialPartition returns the experiment in which a single link between two nodes fails. The rows
// of its table turn pre-vote off and on, and the columns select the link.
func partialPartition() *Experiment {
	return &Experiment{
		Number: 7, Slug: "07-partial-partition", Topic: "Partial partitions",
		Title: "A can reach B, and B can reach C, but A cannot reach C.",
		Hello: "Three nodes store Ana's notes. Node 1 is the **leader**.",
		Intro: "A cable breaks, so **nodes 1 and 2 can no longer reach each other**. Node 3 can still " +
			"reach both. Node 2 stops hearing from the leader and concludes that there is none. After two " +
			"seconds, the cable is repaired.",
		Suppose: "Suppose that a node starts an election as soon as it stops hearing from the leader. " +
			"VegaDB has a safeguard against this, which is turned off for this run.",
		Question: "Which node is the leader while the cable is broken?",
		Options:  []string{"node 1", "node 2", "nobody", "they take turns"},
		Answer:   "node 1",
		Corner:   "A node that loses its leader",
		Rows:     []string{"starts an election", "first checks whether it could win (**pre-vote**)"},
		Tags:     []Tag{Unsafe, Product},
		Cols:     []string{"cable to the leader", "cable between followers"},
		Run:      notes(),
		Configure: func(o *lab.Order, row, col int) {
			o.Bug = []string{"no-pre-vote", ""}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				// Break node 2's link to the leader (node 1), or to the other follower (node 3).
				{AtMs: 100, ForMs: 2000, What: "link", Node: []string{"1", "3"}[col], Peer: "2"},
			}
		},
		Findings: [][]Finding{
			{
				{
					Found: "> 0.5 s", Legal: true, Note: "wait", Tone: Bad,
					Title: "Node 1, until the cable is repaired. Then Ana has to wait.",
					Text: "Node 3 was still in contact with the leader, so it did not vote for node 2. But node " +
						"2 kept counting its **term** up, and the leader saw the higher term once the " +
						"cable was repaired.",
				},
				{
					Found: "instantly", Legal: true, Note: "no wait", Tone: Good,
					Title: "Node 1, the whole time.",
					Text:  "Followers do not talk to each other, so neither of them notices the broken cable.",
				},
			}, {
				{
					Found: "instantly", Legal: true, Note: "no wait", Tone: Good,
					Title: "Node 1, the whole time.",
					Text: "Node 2 asked node 3, “would you vote for me?” Node 3 was still in contact with the " +
						"leader, and ignored the question.",
				},
				{
					Found: "instantly", Legal: true, Note: "no wait", Tone: Good,
					Title: "Node 1, the whole time.",
					Text:  "Followers do not talk to each other, so neither of them notices the broken cable.",
				},
			},
		},
		Moral: "Nodes can disagree about whether the leader is up. Here, it is unreachable for node 2 and " +
			"reachable for node 3. Partial network failures like this one have taken real clusters down " +
			"for hours. Two rules help: check that you could win before you start an election, and do not " +
			"vote against a leader that you can still reach.",
		Code: []Source{
			{"internal/cluster/raftgroup/host.go", "Host.raftConfig", "enables pre-vote"},
			{"internal/cluster/raftgroup/receive.go", "replica.acceptable",
				"rejects vote requests while the node is in contact with a leader"},
		},
		Read: []Link{
			{"Leader election", "docs/design/replication.md"},
			{"Toward a generic fault tolerance technique for partial network partitioning (Alfatafta et al., 2020)",
				"https://www.usenix.org/conference/osdi20/presentation/alfatafta"},
		},
	}
}
