package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func locks() *Experiment {
	return &Experiment{
		Number: 12, Slug: "12-locks", Topic: "Locks and fencing",
		Title: "My laptop slept. Do I still have the lock?",
		Hello: "Ana and Ben edit one page. Before one of them edits, " +
			"he or she takes a **lock**, so that nobody overwrites the other.",
		Intro: "Ana takes the lock for 0.3 seconds, reads the page, and then **her " +
			"laptop falls asleep**. The lock runs out, Ben takes it, and saves his text. " +
			"Ana's laptop wakes up in the middle of its work, and saves her text.",
		Question: "Whose text is on the page in the end?",
		Options:  []string{"Ana's", "Ben's", "both"},
		Answer:   "Ana's",
		Corner:   "Ana's app saves",
		Rows:     []string{"her text", "her text, if the page is as she read it"},
		Cols:     []string{"lock for 0.3 s", "lock for 3 s"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, People: []string{"Ana", "Ben"}, Key: "page", Nothing: "empty", Brief: true,
			Asides: []lab.Aside{
				{
					AtMs:  100,
					ForMs: 590,
					Text:  "asleep",
					Sentence: "Ana closes her laptop, and **it falls asleep**. " +
						"Her app stands still in the middle of its work, and does not know it.",
				},
			},
			Words: map[string]lab.Verb{
				"lock lock": {Mark: "lock", Message: "lock?", Sentence: "{who} wants the lock."},
				"put page":  {Mark: "save", Message: "{value}", Sentence: "{who} saves the page: “{value}”."},
				"swap page": {
					Mark: "save", Message: "{value}, if…",
					Sentence: "{who} saves the page, “{value}”, **if it is still as {who} read it**.",
				},
				"get page": {Mark: "read", Message: "page?", Sentence: "{who} reads the page."},
			},
			Scenario: &world.Scenario{EndMs: 1500},
		},
		Turn: func(o *lab.Order, row, col int) {
			save := []string{"put", "swap"}[row]
			o.Scenario.Clients = [][]world.Step{
				{
					{AtMs: 20, Do: "lock", Key: "lock", Value: "Ana", TTLMs: []int64{300, 3000}[col]},
					{AtMs: 60, Do: "get", Key: "page"},
					{AtMs: 700, Do: save, Key: "page", Value: "Ana's text"},
					{AtMs: 900, Do: "get", Key: "page"},
				},
				{
					{AtMs: 400, Do: "lock", Key: "lock", Value: "Ben", TTLMs: 300},
					{AtMs: 450, Do: "put", Key: "page", Value: "Ben's text"},
				},
			}
		},
		Findings: [][]Finding{
			{
				{"Ana's text", true, "Ben's is lost", "bad", "Ana's. Ben's text is lost.",
					"Ben did everything right: he had the lock. Ana's app still believed that " +
						"it had it. The cluster executed both changes, and broke no promise."},
				{"Ana's text", true, "in order", "good", "Ana's, and nothing is lost.",
					"Ben did not get the lock, and wrote nothing. But a longer lock does not solve " +
						"the problem. After four seconds of sleep, the result is as bad as before."},
			}, {
				{"Ben's text", true, "in order", "good", "Ben's. Ana's app is told “refused”.",
					"The page was not as she had read it any more. " +
						"Her app can show her Ben's text now, and ask what to do."},
				{"Ana's text", true, "in order", "good", "Ana's, and nothing is lost.",
					"Nobody else had changed the page. The condition does no harm where it is not needed."},
			},
		},
		Moral: "A lock with a time limit tells you that you **had** it, not that you have it: " +
			"between your look at the clock and your change, there can be a pause of any length. " +
			"So the **data** has to refuse what comes too late. Each entry in VegaDB has a version, " +
			"and a change can name the version that it is for. That is called **fencing**, or optimistic locking.",
		Code: []Source{
			{"internal/command/op.go", "PutOp", "has the conditions under which a change is made"},
			{"client/options.go", "IfVersion", "names the version, in Go"},
		},
		Read: []Link{
			{"Conditions on writes", "docs/go-client.md"},
			{"How to do distributed locking (Kleppmann, 2016)",
				"https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html"},
		},
	}
}
