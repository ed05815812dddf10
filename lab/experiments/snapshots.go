package experiments

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// snapshots returns the [Experiment] on recovery, which counts the log entries that a node replays
// after a restart. The rows of its table set the number of writes, and the columns set their size.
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
		Findings: [][]Finding{
			{
				{
					Found: "under 100", Legal: true, Note: "replayed", Tone: Good,
					Title: "Only the most recent ones.",
					Text: "Along the way, node 2 had written a **snapshot**, a single file with all its data. It " +
						"loads the snapshot, and replays only the notes that came after it.",
				},
				{
					Found: "150", Legal: true, Note: "replayed", Tone: Odd,
					Title: "All of them.",
					Text:  "Short notes keep the log small, so a snapshot would cost more than it saves.",
				},
			}, {
				{
					Found: "50", Legal: true, Note: "replayed", Tone: Good,
					Title: "All 50.",
					Text:  "The log was still small, so there was no snapshot yet.",
				},
				{
					Found: "50", Legal: true, Note: "replayed", Tone: Good,
					Title: "All 50.",
					Text:  "The log was still small, so there was no snapshot yet.",
				},
			}, {
				{
					Found: "under 100", Legal: true, Note: "replayed", Tone: Good,
					Title: "Again, only the most recent ones.",
					Text: "Twice as many notes led to more snapshots. Only the notes after the last " +
						"snapshot are replayed.",
				},
				{
					Found: "under 150", Legal: true, Note: "replayed", Tone: Good,
					Title: "Fewer than with 150 notes.",
					Text:  "By now, even the log of short notes had grown long enough for a snapshot.",
				},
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
