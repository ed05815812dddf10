package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func replication() *Experiment {
	return &Experiment{
		Number: 1, Slug: "01-replication", Topic: "Replication",
		Title: "The leader dies. Is my note still there?",
		Hello: "Three computers, called **nodes**, keep the same notes. " +
			"Node 1 is the **leader**: every note goes to it first.",
		Intro: "Ana writes a note. It goes to the leader, and the leader sends it on to the two other nodes. " +
			"Ana is told “done”. A moment later **the power of the leader fails**, and it never comes back. " +
			"Ana opens her notes again.",
		Question: "Is Ana's note there?",
		Options:  []string{"yes", "no"},
		Answer:   "yes",
		Corner:   "The note had reached",
		Rows:     []string{"both other nodes", "one other node", "no other node"},
		Cols:     []string{"the leader stays off", "the leader comes back"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, People: []string{"Ana"}, Key: "note", Nothing: "no note",
			Words: map[string]lab.Verb{
				"put note": {Mark: "save", Message: "{value}", Sentence: "{who} saves the note “{value}”."},
				"get note": {Mark: "open", Message: "note?", Sentence: "{who} opens her notes."},
			},
			Scenario: &world.Scenario{EndMs: 4500, NoRetry: true, Clients: [][]world.Step{{
				{AtMs: 20, Do: "put", Key: "note", Value: "milk"}, {AtMs: 3000, Do: "get", Key: "note"},
			}}},
		},
		Turn: func(o *lab.Order, row, col int) {
			off := world.ScheduledFault{AtMs: 60, What: "power", Node: "1"}
			if col == 1 {
				off.ForMs = 2000
			}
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
				{"milk", true, "saved", "good", "Her note is there.",
					"Ana was told “done” because two of three nodes had the note on disk. One of them leads now."},
				{"milk", true, "saved", "good", "Her note is there.",
					"The old leader is back as a follower. It finds the note in its own log."},
			}, {
				{"milk", true, "saved", "good", "Her note is there.",
					"Two of three had it: the leader and one more. Node 3 had not seen the note, " +
						"and so it could not win the election: " +
						"a voter votes only for a log that is not behind its own."},
				{"milk", true, "saved", "good", "Her note is there.",
					"Two of three had it, and that is enough. The third copy is made later."},
			}, {
				{"no note", true, "never promised", "odd", "Gone. But nobody had said “saved”.",
					"The note was on one disk only. Ana's app was never told “done”: " +
						"it showed **unknown**. No promise is broken."},
				{"no note", true, "never promised", "odd", "Gone, though the disk that had it is back.",
					"The note was in the old leader's log, but never **committed**. " +
						"The new leader's log counts, and the old one is made the same."},
			},
		},
		Moral: "A change is safe when a **majority** of the nodes has it on disk: " +
			"then it is **committed**. Any two of three nodes share one with any other two, " +
			"so the next leader always has what was committed. That is the heart of **Raft**.",
		Code: []Source{
			{"internal/cluster/raftgroup/propose.go", "Host.Propose", "adds a change to the leader's log"},
			{"internal/cluster/statemachine/apply.go", "Group.Apply", "carries out what is committed"},
		},
		Read: []Link{
			{"What a cluster promises", "docs/cluster.md"},
			{"Raft, section 5: the algorithm", "https://raft.github.io/raft.pdf"},
		},
	}
}
