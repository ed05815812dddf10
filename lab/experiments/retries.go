package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

func retries() *Experiment {
	return &Experiment{
		Number: 5, Slug: "05-retries", Topic: "Time-outs and retries",
		Title: "Did my click count?",
		Hello: "Three nodes keep copies of one counter. Node 1 is the **leader**: every change goes through it.",
		Intro: "Ana taps ♥ once. Her app sends “add 1” to a cluster: three computers, " +
			"called **nodes**, that keep the same counter. It was at 0. " +
			"The cluster counts her, but **its answer gets lost**. " +
			"After 0.4 seconds of silence the app sends the request again.",
		Suppose: "Suppose that the app sends it as a **new** request. " +
			"VegaDB's client has a safeguard here, and it is turned off for this run.",
		Question: "What does the counter say in the end?",
		Options:  []string{"0", "1", "2", "it depends on luck"},
		Answer:   "2",
		Corner:   "After the silence, the app",
		Rows:     []string{"sends it again", "sends it again, with the same number", "does not send it again"},
		Tags:     []Tag{Unsafe, Product, Choice},
		Cols:     []string{"the answer is lost", "the request is lost"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, People: []string{"Ana"}, Key: "likes", Nothing: "0",
			Words: map[string]lab.Verb{
				"incr likes": {Mark: "tap ♥", Message: "+1", Sentence: "{who} taps ♥."},
				"get likes":  {Mark: "look", Message: "likes?", Sentence: "{who} looks at the counter."},
			},
			Scenario: &world.Scenario{
				EndMs:   1300,
				Clients: [][]world.Step{{{AtMs: 20, Do: "incr", Key: "likes"}, {AtMs: 1200, Do: "get", Key: "likes"}}},
				Faults:  []world.ScheduledFault{{AtMs: 10, ForMs: 250, Node: "leader"}},
			},
		},
		Turn: func(o *lab.Order, row, col int) {
			o.Bug = []string{"repeat-as-new", "", ""}[row]
			o.Scenario.NoRetry = row == 2
			o.Scenario.Faults[0].What = []string{"replies", "requests"}[col]
		},
		Findings: [][]Finding{
			{
				{"2", false, "wrong", "bad", "Counted twice.",
					"One tap, two likes. To the cluster, the second request looks like another tap."},
				{"1", true, "by luck", "odd", "Counted once, by luck.",
					"The first request never arrived, so the second was the only one. Her app could not know that."},
			}, {
				{"1", true, "right", "good", "Counted once.", "The second request carries the same number, " +
					"**#1**. The cluster remembers #1, changes nothing, and repeats the answer that got lost."},
				{"1", true, "right", "good", "Counted once.",
					"The number was new to the cluster. It does no harm where it is not needed."},
			}, {
				{"1", true, "not told", "odd", "Counted, and nobody tells Ana.",
					"Her app can only say: **unknown**. That is honest, and no help. Should she tap again?"},
				{"0", true, "not told", "odd", "Not counted, and nobody tells Ana.",
					"Her app can only say: **unknown**. That is honest, and no help. Should she tap again?"},
			},
		},
		Moral: "Compare the columns. To Ana they look the same: " +
			"**silence**. A time-out never says whether the change happened. " +
			"Only one row is right in both columns: a **number** makes it safe to send a request again. " +
			"VegaDB's client does this by itself. The field calls it **idempotence**.",
		Code: []Source{
			{"internal/cluster/statemachine/sessions.go", "Sessions.begin", "remembers the numbers and their answers"},
			{"internal/retry/state.go", "State.Resend", "decides whether a request may be sent again"},
		},
		Read: []Link{
			{"How the client retries", "docs/go-client.md"},
			{"Raft, section 8: client interaction", "https://raft.github.io/raft.pdf"},
		},
	}
}
