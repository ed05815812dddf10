package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// corruption returns the [Experiment] on checksums, in which one bit flips in a node's log. The rows
// of its table turn checksum verification on and off, and the columns select whether any replica
// may serve the read or the latest value is required.
func corruption() *Experiment {
	return &Experiment{
		Number: 10, Slug: "10-damage", Topic: "Disk corruption and checksums",
		Title: "A bit flips on one disk. What does Ben see?",
		Hello: "Three nodes store a shopping list, each on its own disk.",
		Intro: "Ana adds “eggs: 12” to the shopping list, and all three nodes write it to disk. While node " +
			"2 is down for a restart, **one bit on its disk flips**, so that its copy now reads “eggs: " +
			"13”. After the restart, Ben's app tries node 2 first when he opens the list.",
		Suppose: "Suppose that Ben's app accepts a value from any replica. By default, VegaDB's client " +
			"asks for the latest value.",
		Question: "What does Ben see?",
		Options:  []string{"eggs: 12", "eggs: 13", "an error"},
		Answer:   "eggs: 12",
		Corner:   "When it reads its log, a node",
		Rows:     []string{"verifies **checksums**", "does not check"},
		Tags:     []Tag{Product, Unsafe},
		Cols:     []string{"Ben reads any replica", "Ben wants the latest"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Key: "list",
			Words: map[string]lab.Verb{
				"put list": {Mark: "write", Message: "{value}", Sentence: "{who} writes “{value}” on the list."},
				"put weather": {
					Mark: "write", Message: "{value}", Sentence: "{who} also notes the weather: “{value}”.",
				},
				"get list": {Mark: "look", Message: "list?", Sentence: "{who} wants to see the list."},
			},
			Scenario: &world.Scenario{
				EndMs: 1800,
				// The fault finds Text in the log of node 2 and flips the lowest bit of its last
				// byte, which turns "12" into "13".
				Faults: []world.ScheduledFault{{AtMs: 300, ForMs: 100, What: "flip", Node: "2", Text: "eggs: 12"}},
			},
		},
		Configure: func(o *lab.Order, row, col int) {
			// Each slice literal holds one setting per row or column. The empty string selects the
			// default: no bug, or the default read level.
			o.Bug = []string{"", "no-checksum"}[row]
			o.Script = script("Ana 20 put list eggs: 12", "Ana 100 put weather rain",
				"Ben 1500 get list"+[]string{" local", ""}[col]+" @2")
		},
		Findings: [][]Finding{
			{
				{
					Found: "eggs: 12", Legal: true, Note: "right", Tone: Good,
					Title: "12. Node 2 fails to start.",
					Text: "The **checksum** for that part of the log does not match. Node 2 reports the file and " +
						"the position, and stops. The other two nodes keep running, and Ben's app " +
						"asks one of them, because it has no connection to node 2.",
				},
				{
					Found: "eggs: 12", Legal: true, Note: "right", Tone: Good,
					Title: "12. Node 2 fails to start.",
					Text:  "The other two nodes form a majority and keep running, which leaves time to repair node 2.",
				},
			}, {
				{
					Found: "eggs: 13", Legal: false, Note: "wrong", Tone: Bad,
					Title: "13, and nobody notices.",
					Text: "Node 2 did not verify the data that it read from disk. From now on, two people can " +
						"see different numbers in the same list.",
				},
				{
					Found: "eggs: 12", Legal: false, Note: "for now", Tone: Bad,
					Title: "12, for now.",
					Text: "The leader served the read, and its " +
						"copy is correct. However, the copies differ, so the list will say 13 if node 2 ever " +
						"becomes the leader.",
				},
			},
		},
		Moral: "Disks occasionally return corrupt data without reporting an error. A **checksum** is a " +
			"short value, computed from the data, that reveals such corruption. It cannot repair anything, " +
			"but a node that **detects** corruption can stop, and the other replicas are still intact.",
		Code: []Source{
			{"internal/storage/wal/format.go", "verifyBatch", "verifies the log's checksums"},
			{"internal/cluster/raftgroup/corruption.go", "CorruptionCheck",
				"determines what a corrupt replica may still do"},
		},
		Read: []Link{
			{"Repairing a corrupt replica", "docs/repair.md"},
			{"Protocol-aware recovery for consensus-based storage (Alagappan et al., 2018)",
				"https://www.usenix.org/conference/fast18/presentation/alagappan"},
		},
	}
}
