package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// notes returns the order that both election experiments share. Ana writes one note after another,
// so any period in which the cluster cannot serve her shows up as a long wait.
func notes() lab.Order {
	return lab.Order{
		Seed: 7, Nodes: 3, People: []string{"Ana"}, Key: "notes", Nothing: "0", Measure: "wait",
		Words: map[string]lab.Verb{
			"incr notes": {Mark: "writes", Message: "note", Sentence: "{who} writes one note after the other."},
		},
		Scenario: &world.Scenario{
			EndMs:   8000, // leaves time for several failed elections
			Clients: [][]world.Step{{{AtMs: 20, Do: "incr", Key: "notes", Times: 170, EachMs: 20}}},
		},
	}
}

func elections() *Experiment {
	return &Experiment{
		Number: 6, Slug: "06-elections", Topic: "Elections and terms",
		Title: "One node was away for a moment. Who suffers?",
		Hello: "Three nodes keep Ana's notes. She writes one after the other, " +
			"and each is saved in a few thousandths of a second.",
		Intro: "**Node 2 is cut off.** The two others are a majority and go on without it. " +
			"After two seconds it is back, and Ana is still writing. " +
			"All the time, node 2 has heard no leader, and has tried to become one.",
		Suppose: "Suppose that a node starts an election as soon as it hears no leader. " +
			"VegaDB has a safeguard here, and it is turned off for this run.",
		Question: "Who notices that node 2 is back?",
		Options:  []string{"nobody", "only node 2", "Ana, too"},
		Answer:   "Ana, too",
		Corner:   "A node that hears no leader",
		Rows:     []string{"starts an election", "asks first whether it could win (**pre-vote**)"},
		Tags:     []Tag{Unsafe, Product},
		Cols:     []string{"away for 2 s", "away for 0.3 s"},
		Run:      notes(),
		Turn: func(o *lab.Order, row, col int) {
			o.Bug = []string{"no-pre-vote", ""}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				{AtMs: 100, ForMs: []int64{2000, 300}[col], What: "isolate", Node: "2"},
			}
		},
		Findings: [][]Finding{
			{
				{"> 0.5 s", true, "wait", "bad", "Ana has to wait for an election.",
					"Alone, node 2 had started a new **term**. When the leader heard of " +
						"the newer term, it had to stop leading, though nothing was wrong with it."},
				{"instantly", true, "no wait", "good", "Nobody notices.",
					"A node waits for half a second or more before it starts an election. It was back before that."},
			}, {
				{"instantly", true, "no wait", "good", "Nobody notices.",
					"Node 2 asked “would you vote for me?”, and nobody answered. So it started " +
						"no new term, and came back as a follower that has missed something."},
				{"instantly", true, "no wait", "good", "Nobody notices.", "It was back before it asked anybody."},
			},
		},
		Moral: "A **term** is a number that only grows, " +
			"and a leader that hears of a newer one steps down: " +
			"that keeps an old leader from doing harm. But one node that was cut off can then " +
			"stop a good leader. **Pre-vote** prevents this with one additional question.",
		Code: []Source{
			{"internal/cluster/raftgroup/host.go", "Host.raftConfig", "turns pre-vote on"},
			{"internal/cluster/raftgroup/receive.go", "replica.acceptable", "refuses a vote while a leader is heard"},
		},
		Read: []Link{
			{"How a cluster elects its leaders", "docs/cluster.md"},
			{"Raft, section 9.6 of the dissertation: pre-vote", "https://github.com/ongardie/dissertation"},
		},
	}
}

func halfPartition() *Experiment {
	return &Experiment{
		Number: 7, Slug: "07-partial-partition", Topic: "Partial partitions",
		Title: "A hears B, B hears C, but A does not hear C.",
		Hello: "Three nodes keep Ana's notes. Node 1 is the **leader**.",
		Intro: "One cable breaks: **node 1 and node 2 do not hear each other any more**. Node 3 still hears both. " +
			"Node 2 hears no leader, and thinks that there is none. After two seconds the cable is repaired.",
		Suppose: "Suppose that a node starts an election as soon as it hears no leader. " +
			"VegaDB has a safeguard here, and it is turned off for this run.",
		Question: "Who leads while the cable is broken?",
		Options:  []string{"node 1", "node 2", "nobody", "they take turns"},
		Answer:   "node 1",
		Corner:   "A node that hears no leader",
		Rows:     []string{"starts an election", "asks first whether it could win (**pre-vote**)"},
		Tags:     []Tag{Unsafe, Product},
		Cols:     []string{"cable to the leader", "cable between followers"},
		Run:      notes(),
		Turn: func(o *lab.Order, row, col int) {
			o.Bug = []string{"no-pre-vote", ""}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				{AtMs: 100, ForMs: 2000, What: "link", Node: []string{"1", "3"}[col], Peer: "2"},
			}
		},
		Findings: [][]Finding{
			{
				{"> 0.5 s", true, "wait", "bad",
					"Node 1, until the cable is repaired. Then Ana has to wait.",
					"Node 3 still heard its leader, and gave node 2 no vote. But node 2 had counted " +
						"its **term** up, and with the repaired cable the leader heard of it."},
				{"instantly", true, "no wait", "good", "Node 1, all the time.",
					"Followers do not talk to each other. Neither of them has noticed anything."},
			}, {
				{"instantly", true, "no wait", "good", "Node 1, all the time.",
					"Node 2 asked node 3: “would you vote for me?” " +
						"Node 3 still heard its leader, and ignored the question."},
				{"instantly", true, "no wait", "good", "Node 1, all the time.",
					"Followers do not talk to each other. Neither of them has noticed anything."},
			},
		},
		Moral: "“Is the leader there?” has no single answer: node 2 says no, node 3 says yes, " +
			"and both are right. Partial failures of a network have stopped real clusters for hours. " +
			"Two rules help: ask before you start an election, and do not vote against a leader that you hear.",
		Code: []Source{
			{"internal/cluster/raftgroup/host.go", "Host.raftConfig", "turns pre-vote on"},
			{"internal/cluster/raftgroup/receive.go", "replica.acceptable", "refuses a vote while a leader is heard"},
		},
		Read: []Link{
			{"How a cluster elects its leaders", "docs/cluster.md"},
			{"Toward a generic fault tolerance technique for partial network partitioning (Alfatafta et al., 2020)",
				"https://www.usenix.org/conference/osdi20/presentation/alfatafta"},
		},
	}
}
