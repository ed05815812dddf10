package experiments

import (
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func damage() *Experiment {
	return &Experiment{
		Number: 10, Slug: "10-damage", Topic: "Damaged disks and checksums",
		Title: "One bit on one disk is wrong. What does Ben see?",
		Hello: "Three nodes keep a shopping list, each on its own disk.",
		Intro: "Ana writes “eggs: 12” on the shopping list. All three nodes have it on disk. Then node 2 " +
			"is restarted, and meanwhile **one bit on its disk flips**: on the disk it says “eggs: 13” now. " +
			"Node 2 starts again, and Ben asks it for the list.",
		Suppose: "Suppose that any copy will do for Ben's app. " +
			"By default, VegaDB's client asks for the latest value.",
		Question: "What does Ben see?",
		Options:  []string{"eggs: 12", "eggs: 13", "an error"},
		Answer:   "eggs: 12",
		Corner:   "When it reads its log, a node",
		Rows:     []string{"compares **checksums**", "does not check"},
		Tags:     []Tag{Product, Unsafe},
		Cols:     []string{"Ben takes any copy", "Ben wants the latest"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, People: []string{"Ana", "Ben"}, Key: "list",
			Words: map[string]lab.Verb{
				"put list": {Mark: "write", Message: "{value}", Sentence: "{who} writes “{value}” on the list."},
				"put weather": {
					Mark: "write", Message: "{value}", Sentence: "{who} also notes the weather: “{value}”.",
				},
				"get list": {Mark: "look", Message: "list?", Sentence: "{who} wants to see the list."},
			},
			Scenario: &world.Scenario{
				EndMs:  1800,
				Faults: []world.ScheduledFault{{AtMs: 300, ForMs: 100, What: "flip", Node: "2", Text: "eggs: 12"}},
			},
		},
		Turn: func(o *lab.Order, row, col int) {
			o.Bug = []string{"", "no-checksum"}[row]
			o.Scenario.Clients = [][]world.Step{
				{
					{AtMs: 20, Do: "put", Key: "list", Value: "eggs: 12"},
					{AtMs: 100, Do: "put", Key: "weather", Value: "rain"},
				},
				{{AtMs: 1500, Do: "get", Key: "list", Node: "2", Level: []history.Level{history.Local, ""}[col]}},
			}
		},
		Findings: [][]Finding{
			{
				{"eggs: 12", true, "right", "good", "12. Node 2 does not even start.",
					"The **checksum** of that part of the log does not fit. Node 2 reports the file and the " +
						"position, and stops. The two other nodes continue, and Ben's app asks one of them."},
				{"eggs: 12", true, "right", "good", "12. Node 2 does not even start.",
					"Two of three nodes are a majority. They continue, and there is time to repair node 2."},
			}, {
				{"eggs: 13", false, "wrong", "bad", "13. And nobody notices.", "Node 2 did not check " +
					"what it read. From now on, two people can see different numbers in the same list."},
				{"eggs: 12", false, "for now", "bad", "12, for now.", "The leader answered, and its copy is right. " +
					"But the copies differ. If node 2 becomes the leader one day, the list says 13."},
			},
		},
		Moral: "Disks return wrong data, rarely, and without an error. " +
			"A **checksum** is a few bytes that fit only the right data. It cannot repair anything. " +
			"But a node that **knows** about the damage can stop, and the other copies are still right.",
		Code: []Source{
			{"internal/storage/wal/format.go", "verifyBatch", "compares the checksums of the log"},
			{"internal/cluster/raftgroup/damage.go", "Damage", "decides what a damaged replica may still do"},
		},
		Read: []Link{
			{"When a disk is damaged", "docs/repair.md"},
			{"Protocol-aware recovery for consensus-based storage (Alagappan et al., 2018)",
				"https://www.usenix.org/conference/fast18/presentation/alagappan"},
		},
	}
}
