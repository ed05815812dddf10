package experiments

import (
	"fmt"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// readLevels returns the [Experiment] on reading from an isolated follower. The rows of its table
// select the read level, which limits how stale a value may be, and the columns select whether the
// reader is another client or the writer.
func readLevels() *Experiment {
	return &Experiment{
		Number: 2, Slug: "02-read-levels", Topic: "Read consistency",
		Title: "How stale can a read be?",
		Hello: "Three nodes store Ana's status, which is “home”. Node 1 is the **leader**, so every write " +
			"goes through it.",
		Intro: "**Node 2 is isolated** from the other nodes. Ana changes her status from “home” to “away”, " +
			"and is told “done”. Ben's app can still reach node 2, and asks it for Ana's status.",
		Suppose: "Suppose that Ben's app accepts a value from any replica. By default, VegaDB's client " +
			"asks for the latest value.",
		Question: "What does Ben see?",
		Options:  []string{"away", "home", "an error"},
		Answer:   "home",
		Corner:   "The app asks for",
		Rows: []string{
			"“any replica”", "“at most 0.2 s old”", "“no older than what I have seen”",
			"“the latest”", "“the latest”, without trusting a clock",
		},
		Tags: []Tag{Choice, Choice, Choice, Choice, Product},
		Cols: []string{"Ben asks", "Ana asks"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Key: "status", FromMs: 90,
			Words: map[string]lab.Verb{
				"put status": {Mark: "set", Message: "{value}", Sentence: "{who} sets the status to “{value}”."},
				"get status": {Mark: "look", Message: "status?", Sentence: "{who} wants to see the status."},
			},
			Scenario: &world.Scenario{
				EndMs:  1000,
				Faults: []world.ScheduledFault{{AtMs: 100, ForMs: 1500, What: "isolate", Node: "2"}},
			},
		},
		Configure: func(o *lab.Order, row, col int) {
			level := []string{"local", "bounded age=200", "session", "lease", "linearizable"}[row]
			// Ben's first read ensures that he has seen "home". The leader renews its lease only while
			// the lease is in use, so that read must use it, too.
			first := "Ben 60 get status"
			if level == "lease" {
				first += " lease"
			}
			o.Script = script("Ana 20 put status home", first, "Ana 200 put status away",
				fmt.Sprintf("%s 400 get status %s @2", []string{"Ben", "Ana"}[col], level))
		},
		Findings: [][]Finding{
			{
				{
					Found: "home", Legal: true, Note: "instantly", Tone: Odd,
					Title: "A stale value, instantly.",
					Text: "Node 2 does not know that it is isolated, so it returns the value that it has. That " +
						"is allowed, because the app accepts any replica.",
				},
				{
					Found: "home", Legal: true, Note: "instantly", Tone: Odd,
					Title: "Ana does not see her own write.",
					Text: "She changed her status and was told “done”, but now sees “home” again. Users report " +
						"this as a bug, yet it is exactly what “any replica” allows.",
				},
			}, {
				{
					Found: "away", Legal: true, Note: "after 0.4 s", Tone: Good,
					Title: "The new value.",
					Text: "Node 2 last heard from the leader 0.3 seconds ago. That exceeds the limit, so it does " +
						"not reply, and Ben's app asks another node.",
				},
				{
					Found: "away", Legal: true, Note: "after 0.4 s", Tone: Good,
					Title: "The new value.",
					Text: "Node 2 last heard from the leader 0.3 seconds ago. A little earlier, it would have " +
						"returned “home”.",
				},
			}, {
				{
					Found: "home", Legal: true, Note: "instantly", Tone: Odd,
					Title: "A stale value, but no guarantee is violated.",
					Text:  "Ben has never seen “away”, so from his point of view, time does not run backward.",
				},
				{
					Found: "away", Legal: true, Note: "after 0.4 s", Tone: Good,
					Title: "Ana sees her own write.",
					Text: "Her app sends the log position that it has already seen. Node 2 has not reached that " +
						"position, so it does not reply. After 0.4 seconds, the app asks another node.",
				},
			}, {
				{
					Found: "away", Legal: true, Note: "the latest", Tone: Good,
					Title: "The latest value, without a question to the other nodes.",
					Text: "Only the leader can be sure of the latest value. It holds a **lease**, which is a " +
						"majority's promise not to elect another leader for a short time, so it can " +
						"reply instantly.",
				},
				{
					Found: "away", Legal: true, Note: "the latest", Tone: Good,
					Title: "The latest value, without a question to the other nodes.",
					Text: "A lease is safe as long as the nodes' clocks keep running at about the same speed. " +
						"Experiment 4 explores leases.",
				},
			}, {
				{
					Found: "away", Legal: true, Note: "the latest", Tone: Good,
					Title: "The latest value.",
					Text: "Only the leader can be sure of the " +
						"latest value, and even the leader asks a majority first. If it could not reach a " +
						"majority, it would not reply.",
				},
				{
					Found: "away", Legal: true, Note: "the latest", Tone: Good,
					Title: "The latest value.",
					Text: "Every client gets the same guarantee. " +
						"The cost is an extra round trip between nodes, and reads fail if no majority is reachable.",
				},
			},
		},
		Moral: "No read can be fresh, fast and available during a partition all at the same time, so " +
			"VegaDB lets you choose for each read. The five rows correspond to the read levels **local**, " +
			"**bounded**, **session**, **lease** and **linearizable**. The default is **linearizable**.",
		Code: []Source{{"internal/node/partition/raftstate.go", "RaftState.Begin", "decides who may serve a read"}},
		Read: []Link{
			{"The guarantees of each read level", "docs/consistency.md"},
			{"Session guarantees for weakly consistent replicated data (Terry et al., 1994)",
				"https://doi.org/10.1109/PDIS.1994.331722"},
		},
	}
}
