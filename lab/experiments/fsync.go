package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func fsync() *Experiment {
	return &Experiment{
		Number: 3, Slug: "03-fsync", Topic: "Durability and fsync",
		Title: "“Saved”, and then the lights go out.",
		Hello: "Three nodes in one house keep Ana's notes. Node 1 is the **leader**.",
		Intro: "Ana saves a note, and is told “done”. Then **the power of the whole house fails**: " +
			"all three nodes go out at the same moment. " +
			"When the lights are on again, Ana opens her notes.",
		Suppose: "Suppose that the nodes say “done” as soon as two of them have a note in **memory**. " +
			"By default, VegaDB waits for the disks.",
		Question: "Is the note there?",
		Options:  []string{"yes", "no"},
		Answer:   "no",
		Corner:   "Nodes write to disk",
		Rows: []string{
			"when the system decides (`never`)", "once a second (`everysec`)", "before they answer (`always`)",
		},
		Tags: []Tag{Choice, Choice, Product},
		Cols: []string{"power fails immediately", "2 s later"},
		Run: lab.Order{
			Seed: 3, Nodes: 3, People: []string{"Ana"}, Key: "note", Nothing: "no note",
			Words: map[string]lab.Verb{
				"put note": {Mark: "save", Message: "{value}", Sentence: "{who} saves the note “{value}”."},
				"get note": {Mark: "open", Message: "note?", Sentence: "{who} opens her notes."},
			},
			Scenario: &world.Scenario{EndMs: 7000, Clients: [][]world.Step{{
				{AtMs: 1020, Do: "put", Key: "note", Value: "milk"}, {AtMs: 6000, Do: "get", Key: "note"},
			}}},
		},
		Turn: func(o *lab.Order, row, col int) {
			o.Fsync = []string{"never", "everysec", "always"}[row]
			o.Scenario.Faults = []world.ScheduledFault{
				{AtMs: []int64{1100, 3100}[col], ForMs: 500, What: "power", Node: "all"},
			}
		},
		Findings: [][]Finding{
			{
				{"no note", false, "lost", "bad", "Gone, after “done”.",
					"All three nodes had the note, and all three had it in memory."},
				{"no note", false, "lost", "bad", "Still gone.",
					"The operating system decides when it writes to the disk. That can be half a minute later."},
			}, {
				{"no note", false, "lost", "bad", "Gone: it was the wrong second.",
					"Once a second the log goes to disk. What came after the last time is lost."},
				{"milk", true, "there", "good", "There.", "The second had passed, and the note was on the disks."},
			}, {
				{"milk", true, "there", "good", "There.",
					"“Done” came a little later: after two disks had the note. Then a power cut does no harm."},
				{"milk", true, "there", "good", "There.",
					"It does not matter when the power fails: “done” means on disk."},
			},
		},
		Moral: "Without power, memory is empty. `fsync` waits until the disk has the data, " +
			"and that takes time: a fraction of a millisecond here, much more on a slow disk. Copies on other " +
			"machines help when **one** of them fails, not when all fail together. You choose with `--fsync`.",
		Code: []Source{
			{"internal/storage/wal/sync.go", "Log.syncSegment", "asks the disk to keep what was written"},
			{"internal/cluster/raftgroup/persist.go", "Host.respond", "tells others only what is durable"},
		},
		Read: []Link{
			{"What each policy promises", "docs/cluster.md#guarantees"},
			{"All file systems are not created equal (Pillai et al., 2014)",
				"https://www.usenix.org/conference/osdi14/technical-sessions/presentation/pillai"},
		},
	}
}
