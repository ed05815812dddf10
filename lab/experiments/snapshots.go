package experiments

import (
	"strings"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func snapshots() *Experiment {
	return &Experiment{
		Number: 9, Slug: "09-snapshots", Topic: "Log, snapshot, recovery",
		Title: "A node starts again. What does it have to read?",
		Hello: "Every change goes to the end of a **log**, a file on the disk. " +
			"A node that starts again reads it to find out what it knew.",
		Intro:    "Ana has written **150 notes**. Then the power of node 2 fails for a moment, and it starts again.",
		Question: "How many of the 150 notes does node 2 read again from its log?",
		Options:  []string{"none", "some", "all 150"},
		Answer:   "some",
		Corner:   "Ana has written",
		Rows:     []string{"150 notes", "50 notes", "300 notes"},
		Cols:     []string{"long notes", "short notes"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, People: []string{"Ana"}, Nothing: "notes", Measure: "replayed",
			Words: map[string]lab.Verb{
				"put note": {Mark: "writes", Message: "note", Sentence: "{who} writes one note after the other."},
			},
			Scenario: &world.Scenario{
				EndMs:  7500,
				Faults: []world.ScheduledFault{{AtMs: 7000, ForMs: 200, What: "power", Node: "2"}},
			},
		},
		Turn: func(o *lab.Order, row, col int) {
			text := strings.Repeat("note ", []int{40, 4}[col])
			o.Scenario.Clients = [][]world.Step{
				{{
					AtMs:   20,
					Do:     "put",
					Key:    "note",
					Value:  text,
					Times:  []int{150, 50, 300}[row],
					EachMs: 20,
				}},
			}
		},
		Findings: [][]Finding{
			{
				{"under 100", true, "read again", "good", "Only the last ones.",
					"In between, node 2 had written a **snapshot**: all that it knew, " +
						"in one file. It loads that, and reads only what came after it."},
				{"150", true, "read again", "odd", "All of them.",
					"Short notes make a short log. A snapshot would cost more than it saves."},
			}, {
				{"50", true, "read again", "good", "All 50.",
					"The log was still short, and there was no snapshot yet."},
				{"50", true, "read again", "good", "All 50.",
					"The log was still short, and there was no snapshot yet."},
			}, {
				{"under 100", true, "read again", "good", "Only the last ones, again.",
					"Twice as many notes, and more snapshots. Only the notes after the last one count."},
				{"under 150", true, "read again", "good", "Fewer than after 150.",
					"By now the log of short notes was long enough for a snapshot, too."},
			},
		},
		Moral: "Without snapshots a log grows for ever, and a start takes longer every day. With them, what a node " +
			"reads again stays below a limit, however long it has run. And the log before a snapshot can be deleted.",
		Code: []Source{
			{"internal/node/snapshots/truncator.go", "truncator.round", "writes snapshots, and deletes the old log"},
			{"internal/node/datadir/recovery.go", "GroupRecovery.Add", "reads the log after a snapshot"},
		},
		Read: []Link{
			{"What is on the disk", "docs/sizing.md"},
			{"Raft, section 7: log compaction", "https://raft.github.io/raft.pdf"},
		},
	}
}
