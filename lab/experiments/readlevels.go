package experiments

import (
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func readLevels() *Experiment {
	return &Experiment{
		Number: 2, Slug: "02-read-levels", Topic: "Read consistency",
		Title: "How old may an answer be?",
		Hello: "Three nodes keep copies of Ana's status: “home”. " +
			"Node 1 is the **leader**: every change goes through it.",
		Intro: "**Node 2 is cut off** from the other nodes. " +
			"Ana changes her status from “home” to “away”, and is told that it is done. " +
			"Now Ben's app asks node 2, which it still reaches, for Ana's status.",
		Suppose: "Suppose that any copy will do for Ben's app. " +
			"By default, VegaDB's client asks for the latest value.",
		Question: "What does Ben see?",
		Options:  []string{"away", "home", "an error"},
		Answer:   "home",
		Corner:   "The app asks for",
		Rows: []string{
			"“any copy”", "“at most 0.2 s old”", "“not older than what I have seen”",
			"“the latest”", "“the latest”, without trusting a clock",
		},
		Tags: []Tag{Choice, Choice, Choice, Product, Choice},
		Cols: []string{"Ben asks", "Ana asks"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, People: []string{"Ana", "Ben"}, Key: "status", FromMs: 90,
			Words: map[string]lab.Verb{
				"put status": {Mark: "set", Message: "{value}", Sentence: "{who} sets the status to “{value}”."},
				"get status": {Mark: "look", Message: "status?", Sentence: "{who} wants to see the status."},
			},
			Scenario: &world.Scenario{
				EndMs:  1000,
				Faults: []world.ScheduledFault{{AtMs: 100, ForMs: 1500, What: "isolate", Node: "2"}},
			},
		},
		Turn: func(o *lab.Order, row, col int) {
			home := world.Step{AtMs: 20, Do: "put", Key: "status", Value: "home"}
			away := world.Step{AtMs: 200, Do: "put", Key: "status", Value: "away"}
			early := world.Step{AtMs: 60, Do: "get", Key: "status"} // ensures that Ben has seen "home"
			read := world.Step{AtMs: 400, Do: "get", Key: "status", Node: "2", AgeMs: 200,
				Level: []history.Level{
					history.Local, history.Bounded, history.Session, history.Lease, history.Linearizable,
				}[row]}
			if read.Level == history.Lease {
				early.Level = history.Lease // The leader renews its lease only while the lease is in use.
			}
			o.Scenario.Clients = [][]world.Step{{home, away}, {early, read}}
			if col == 1 {
				o.Scenario.Clients = [][]world.Step{{home, away, read}, {early}}
			}
		},
		Findings: [][]Finding{
			{
				{"home", true, "instantly", "odd", "An old value, instantly.", "Node 2 does not know that " +
					"it is cut off. It shows what it has. That is allowed: any copy was good enough."},
				{"home", true, "instantly", "odd", "Ana does not see her own change.", "She set it, was told “done”, " +
					"and now sees “home” again. Users report that as a bug. It is what “any copy” means."},
			}, {
				{"away", true, "after 0.4 s", "good", "The new value.", "Node 2 last heard from the leader " +
					"0.3 seconds ago. That is too long, so it does not answer, and Ben's app asks another node."},
				{"away", true, "after 0.4 s", "good", "The new value.",
					"Node 2 last heard from the leader 0.3 seconds ago. A little earlier, it would have shown “home”."},
			}, {
				{"home", true, "instantly", "odd", "Old, and no promise is broken.",
					"Ben has never seen “away”. For him, time does not run backwards."},
				{"away", true, "after 0.4 s", "good", "Ana sees her own change.",
					"Her app says how far she has seen. Node 2 is behind that and does not answer. " +
						"After 0.4 seconds the app asks another node."},
			}, {
				{"away", true, "the latest", "good", "The latest, without a question.",
					"Only the leader can know it. A majority has just promised to choose no " +
						"other leader for a moment: that is its **lease**. So it answers instantly."},
				{"away", true, "the latest", "good", "The latest, without a question.",
					"A lease is right as long as the nodes' clocks keep running, at about the same speed. " +
						"Experiment 4 is about that."},
			}, {
				{"away", true, "the latest", "good", "The latest.", "Only the leader can know it, and even the " +
					"leader asks a majority first. If no majority could be reached, there would be no answer."},
				{"away", true, "the latest", "good", "The latest.", "The same for everybody. " +
					"The price is one more trip between nodes, and no answer without a majority."},
			},
		},
		Moral: "Fresh, fast, and available during a partition: every row gives up something. " +
			"That is why VegaDB lets each read choose. The rows are called **local**, " +
			"**bounded**, **session**, **lease** and **linearizable**. The default is **lease**.",
		Code: []Source{{"internal/node/partition/raftstate.go", "RaftState.Begin", "decides who may answer which read"}},
		Read: []Link{
			{"What each level promises", "docs/consistency.md"},
			{"Session guarantees for weakly consistent replicated data (Terry et al., 1994)",
				"https://doi.org/10.1109/PDIS.1994.331722"},
		},
	}
}
