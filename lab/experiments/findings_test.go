package experiments

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/lab"
)

// This file checks the experiments' findings. A finding is the handwritten explanation that the
// reader sees after running one cell of an experiment's table. Each factual phrase in a finding is
// paired here with a predicate, called a claim, that verifies the phrase against the simulator run.
// The predicates use the queries in run_test.go. Their small integer arguments are node numbers,
// and their times are milliseconds that refer to the schedule of the experiment's scenario.

// claims maps a phrase from an experiment's findings to a function that checks what the phrase
// asserts. A claim is checked in every cell whose title or text contains the phrase.
type claims map[string]func(r run) bool

const (
	// milk is the label of the log entry for Ana's note, and preVote is the label of a pre-vote
	// request.
	milk    = "milk #1"
	preVote = "would you vote for me?"
)

// These claims are shared by several findings.
func isInstant(r run) bool      { return r.lastRead().Ms < 10 }
func afterTimeout(r run) bool   { return r.lastRead().Ms >= 400 }
func asksMajority(r run) bool   { return r.sent(1, anyone, "still leader?", since(100)) }
func undisturbed(r run) bool    { return r.longestMs() < 100 && r.leads(1, always) }
func outcomeUnknown(r run) bool { return r.Answers[0].Value == "unknown" }
func noSnapshot(r run) bool     { return !r.marked(2, "snap", always) }
func movesOnlyToNewNode(r run) bool {
	return len(r.arrows(anyone, r.Nodes, "", always)) == len(r.Arrows)
}

// isBalanced reports whether the nodes' final partition counts differ by at most one.
func isBalanced(r run) bool {
	shares := r.shares(r.Nodes, end)
	return slices.Max(shares)-slices.Min(shares) <= 1
}

// leads reports whether node is the only leader throughout p.
func (r run) leads(node int, p period) bool {
	return r.leader(p.from) == node && !slices.ContainsFunc(r.States, func(s lab.State) bool {
		return p.has(s.At) && (s.Role == "leader") != (s.Node == node)
	})
}

// disksAtReply returns how many disks had Ana's note when she received her reply.
func disksAtReply(r run) int {
	return len(r.marks(anyone, "disk", until(r.marks(ana, "reply", always)[0].At)))
}

// noteIsLost reports whether Ana's note is missing from every node's card at the end of the run.
func noteIsLost(r run) bool {
	return !slices.ContainsFunc([]int{1, 2, 3}, func(node int) bool { return r.card(node, end).Value == "milk" })
}

// timesOutAtNode2 reports whether node 2 was sent a read but did not return the stale value "home",
// so that the read completed only after the client's timeout.
func timesOutAtNode2(r run) bool {
	return r.sent(anyone, 2, "status?", always) && !r.arrived(2, anyone, "home", since(400)) && afterTimeout(r)
}

// findings holds the claims for each experiment, keyed by experiment number.
var findings = map[int]claims{
	// Replication. Node 1 is the leader, and loses power at 60 ms. For example, r.hasEntry(3, milk,
	// 60) reports whether node 3 had Ana's note in its log by then.
	1: {
		"two of three nodes had the note on disk": func(r run) bool { return disksAtReply(r) >= 2 },
		"Two of three nodes had it":               func(r run) bool { return disksAtReply(r) == 2 },
		"is now the leader":                       func(r run) bool { return r.hasEntry(r.leader(end), milk, 60) },
		"The old leader rejoins as a follower":    func(r run) bool { return r.card(1, end).Role == "follower" },
		"finds the note in its own log":           func(r run) bool { return r.hasEntry(1, milk, 2000) },
		"Node 3 had not seen the note, so it could not win": func(r run) bool {
			return !r.hasEntry(3, milk, 60) && !r.marked(3, "leads", always)
		},
		"The third node catches up": func(r run) bool { return !r.hasEntry(3, milk, 60) && r.hasEntry(3, milk, end) },
		"on only one disk":          func(r run) bool { return len(r.marks(anyone, "disk", always)) == 1 },
		"outcome as **unknown**":    outcomeUnknown,
		"in the old leader's log, but never **committed**": func(r run) bool {
			return r.hasEntry(1, milk, 60) && !r.marked(anyone, "commit", always)
		},
		"overwritten to match": func(r run) bool { return len(r.card(1, end).Log) == 0 },
	},
	// Read levels. Node 2 is isolated at 100 ms, and is asked for the status at 400 ms.
	2: {
		"instantly":         isInstant,
		"value that it has": func(r run) bool { return r.arrived(2, ben, r.card(2, end).Value, since(400)) },
		"was told “done”":   func(r run) bool { return r.gotResult(ana, "done", r.marks(ana, "reply", always)[0].At) },
		"Node 2 last heard from the leader 0.3 seconds ago": func(r run) bool {
			return !r.arrived(1, 2, "", since(100)) && timesOutAtNode2(r)
		},
		"Ben has never seen “away”":         func(r run) bool { return !r.hadOutcome("Ben", "get", "away") },
		"has not reached that position":     timesOutAtNode2,
		"without a question":                func(r run) bool { return !asksMajority(r) },
		"Only the leader can be sure":       func(r run) bool { return r.arrived(1, ben, "away", always) },
		"leader asks a majority first":      asksMajority,
		"an extra round trip between nodes": asksMajority,
	},
	// Fsync. All nodes lose power at 1100 or 3100 ms.
	3: {
		"all three had it only in memory": func(r run) bool {
			return len(r.marks(anyone, "entry", until(1100))) == 3 && !r.marked(anyone, "disk", always)
		},
		"Still gone":                 noteIsLost,
		"Gone":                       noteIsLost,
		"the note was on disk":       func(r run) bool { return len(r.marks(anyone, "disk", until(3100))) >= 2 },
		"after two disks had":        func(r run) bool { return disksAtReply(r) >= 2 },
		"the note is stored durably": func(r run) bool { return disksAtReply(r) >= 2 },
	},
	// Network partition. Node 1 is isolated at 100 ms, and Ana raises the price at 2400 ms.
	4: {
		"Node 1 returns no price": func(r run) bool { return !r.arrived(1, ben, "10", since(100)) },
		"and nobody replied": func(r run) bool {
			return asksMajority(r) && !r.arrived(anyone, 1, "yes", since(100))
		},
		"the new leader": func(r run) bool {
			return r.leader(end) > 1 && r.arrived(r.leader(end), ben, r.Found, always)
		},
		"after a long wait":     afterTimeout,
		"had changed the price": func(r run) bool { return r.marked(ben, "reply", period{100, 2400}) },
		"The lease had expired": func(r run) bool { return !isInstant(r) && !r.arrived(1, ben, "10", since(100)) },
		"does not have to ask":  isInstant,
		"Ana had already been told that the price is 12": func(r run) bool {
			return r.marked(ana, "reply", period{2400, 2500}) && r.lastRead().Old
		},
	},
	// Retries. "+1 #1" is the label of Ana's increment, and a "same" mark is a deduplicated retry.
	5: {
		"One tap produces two likes":      func(r run) bool { return len(r.marks(1, "value", always)) == 2 },
		"The first request never arrived": func(r run) bool { return r.lost(ana, 1, "+1 #1", always) },
		"carries the same number":         func(r run) bool { return len(r.arrows(ana, 1, "+1 #1", always)) == 2 },
		"changes nothing":                 func(r run) bool { return r.marked(1, "same", always) },
		"The number was new":              func(r run) bool { return !r.marked(1, "same", always) },
		"outcome as **unknown**":          outcomeUnknown,
	},
	// Elections. The long isolation of node 2 ends at 2100 ms, so 2099 is the moment before.
	6: {
		"Ana has to wait":      func(r run) bool { return r.longestMs() > 500 },
		"node 2 started a new": func(r run) bool { return r.card(2, 2099).Term > r.card(1, 2099).Term },
		"it had to step down":  func(r run) bool { return r.leads(1, until(2099)) && !r.leads(1, always) },
		"Nobody notices":       undisturbed,
		"reconnected before": func(r run) bool {
			return !r.sent(2, anyone, preVote, always) && r.card(2, end).Term == r.card(2, 0).Term
		},
		"and received no reply": func(r run) bool {
			return r.sent(2, anyone, preVote, always) && !r.sent(anyone, 2, "yes", always)
		},
		"stayed in its term, and rejoined as a follower": func(r run) bool {
			return r.card(2, end).Term == r.card(2, 0).Term && r.card(2, end).Role == "follower"
		},
	},
	// Partial partition. The link is repaired at 2100 ms.
	7: {
		"Node 1, until the cable is repaired": func(r run) bool {
			return r.leads(1, until(2099)) && !r.leads(1, always)
		},
		"Then Ana has to wait":   func(r run) bool { return r.longestMs() > 500 },
		"not vote for node 2":    func(r run) bool { return !r.sent(3, 2, "yes", until(2100)) },
		"its **term** up":        func(r run) bool { return r.card(2, 2099).Term > r.card(1, 2099).Term },
		"Node 1, the whole time": undisturbed,
		"Followers do not talk to each other": func(r run) bool {
			return !r.sent(2, 3, "", always) && !r.sent(3, 2, "", always)
		},
		"Node 2 asked node 3":      func(r run) bool { return r.arrived(2, 3, preVote, always) },
		"and ignored the question": func(r run) bool { return !r.sent(3, 2, "", until(2100)) },
	},
	// Membership. The network split ends at 3500 ms. Ana starts writing ten notes at 1500 ms, and
	// node 1 fails at 1700 ms.
	8: {
		"replied “done” ten times": func(r run) bool {
			return r.marked(ana, "reply", period{1500, 1700}) && r.card(4, 2000).Value == "13"
		},
		"elected their own leader": func(r run) bool {
			return r.marked(2, "leads", period{1100, 3500}) || r.marked(3, "leads", period{1100, 3500})
		},
		"either node 2 or node 4 detected": func(r run) bool {
			return r.marked(2, "down", always) || r.marked(4, "down", always)
		},
		"The ten notes are still on node 4": func(r run) bool {
			return r.card(4, end).Value == "13" && r.card(4, end).Role != "leader"
		},
		"no node in common": func(r run) bool { return strings.Contains(r.Verdict.Broken[0], "in common") },
		"Ana had to wait":   func(r run) bool { return r.longestMs() > 1000 },
		"not reply “done”": func(r run) bool {
			return r.card(4, 3500).Value == "3" && r.card(2, 3500).Value == "3"
		},
		"nobody had to wait": func(r run) bool { return r.longestMs() < 100 },
	},
	// Snapshots. Node 2 is the node that restarts.
	9: {
		"node 2 had written a **snapshot**": func(r run) bool { return !noSnapshot(r) },
		"All of them":                       noSnapshot,
		"there was no snapshot yet":         noSnapshot,
		"more snapshots":                    func(r run) bool { return len(r.marks(2, "snap", always)) > 1 },
		"long enough for a snapshot":        func(r run) bool { return !noSnapshot(r) },
	},
	// Corruption. The bit flips on node 2.
	10: {
		"Node 2 fails to start": func(r run) bool {
			return r.leads(1, always) && r.card(2, end).Role == "down"
		},
		"Ben's app asks one of them":   func(r run) bool { return !r.arrived(2, ben, "", always) },
		"two people can see different": func(r run) bool { return r.card(2, end).Value != r.card(1, end).Value },
		"The leader served the read":   func(r run) bool { return r.arrived(1, ben, "eggs: 12", always) },
		"the copies differ":            func(r run) bool { return r.card(2, end).Value == "eggs: 13" },
	},
	// Hashing. Each arrow moves one partition, and the new node has the highest number.
	11: {
		"to the new node":                     movesOnlyToNewNode,
		"Nothing moves between the old nodes": movesOnlyToNewNode,
		"uneven":                              func(r run) bool { return !isBalanced(r) },
		"the shares are even":                 isBalanced,
		"two or three each":                   isBalanced,
		"one partition from each of the others": func(r run) bool {
			return r.sent(1, 4, "", always) && r.sent(2, 4, "", always) && r.sent(3, 4, "", always)
		},
		"needs only two. The other six": func(r run) bool { return len(r.arrows(anyone, 5, "", always)) == 2 },
	},
	// Locks.
	12: {
		"he held the lock": func(r run) bool { return r.hadOutcome("Ben", "lock", "done") },
		"executed both writes": func(r run) bool {
			return r.hadOutcome("Ben", "put", "done") && r.hadOutcome("Ana", "put", "done")
		},
		"Ben did not get the lock": func(r run) bool { return r.hadOutcome("Ben", "lock", "rejected") },
		"and nothing is lost":      func(r run) bool { return !r.hadOutcome("Ben", "put", "done") },
		"app is told “rejected”":   func(r run) bool { return r.hadOutcome("Ana", "swap", "rejected") },
	},
	// Transactions. The coordinator fails at 35 ms. Node 2 holds savings, and node 3 holds
	// checking.
	13: {
		"ne partition had applied its half": func(r run) bool { return r.card(2, 35).Value == "70" && r.locked(3, 35) },
		"must have voted yes":               bothVoted,
		"Both partitions had voted yes":     bothVoted,
		"the checking account stays locked": func(r run) bool {
			return r.locked(3, 35) && !r.marked(3, "value", until(300)) && !r.locked(3, end)
		},
		"Node 3 had never seen the transfer": func(r run) bool { return !r.arrived(anyone, 3, "PREPARE", always) },
		"cannot have been told":              outcomeUnknown,
		"Ana was told “done”":                func(r run) bool { return r.hadOutcome("Ana", "transfer", "done") },
	},
	// Slow nodes. The disks become slow at 800 ms, which affects Ana's fourth note.
	14: {
		"Every note is slow": func(r run) bool {
			return !slices.ContainsFunc(r.Answers[3:], func(a lab.Answer) bool { return a.Ms < 100 })
		},
		"nobody starts an election": func(r run) bool { return r.leads(1, always) },
		"node 1 remains the leader": func(r run) bool { return r.leads(1, always) },
		"After a few seconds":       func(r run) bool { return r.leader(10_000) > 1 && r.longestMs() >= 100 },
		"and handed over":           func(r run) bool { return r.sent(1, anyone, "take over", always) },
		"still stores every note":   func(r run) bool { return r.card(1, end).Value == "44" },
		"nobody is held back":       func(r run) bool { return !r.marked(anyone, "odd", always) },
	},
}

// answers maps an experiment number to a function that derives the correct answer to the
// experiment's multiple-choice question from its first run. For the experiments that are not
// listed, the answer is simply Story.Found.
var answers = map[int]func(r run) string{
	1:  noteSurvived,
	3:  noteSurvived,
	4:  func(r run) string { return choose(r.arrived(1, ben, r.Found, since(100)), r.Found, "none") },
	6:  func(r run) string { return choose(undisturbed(r), "nobody", "Ana, too") },
	7:  func(r run) string { return choose(r.leads(1, until(2099)), "node 1", "") },
	9:  func(r run) string { return choose(number(r.Found) > 0 && number(r.Found) < 150, "some", "") },
	11: func(r run) string { return choose(number(r.Found) >= 2 && number(r.Found) <= 4, "2 to 4", "") },
	12: func(r run) string { return strings.TrimSuffix(r.Found, " text") },
}

func noteSurvived(r run) string { return choose(r.Found == "milk", "yes", "no") }

// choose returns a if cond is true, and b otherwise.
func choose(cond bool, a, b string) string {
	if cond {
		return a
	}
	return b
}

// claimsOf returns the phrases of all claims that appear in f.
func claimsOf(e *Experiment, f Finding) (phrases []string) {
	for phrase := range findings[e.Number] {
		if strings.Contains(f.Title+" "+f.Text, phrase) {
			phrases = append(phrases, phrase)
		}
	}
	return phrases
}

// checkCell verifies everything that the page says about a table cell against that cell's run.
func checkCell(t *testing.T, e *Experiment, row, col int, r run) {
	// A story should be short enough to read. The upper bound allows for a second election.
	const minSteps, maxSteps = 4, 22
	want := e.Findings[row][col]
	if !want.Fits(r.Found) || r.Verdict.Legal != want.Legal || len(r.Steps) < minSteps || len(r.Steps) > maxSteps {
		t.Errorf("got result %q and verdict %+v in %d steps; want %q and legal = %v in %d to %d steps",
			r.Found, r.Verdict, len(r.Steps), want.Found, want.Legal, minSteps, maxSteps)
	}
	for _, phrase := range claimsOf(e, want) {
		if !findings[e.Number][phrase](r) {
			t.Errorf("the finding claims %q, but the run does not support it", phrase)
		}
	}
	answer := r.Found
	if derive := answers[e.Number]; derive != nil {
		answer = derive(r)
	}
	// The multiple-choice question is about the first cell only.
	if row+col == 0 && answer != e.Answer {
		t.Errorf("the run's answer to the question is %q, but the page marks %q as correct", answer, e.Answer)
	}
	checkPicture(t, r)
	if t.Failed() || testing.Verbose() {
		t.Logf("story for seed %d:", r.order.Seed)
		for _, st := range r.Steps {
			t.Logf("%9.3f %-4s %s [%s]", st.At, st.Tone, st.Text, st.Code)
		}
	}
}

// Claims are matched by phrase, so rewording a finding could silently disable its check. This test
// requires every finding to match a claim, and every claim to match a finding.
func TestFindings_EachHasAClaimAndEachClaimIsMade(t *testing.T) {
	for _, e := range All() {
		var matched []string
		for _, f := range slices.Concat(e.Findings...) {
			words := claimsOf(e, f)
			if len(words) == 0 {
				t.Errorf("experiment %d: no claim matches the finding %q", e.Number, fmt.Sprint(f.Title, " ", f.Text))
			}
			matched = append(matched, words...)
		}
		for words := range findings[e.Number] {
			if !slices.Contains(matched, words) {
				t.Errorf("experiment %d: no finding contains the claim %q", e.Number, words)
			}
		}
	}
}

// checkPicture checks that the node cards and the arrows do not contradict each other.
func checkPicture(t *testing.T, r run) {
	for _, a := range r.arrows(anyone, anyone, "still leader?", always) {
		if r.card(a.From, a.SentAt).Role != "leader" {
			t.Errorf("at %.3f ms, node %d sends a leadership check, but its card does not show it as the leader",
				a.SentAt, a.From)
		}
	}
	for _, c := range r.States {
		// A card that shows a value must also show a log entry or a snapshot as its source.
		// Placement runs and cards with a transaction role are exempt. So are runs with spare
		// nodes, because a new node receives its values without their log entries.
		isExempt := r.Ring != nil || r.order.Spares > 0 || c.About != ""
		if !isExempt && c.Value != r.order.Nothing && len(c.Log) == 0 && c.Snapshot == 0 {
			t.Errorf("at %.3f ms, the card of node %d shows the value %q, but an empty log", c.At, c.Node, c.Value)
		}
	}
}
