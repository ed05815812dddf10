package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// fsync returns the [Experiment] on durability, in which all nodes lose power after a write. The rows
// of its table select the fsync policy, and the columns set when the power fails.
func fsync() *Experiment {
	return &Experiment{
		Number: 3, Slug: "03-fsync", Topic: "Durability and fsync",
		Title: "“Saved”, and then the lights go out.",
		Hello: "Three nodes in the same building store Ana's notes. Node 1 is the **leader**.",
		Intro: "Ana saves a note and is told “done”. Then **the whole building loses power**, and all " +
			"three nodes go down at the same moment. When the power returns, Ana opens her notes.",
		Suppose: "Suppose that the cluster replies “done” as soon as two nodes have a note in **memory**. " +
			"By default, VegaDB waits until the note is on disk.",
		Question: "Is the note there?",
		Options:  []string{"yes", "no"},
		Answer:   "no",
		Corner:   "Nodes write to disk",
		Rows: []string{
			"when the system decides (`never`)", "once a second (`everysec`)", "before they reply (`always`)",
		},
		Tags: []Tag{Choice, Choice, Product},
		Cols: []string{"power fails immediately", "2 s later"},
		Run: lab.Order{
			Seed: 3, Nodes: 3, Key: "note", Nothing: "no note",
			Words: map[string]lab.Verb{
				"put note": {Mark: "save", Message: "{value}", Sentence: "{who} saves the note “{value}”."},
				"get note": {Mark: "open", Message: "note?", Sentence: "{who} opens her notes."},
			},
			Script:   script("Ana 1020 put note milk", "Ana 6000 get note"),
			Scenario: &world.Scenario{EndMs: 7000},
		},
		Configure: func(o *lab.Order, row, col int) {
			o.Fsync = []string{"never", "everysec", "always"}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				// Ana saves her note at 1020 ms, so the power fails 80 ms or about 2 s later.
				{AtMs: []int64{1100, 3100}[col], ForMs: 500, What: "power", Node: "all"},
			}
		},
		Findings: [][]Finding{
			{
				{
					Found: "no note", Legal: false, Note: "lost", Tone: Bad,
					Title: "Gone, even though Ana was told “done”.",
					Text:  "The note had reached every node, but all three had it only in memory.",
				},
				{
					Found: "no note", Legal: false, Note: "lost", Tone: Bad,
					Title: "Still gone.",
					Text:  "The operating system decides when to write to disk, and it may wait as long as half a minute.",
				},
			}, {
				{
					Found: "no note", Legal: false, Note: "lost", Tone: Bad,
					Title: "Gone. The power failed before the next fsync.",
					Text:  "The log is synced to disk once a second. Anything written since the last sync is lost.",
				},
				{
					Found: "milk", Legal: true, Note: "there", Tone: Good,
					Title: "There.",
					Text: "The log had been synced by then, so the " +
						"note was on disk.",
				},
			}, {
				{
					Found: "milk", Legal: true, Note: "there", Tone: Good,
					Title: "There.",
					Text: "Ana was told “done” slightly later, after two disks had the note. From then on, a " +
						"power failure cannot lose it.",
				},
				{
					Found: "milk", Legal: true, Note: "there", Tone: Good,
					Title: "There.",
					Text:  "It does not matter when the power fails, because “done” means that the note is stored durably.",
				},
			},
		},
		Moral: "Data in memory is lost when the power fails. `fsync` waits until the data is on disk, " +
			"which takes a fraction of a millisecond here, and much longer on a slow disk. Replication " +
			"protects you when **one** machine fails, but not when all of them fail together. You choose " +
			"the policy with `--fsync`.",
		Code: []Source{
			{"internal/storage/wal/sync.go", "Log.syncSegment", "syncs the log to disk"},
			{"internal/cluster/raftgroup/persist.go", "Host.respond", "acknowledges entries only once " +
				"they are durable"},
		},
		Read: []Link{
			{"The guarantees of each fsync policy", "docs/cluster.md#guarantees"},
			{"All file systems are not created equal (Pillai et al., 2014)",
				"https://www.usenix.org/conference/osdi14/technical-sessions/presentation/pillai"},
		},
	}
}
