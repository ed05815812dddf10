package experiments

import (
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// retries returns the [Experiment] on idempotence, in which an increment times out. The rows of its
// table select how the client retries, and the columns select whether the reply or the request is
// lost.
func retries() *Experiment {
	return &Experiment{
		Number: 5, Slug: "05-retries", Topic: "Timeouts and retries",
		Title: "Did my click count?",
		Hello: "Three nodes store the same counter. Node 1 is the **leader**, so every write goes through it.",
		Intro: "Ana taps ♥ once, and her app sends “add 1” to a cluster of three computers, called " +
			"**nodes**. The cluster increments the counter from 0, but **its reply is lost**. After " +
			"waiting for 0.4 seconds, the app sends the request again.",
		Suppose: "Suppose that the app sends it as a **new** request. VegaDB's client has a safeguard " +
			"against this, which is turned off for this run.",
		Question: "What is the counter's final value?",
		Options:  []string{"0", "1", "2", "it depends on luck"},
		Answer:   "2",
		Corner:   "After the timeout, the app",
		Rows:     []string{"sends it again", "sends it again, with the same number", "does not send it again"},
		Tags:     []Tag{Unsafe, Product, Choice},
		Cols:     []string{"the reply is lost", "the request is lost"},
		Run: lab.Order{
			Seed: 7, Nodes: 3, Key: "likes", Nothing: "0",
			Words: map[string]lab.Verb{
				"incr likes": {Mark: "tap ♥", Message: "+1", Sentence: "{who} taps ♥."},
				"get likes":  {Mark: "look", Message: "likes?", Sentence: "{who} looks at the counter."},
			},
			Script: script("Ana 20 incr likes", "Ana 1200 get likes"),
			Scenario: &world.Scenario{
				EndMs:  1300,
				Faults: []world.ScheduledFault{{AtMs: 10, ForMs: 250, Node: "leader"}},
			},
		},
		Configure: func(o *lab.Order, row, col int) {
			// The "repeat-as-new" bug makes the client send its retry with a new sequence number.
			o.Bug = []string{"repeat-as-new", "", ""}[row]
			o.Scenario.NoRetry = row == 2
			o.Scenario.Faults[0].What = []string{"replies", "requests"}[col]
		},
		Findings: [][]Finding{
			{
				{
					Found: "2", Legal: false, Note: "wrong", Tone: Bad,
					Title: "Counted twice.",
					Text: "One tap produces two likes, because the cluster cannot distinguish the retry " +
						"from a second tap.",
				},
				{
					Found: "1", Legal: true, Note: "by luck", Tone: Odd,
					Title: "Counted once, by luck.",
					Text: "The first request never arrived, so the cluster saw only the retry. Ana's app had no " +
						"way of knowing that.",
				},
			}, {
				{
					Found: "1", Legal: true, Note: "right", Tone: Good,
					Title: "Counted once.",
					Text: "The retry carries the same number, **#1**. " +
						"The cluster recognizes #1, changes nothing, and resends the reply that was lost.",
				},
				{
					Found: "1", Legal: true, Note: "right", Tone: Good,
					Title: "Counted once.",
					Text:  "The number was new to the cluster, so it executed the request as usual.",
				},
			}, {
				{
					Found: "1", Legal: true, Note: "not told", Tone: Odd,
					Title: "Counted, but Ana does not know.",
					Text: "Her app can only report the outcome as **unknown**. That is accurate, but it does not " +
						"tell her whether to tap again.",
				},
				{
					Found: "0", Legal: true, Note: "not told", Tone: Odd,
					Title: "Not counted, but Ana does not know.",
					Text: "Her app can only report the outcome as **unknown**. That is accurate, but it does not " +
						"tell her whether to tap again.",
				},
			},
		},
		Moral: "To Ana, both columns look the same, because she receives **no reply**. A timeout does not " +
			"tell you whether the write took effect. Only one row is correct in both columns: a **sequence " +
			"number** makes it safe to retry a request. This property is called **idempotence**, and " +
			"VegaDB's client provides it automatically.",
		Code: []Source{
			{"internal/cluster/statemachine/sessions.go", "Sessions.begin",
				"tracks sequence numbers and their replies"},
			{"internal/retry/state.go", "State.Resend", "decides whether a request may be sent again"},
		},
		Read: []Link{
			{"How the client retries", "docs/go-client.md"},
			{"Raft, section 8: client interaction", "https://raft.github.io/raft.pdf"},
		},
	}
}
