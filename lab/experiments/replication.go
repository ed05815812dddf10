package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// replication returns the [Experiment] on majorities, in which the leader fails just after a write.
// The rows of its table set how many followers received the write, and the columns select whether
// the leader restarts.
func replication() *Experiment {
	return &Experiment{
		Number: 1, Slug: "01-replication", Topic: "Replication",
		Title: "The leader dies. Is my note still there?",
		Hello: "Three computers, called **nodes**, store the same notes. Node 1 is the **leader**, which " +
			"means that every new note is sent to it first.",
		Intro: "Ana writes a note. The leader forwards it to the other two nodes, and Ana is told “done”. " +
			"A moment later, **the leader loses power** and never comes back. Ana then opens her notes again.",
		Question: "Is Ana's note there?",
		Options:  []string{"yes", "no"},
		Answer:   "yes",
		Corner:   "The note had reached",
		Rows:     []string{"both other nodes", "one other node", "no other node"},
		Cols:     []string{"the leader stays down", "the leader comes back"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Key: "note", Nothing: "no note",
			Words: map[string]lab.Verb{
				"put note": {Mark: "save", Message: "{value}", Sentence: "{who} saves the note “{value}”."},
				"get note": {Mark: "open", Message: "note?", Sentence: "{who} opens her notes."},
			},
			Script:   script("Ana 20 put note milk", "Ana 3000 get note"),
			Scenario: &world.Scenario{EndMs: 4500, NoRetry: true},
		},
		Configure: func(o *lab.Order, row, col int) {
			// The leader loses power 40 ms after Ana sends her note. Without ForMs, it stays down.
			off := world.ScheduledFault{AtMs: 60, What: "power", Node: "1"}
			if col == 1 {
				off.ForMs = 2000
			}
			// Break the leader's link to no follower in row 0, to node 3 in row 1, and to both
			// followers in row 2.
			for _, peer := range []string{"3", "2"}[:row] {
				o.Scenario.Faults = append(o.Scenario.Faults, world.ScheduledFault{
					AtMs:  10,
					ForMs: 400,
					What:  "link",
					Node:  "1",
					Peer:  peer,
				})
			}
			o.Scenario.Faults = append(o.Scenario.Faults, off)
		},
		Findings: [][]Finding{
			{
				{
					Found: "milk", Legal: true, Note: "saved", Tone: Good,
					Title: "Her note is there.",
					Text: "Ana was told “done” because two of three nodes had the note on disk. One of the nodes " +
						"that have it is now the leader.",
				},
				{
					Found: "milk", Legal: true, Note: "saved", Tone: Good,
					Title: "Her note is there.",
					Text:  "The old leader rejoins as a follower, and finds the note in its own log.",
				},
			}, {
				{
					Found: "milk", Legal: true, Note: "saved", Tone: Good,
					Title: "Her note is there.",
					Text: "Two of three nodes had it: the leader and one follower. Node 3 had not seen the note, " +
						"so it could not win the election. A node votes only for a candidate whose log is " +
						"at least as up to date as its own.",
				},
				{
					Found: "milk", Legal: true, Note: "saved", Tone: Good,
					Title: "Her note is there.",
					Text:  "Two of three nodes had it, which is enough. The third node catches up later.",
				},
			}, {
				{
					Found: "no note", Legal: true, Note: "never promised", Tone: Odd,
					Title: "The note is gone, but it was never acknowledged.",
					Text: "The note was on only one disk. Ana's app was never told “done”, and reported the " +
						"outcome as **unknown**, so no guarantee was violated.",
				},
				{
					Found: "no note", Legal: true, Note: "never promised", Tone: Odd,
					Title: "The note is gone, even though the disk that " +
						"held it is back.",
					Text: "The note was in the old leader's log, but never **committed**. The new leader's log " +
						"takes precedence, and the old leader's log is overwritten to match.",
				},
			},
		},
		Moral: "A write is **committed** once a **majority** of the nodes have it on disk. Any two " +
			"majorities have at least one node in common, so the next leader always has every committed " +
			"write. This is the central idea of **Raft**.",
		Code: []Source{
			{"internal/cluster/raftgroup/propose.go", "Host.Propose", "appends a write to the leader's log"},
			{"internal/cluster/statemachine/apply.go", "Group.Apply", "applies committed entries"},
		},
		Read: []Link{
			{"Cluster guarantees", "docs/cluster.md"},
			{"Raft, section 5: the algorithm", "https://raft.github.io/raft.pdf"},
		},
	}
}
