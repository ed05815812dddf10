package experiments

import (
	"fmt"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// locks returns the [Experiment] on fencing, in which a client's lock expires while the client is
// suspended. The rows of its table select a plain or a conditional write, and the columns set the
// lock's time to live.
func locks() *Experiment {
	return &Experiment{
		Number: 12, Slug: "12-locks", Topic: "Locks and fencing",
		Title: "My laptop went to sleep. Do I still hold the lock?",
		Hello: "Ana and Ben edit the same page. To avoid overwriting each other's work, they acquire a " +
			"**lock** before editing.",
		Intro: "Ana acquires the lock for 0.3 seconds and reads the page. Then **her laptop goes to " +
			"sleep**. The lock expires, so Ben acquires it and saves his text. When Ana's laptop wakes up, " +
			"her app continues where it left off and saves her text.",
		Question: "Whose text ends up on the page?",
		Options:  []string{"Ana's", "Ben's", "both"},
		Answer:   "Ana's",
		Corner:   "Ana's app saves",
		Rows:     []string{"her text", "her text, if the page is unchanged"},
		Cols:     []string{"lock for 0.3 s", "lock for 3 s"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Key: "page", Nothing: "empty", Brief: true,
			// An aside only adds a caption. Ana's sleep is simulated by the gap between her steps
			// at 60 ms and 700 ms.
			Asides: []lab.Aside{
				{
					AtMs:  100,
					ForMs: 590,
					Text:  "asleep",
					Sentence: "Ana closes her laptop, and **it goes to sleep**. Her app is suspended in " +
						"the middle of its work, without being aware of it.",
				},
			},
			Words: map[string]lab.Verb{
				// Words is keyed by operation and key, so this is the operation "lock" on the key
				// "lock".
				"lock lock": {Mark: "lock", Message: "lock?", Sentence: "{who} wants the lock."},
				"put page":  {Mark: "save", Message: "{value}", Sentence: "{who} saves the page: “{value}”."},
				"swap page": {
					Mark: "save", Message: "{value}, if…",
					Sentence: "{who} saves “{value}”, **provided that the page has not changed since " +
						"{who} read it**.",
				},
				"get page": {Mark: "read", Message: "page?", Sentence: "{who} reads the page."},
			},
			Scenario: &world.Scenario{EndMs: 1500},
		},
		Configure: func(o *lab.Order, row, col int) {
			o.Script = script(
				fmt.Sprintf("Ana 20 lock lock ttl=%d", []int{300, 3000}[col]),
				"Ana 60 get page",
				"Ben 400 lock lock ttl=300",
				"Ben 450 put page Ben's text",
				fmt.Sprintf("Ana 700 %s page Ana's text", []string{"put", "swap"}[row]), // swap is a conditional put
				"Ana 900 get page",
			)
		},
		Findings: [][]Finding{
			{
				{
					Found: "Ana's text", Legal: true, Note: "Ben's is lost", Tone: Bad,
					Title: "Ana's. Ben's text is lost.",
					Text: "Ben did nothing wrong, since he held the lock. But Ana's app still believed that the " +
						"lock was hers. The cluster executed both writes without violating any guarantee.",
				},
				{
					Found: "Ana's text", Legal: true, Note: "no loss", Tone: Good,
					Title: "Ana's, and nothing is lost.",
					Text: "Ben did not get the lock, so he wrote nothing. A longer lock does not solve the " +
						"problem, though. If the laptop sleeps for four seconds, the result is as bad as before.",
				},
			}, {
				{
					Found: "Ben's text", Legal: true, Note: "no loss", Tone: Good,
					Title: "Ben's. Ana's app is told “rejected”.",
					Text: "The page had changed since Ana read it. Her app can now show her Ben's text and " +
						"ask what to do.",
				},
				{
					Found: "Ana's text", Legal: true, Note: "no loss", Tone: Good,
					Title: "Ana's, and nothing is lost.",
					Text:  "Nobody else had changed the page, so the condition held and the write succeeded.",
				},
			},
		},
		Moral: "A lock with a time limit proves only that you **held** it when you last checked, because " +
			"there can be an arbitrarily long pause between the check and your write. The **store** itself " +
			"must therefore reject writes that arrive too late. Every entry in VegaDB has a version, and a " +
			"write can specify the version that it expects. This is called **fencing**, or optimistic locking.",
		Code: []Source{
			{"internal/command/op.go", "PutOp", "holds the conditions of a write"},
			{"client/options.go", "IfVersion", "sets the expected version in the Go client"},
		},
		Read: []Link{
			{"Conditional writes", "docs/go-client.md"},
			{"How to do distributed locking (Kleppmann, 2016)",
				"https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html"},
		},
	}
}
