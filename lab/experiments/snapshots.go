package experiments

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// snapshots returns the experiment on recovery, which counts the log entries that a node replays
// after a restart. The rows of its table set the number of writes, and the columns set their size.
// Findings holds the expected result and its explanation for each cell.
//
// An experiment is an interactive lesson on a web page. The reader predicts the outcome of a
// simulated cluster run, watches the run, and then explores a table of variations. Run holds the
// settings that all cells of the table share, and Configure adjusts them for one cell.
//
// Script lists the operations, and the scenario lists the faults. AtMs is a start time and
// ForMs a duration, in simulated milliseconds. Words supplies the captions for each operation and
// key. A run is legal if it violates none of VegaDB's guarantees.
func snapshots() *Experiment {
	return &Experiment{
		Number: 9, Slug: "09-snapshots", Topic: "Snapshots and recovery",
		Title: "A node restarts. How much does it have to read?",
		Hello: "Every write is appended to a **log**, which is a file on disk. When a node restarts, it " +
			"replays the log to recover its data.",
		Intro:    "Ana has written **150 notes**. Then node 2 briefly loses power and restarts.",
		Question: "How many of the 150 notes does node 2 replay from its log?",
		Options:  []string{"none", "some", "all 150"},
		Answer:   "some",
		Corner:   "Ana has written",
		Rows:     []string{"150 notes", "50 notes", "300 notes"},
		Cols:     []string{"long notes", "short notes"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Key: "note", Nothing: "no note", Measure: "replayed",
			Words: map[string]lab.Verb{
				"put note": {Mark: "writes", Message: "note", Sentence: "{who} writes one note after another."},
			},
			Scenario: &world.Scenario{
				EndMs:  7500,
				Faults: []world.ScheduledFault{{AtMs: 7000, ForMs: 200, What: "power", Node: "2"}},
			},
		},
		Configure: func(o *lab.Order, row, col int) {
			// A long note has about 200 bytes, and a short one has 20.
			text := []string{strings.Repeat("a long note to self ", 10), "a short note to self "}[col]
			o.Script = script(fmt.Sprintf("Ana 20 put note %sx%d/20", text, []int{150, 50, 300}[row]))
		},
		// Each finding lists the number of replayed entries (or an upper bound), whether the run is
		// legal, a short label, the tone, a title and the explanation.
		Findings: [][]Finding{
			{
				{"under 100", true, "replayed", "good", "Only the most recent ones.",
					"Along the way, node 2 had written a **snapshot**, a single file with all its data. It " +
						"loads the snapshot, and replays only the notes that came after it."},
				{"150", true, "replayed", "odd", "All of them.",
					"Short notes keep the log small, so a snapshot would cost more than it saves."},
			}, {
				{"50", true, "replayed", "good", "All 50.",
					"The log was still small, so there was no snapshot yet."},
				{"50", true, "replayed", "good", "All 50.",
					"The log was still small, so there was no snapshot yet."},
			}, {
				{"under 100", true, "replayed", "good", "Again, only the most recent ones.",
					"Twice as many notes led to more snapshots. Only the notes after the last " +
						"snapshot are replayed."},
				{"under 150", true, "replayed", "good", "Fewer than with 150 notes.",
					"By now, even the log of short notes had grown long enough for a snapshot."},
			},
		},
		Moral: "Without snapshots, the log grows forever and every restart takes longer than the last. " +
			"With snapshots, the amount of log to replay is bounded no matter how long the node has been " +
			"running, and the log before a snapshot can be deleted.",
		Code: []Source{
			{"internal/node/snapshots/truncator.go", "truncator.round", "writes snapshots and truncates the log"},
			{"internal/node/datadir/recovery.go", "GroupRecovery.Add", "replays the log after a snapshot"},
		},
		Read: []Link{
			{"Disk usage", "docs/sizing.md"},
			{"Raft, section 7: log compaction", "https://raft.github.io/raft.pdf"},
		},
	}
}
