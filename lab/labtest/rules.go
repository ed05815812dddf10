package labtest

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/world"
)

// rules covers every phrase of the narrator, except for those about placement. The first rule
// whose pattern matches a phrase applies.
var rules = slices.Concat(faultRules, attemptRules, resultRules, logRules, electionRules, processRules,
	transactionRules)

// StoppingFaults are the faults that keep a node from running.
var StoppingFaults = []string{"power", "kill", "flip", "pause"}

var faultRules = []rule{
	on(`The power fails on {nodes}\.`, starts("power")),
	on(`The server process on {nodes} is killed\.`, starts("kill")),
	on(`The server process on {nodes} freezes, .*`, starts("pause")),
	on(`While the server on {nodes} is stopped, **one bit** .*`, starts("flip")),
	on(`The disk on {nodes} stops responding\.`, starts("stall")),
	on(`Saving to disk now takes 0.1 seconds on {nodes}\.`, starts("slow")),
	on(`The network **isolates** {nodes} from the other nodes\.`, starts("isolate")),
	on(`The network fails in one direction: replies from {nodes} to .*`, starts("replies")),
	on(`The network fails in one direction: requests from clients to {nodes} are lost\.`, starts("requests")),
	on(`The link between {nodes} and {node} fails\.`, starts("link")),
	on(`The network splits: {nodes} and {node} are separated .*`, starts("split")),
	on(`The operator adds {nodes} to the cluster\.`, starts("join")),
	on(`The operator asks the cluster to remove {nodes}\.`, starts("remove")),
	on(`^Another fault hits {node}, which is already down\.`, func(p phrase, f world.Fault) bool {
		return !f.Ends && !p.before.Running(p.place)
	}),

	on(`^The link between {node} and {node} is repaired\.`, recovers("link")),
	on(`^{node} is no longer isolated\.`, recovers("isolate")),
	on(`^{node} and {node} are no longer separated .*`, recovers("split")),
	on(`^The disk on {node} responds again\.`, recovers("stall")),
	on(`^The disk on {node} is no longer slowed down\.`, recovers("slow")),
	on(`^{node} resumes where it left off\.`, func(p phrase, f world.Fault) bool {
		return recovers("pause")(p, f) && p.before.Running(p.place)
	}),
	on(`^One fault on {node} ends, but another one keeps it (down|frozen)\.`, func(p phrase, f world.Fault) bool {
		return f.Ends && p.upTo.HasFault(p.place, StoppingFaults...) &&
			p.before.Running(p.place) == (p.groups[2] == "frozen")
	}),
	on(`^One fault on {node} ends, but other faults still have the same effect\.`, func(p phrase, f world.Fault) bool {
		had, has := p.connectionsCutBy(f)
		return f.Ends && has == had && (had > 0 || p.upTo.HasFault(p.place, f.Name))
	}),
	on(`^One fault on {node} ends, but other faults keep some .*`, func(p phrase, f world.Fault) bool {
		had, has := p.connectionsCutBy(f)
		return f.Ends && 0 < has && has < had
	}),
}

// starts returns the check that a fault starts on exactly the nodes in group 1. A second group names
// the fault's peer.
func starts(kind string) func(phrase, world.Fault) bool {
	return func(p phrase, f world.Fault) bool {
		isHit := func(node int) bool {
			return Any(p.Events.Between(p.ms-instantMs, p.ms+instantMs), node,
				func(f world.Fault) bool { return f.Name == kind && !f.Ends })
		}
		named := func(node int) bool {
			return p.groups[1] == "all nodes" || strings.Contains(p.groups[1], fmt.Sprint(node))
		}
		for node := 1; node <= p.Story.Nodes; node++ {
			if named(node) && !isHit(node) {
				return false
			}
		}
		return f.Name == kind && !f.Ends && named(p.place) && (len(p.groups) < 3 || f.Peer == p.number(2))
	}
}

// recovers returns the check that a fault ends, and that no other fault prolongs its effect.
func recovers(kind string) func(phrase, world.Fault) bool {
	return func(p phrase, f world.Fault) bool {
		had, has := p.connectionsCutBy(f)
		return f.Ends && f.Name == kind && has == 0 && (had > 0 || !p.upTo.HasFault(p.place, kind)) &&
			(len(p.groups) < 3 || f.Peer == p.number(2))
	}
}

// connectionsCutBy returns how many connections a fault at p.place cuts, and how many of them are
// cut after the event.
func (p phrase) connectionsCutBy(f world.Fault) (had, has int) {
	cuts := func(node int, f world.Fault) (pairs [][2]int) {
		for other := 1; other <= p.Story.Nodes; other++ {
			for _, inside := range map[string][]int{"isolate": {node}, "split": {node, f.Peer}}[f.Name] {
				if other != node && other != f.Peer {
					pairs = append(pairs, [2]int{min(inside, other), max(inside, other)})
				}
			}
		}
		if f.Name == "link" {
			return [][2]int{{min(node, f.Peer), max(node, f.Peer)}}
		}
		return pairs
	}
	for _, pair := range cuts(p.place, f) {
		had++
		if slices.ContainsFunc(p.upTo.Faults(), func(other Event[world.Fault]) bool {
			return slices.Contains(cuts(other.Place, other.What), pair)
		}) {
			has++
		}
	}
	return had, has
}

const titled = `{node}(, the leader|, the old leader|)`

var attemptRules = []rule{
	on(`()The app asks `+titled+`\.`, func(p phrase, r world.Request) bool { return p.asks(r) && len(p.attempts()) == 0 }),
	on(`^{who}'s app asks `+titled+`\.`, phrase.asks),
	on(`^{who}'s app asks {node} again\.`, func(p phrase, r world.Request) bool {
		return r.To == p.number(2) && Last[world.Request](p.before, p.place).What.To == r.To
	}),
	on(`^{who}'s app asks another node: `+titled+`\.`, func(p phrase, r world.Request) bool {
		return p.asks(r) && Last[world.Request](p.before, p.place).What.To != r.To
	}),
	on(`^{who}'s app sends the request again, to `+titled+`, (?:with the|as a) {bold}, #\d+\.`,
		func(p phrase, r world.Request) bool {
			same := slices.ContainsFunc(p.attempts(), func(e Event[world.Request]) bool { return e.What.Write == r.Write })
			return p.asks(r) && len(p.attempts()) > 0 && same == (p.groups[4] == "same number")
		}),
	on(`The request carries the sequence number **#\d+**\.`, func(_ phrase, r world.Request) bool {
		return r.Write.Sequence != 0
	}),
	on(`(?:The|\pL+'s) app has **no connection** to {node}, so it asks `+titled+`\.`, func(p phrase, r world.Request) bool {
		return p.asks(r) && len(p.attempts()) == 0 && p.call(p.place).What.Step.Node == p.number(1)
	}),
	on(`The request is lost in transit\. {node} never receives it\.`, func(p phrase, r world.Request) bool {
		return r.To == p.number(1) && r.Arrived == 0
	}),
	on(`The reply “.*” is lost\. The cluster has applied the write, but {who} does not know that\.`,
		func(p phrase, r world.Response) bool {
			return r.To == p.lane(1) && r.Arrived == 0 && r.Status == wire.OK &&
				Any(p.upTo, Anywhere, func(a world.Applied) bool { return a.Write == r.Request.Write })
		}),
	on(`The reply “{text}” is lost\.`, func(p phrase, r world.Response) bool {
		return r.Arrived == 0 && (r.Value == "" || shows(p.text(1), r.Value))
	}),
	on(`^{node} is not the leader, or cannot confirm that it is\. It rejects the request\.`,
		func(_ phrase, r world.Response) bool {
			return r.Status == wire.NotLeader || r.Status == wire.Unavailable
		}),
	on(`^No reply arrives within 0.4 seconds\. .* **{who}'s app cannot tell\.**`, func(p phrase, _ world.Timeout) bool {
		return p.call(p.place).What.Op.Kind.Writes()
	}),
	on(`No reply arrives from {node}\. {who}'s app has waited for 0.4 seconds\.`, func(p phrase, node world.Timeout) bool {
		return int(node) == p.number(1) && p.place == p.lane(2)
	}),
	on(`{node} has not replied for 0.4 seconds, because .*`, func(p phrase, to world.Timeout) bool {
		node := p.number(1)
		wait := p.upTo.Between(p.Ms(Last[world.Request](p.upTo, p.place).What.Arrived), p.ms)
		return int(to) == node && len(wait) > 0 && p.upTo.Running(node) && !p.upTo.HasFault(node, StoppingFaults...) &&
			!Any[world.Fault](wait, node) && !Any(wait, node, func(r world.Response) bool { return r.To == p.place })
	}),
	on(`^Before it replies, {node} asks the others whether it is **still the leader**, .*`,
		func(p phrase, f world.Frame) bool {
			return AsksForConfirmation(f) && p.upTo.Replica(p.place).Leads && Any(p.upTo, Anywhere, func(r world.Request) bool {
				answers := func(reply world.Response) bool { return *reply.Request == r }
				return r.To == p.place && r.Write.Sequence == 0 && p.Ms(r.Arrived) <= p.ms && !Any(p.upTo, p.place, answers)
			})
		}),
}

// attempts returns the earlier attempts of the current operation at p.place.
func (p phrase) attempts() []Event[world.Request] {
	i := len(p.before) - 1
	for i > 0 && !Any[world.Call](p.before[i:i+1], p.place) {
		i--
	}
	return All[world.Request](p.before[i:], p.place)
}

// asks reports whether r goes to the node in group 2, and whether that node has the title in group 3.
func (p phrase) asks(r world.Request) bool {
	title := ""
	if target := p.upTo.Replica(r.To); target.Leads {
		title = ", the leader"
		for node := 1; node <= p.Story.Nodes; node++ {
			if other := p.upTo.Replica(node); other.Leads && other.Term > target.Term {
				title = ", the old leader"
			}
		}
	}
	return r.To == p.number(2) && (title == p.groups[3] || p.Story.Nodes == 1)
}

// errorLabels holds the labels for the errors that a script can cause.
var errorLabels = map[wire.Status]string{wire.NotInteger: "not a number", wire.Overflow: "too large"}

var resultRules = []rule{
	on(`^The app gives up, and tells {who} that the (?:outcome is|request has) {bold}\.`,
		func(p phrase, op world.Return) bool { return op.Outcome != lincheck.OK && p.result(op) == p.groups[2] }),
	on(`^{who}'s app receives an error: {bold}\. Nothing has changed\.`, func(p phrase, op world.Return) bool {
		return op.Outcome == lincheck.Failed && p.result(op) == p.groups[2]
	}),
	on(`^{who} **(acquires|does not get) the lock**(?:, because it is already taken)?\.`,
		func(p phrase, op world.Return) bool {
			return p.call(p.place).What.Step.Do == "lock" && op.Outcome == lincheck.OK && op.Found == (p.groups[2] == "acquires")
		}),
	on(`^{who}'s app is told that the write was **rejected**\.`, func(_ phrase, op world.Return) bool {
		return op.Kind == lincheck.CompareAndPut && op.Outcome == lincheck.OK && !op.Found
	}),
	on(`^{who}'s app receives the reply: {bold}\.`, func(p phrase, op world.Return) bool {
		return op.Kind.Writes() && succeeded(op) && p.result(op) == p.text(2)
	}),
	on(`^{who} sees {bold}(, which is a stale value\.|\. .*|\.)`, func(p phrase, op world.Return) bool {
		return op.Outcome == lincheck.OK && shows(p.text(2), p.result(op)) && p.supportsRemark(op, p.groups[3])
	}),
	on(`(?:All {n} of {who}'s|{n} of {who}'s {n}) requests have succeeded\. `+
		`The last result was {bold}, and the longest wait was {bold}\.`, summarizes),
	on(`^{who} had to wait **([\d.]+) seconds** for this reply\.`, func(p phrase, _ world.Return) bool {
		return isAbout(p.groups[2]+" s", p.ms-p.call(p.place).Ms)
	}),
	on(`(?:This time, \pL+ waits|The last reply took) {bold}\.`, func(p phrase, _ world.Return) bool {
		return isAbout(p.groups[1], p.ms-p.call(p.place).Ms)
	}),
	on(`^Without the lock, {who}'s app **skips** its (\d*) ?remaining operations?\.`, func(p phrase, n world.Skipped) bool {
		return int(n) == max(p.number(2), 1) && !Last[world.Return](p.before, p.place).What.Found
	}),
	on(`{who} is still waiting\. **No reply arrives** before the run ends\.`, func(p phrase, phase world.Phase) bool {
		return phase == "end" && isWaiting(p.upTo, p.lane(1))
	}),
	on(`The run ends before {who}'s app can start its (\d*) ?remaining operations?\.`, func(p phrase, phase world.Phase) bool {
		return phase == "end" && !Any[world.Skipped](p.upTo, p.lane(1))
	}),
}

func succeeded(op world.Return) bool {
	return op.Outcome == lincheck.OK && (op.Kind != lincheck.CompareAndPut || op.Found)
}

// isAbout reports whether a duration such as "0.4 s" or "3 ms" is ms, apart from rounding.
func isAbout(duration string, ms float64) bool {
	figure, unit, _ := strings.Cut(duration, " ")
	n, _ := strconv.ParseFloat(figure, 64)
	if unit == "ms" {
		return math.Abs(ms-n) <= .51
	}
	return math.Abs(ms-n*1000) <= 51
}

// supportsRemark reports whether the remark that follows the result of a read is true.
func (p phrase) supportsRemark(read world.Return, remark string) bool {
	// Versions grow with every write, unless the run has lost acknowledged writes.
	overwritten := Any(p.upTo.Between(0, p.call(p.place).Ms), Anywhere, func(w world.Return) bool {
		return w.Key == read.Key && w.Kind.Writes() && succeeded(w) &&
			(w.Version > read.Version || w.Kind == lincheck.Delete || !p.Story.Verdict.Legal)
	})
	written := Any(p.upTo, Anywhere, func(c world.Call) bool {
		return c.Op.Key == read.Key && (c.Op.Value == read.Got || c.Op.Kind == lincheck.Increment)
	})
	switch remark {
	case ".":
		return written || !read.Found
	case ", which is a stale value.":
		return read.Found && written && overwritten
	case ". No client ever wrote that value.":
		return read.Found && !written
	case ". The key has no value.":
		return !read.Found
	case ". The saved data is missing.":
		return !read.Found && overwritten && read.Level.Linearizes()
	case ". The node that replied does not have the saved data.":
		return !read.Found && overwritten
	}
	return false
}

// summarizes checks the summary of a repeating step, which follows its last result or ends the run.
func summarizes(p phrase, _ any) bool {
	client := max(p.lane(2), p.lane(4))
	c := p.call(client).What
	calls := All[world.Call](p.upTo, client)
	first := len(calls) - 1 - c.Repetition
	if first < 0 {
		return false
	}
	returns := All[world.Return](p.upTo, client)[first:]
	successes, longestMs := 0, 0.
	for i, e := range returns {
		longestMs = max(longestMs, e.Ms-calls[first+i].Ms)
		if succeeded(e.What) {
			successes++
		}
	}
	if len(returns) == 0 || successes != p.number(1)+p.number(3) || c.Step.Times != p.number(1)+p.number(5) {
		return false
	}
	last := returns[len(returns)-1]
	atLast := phrase{Run: p.Run, place: client}
	for i, e := range p.upTo {
		if _, isReturn := e.What.(world.Return); isReturn && e.Place == client {
			atLast.upTo = p.upTo[:i+1]
		}
	}
	return shows(p.text(6), atLast.result(last.What)) && isAbout(p.groups[7], longestMs)
}

var numberWords = []string{"no", "one", "two", "three", "four", "five", "six", "seven"}

var logRules = []rule{
	on(`^{node} appends “{text} #\d+” to its log, .*`, func(p phrase, entries world.Appended) bool {
		return p.upTo.Replica(p.place).Leads && slices.ContainsFunc(entries, func(e world.Entry) bool {
			return Any(p.upTo, Anywhere, func(r world.Request) bool {
				content := map[wire.Op]string{wire.OpPut: r.Value, wire.OpIncrement: "+1", wire.OpDelete: "delete"}[r.Op]
				return r.Write == e.Write && shows(p.text(2), content)
			})
		})
	}),
	on(`(\w+) of (\w+) nodes have it (on disk|in memory)\. That is a majority, so the write is **committed**\.`,
		func(p phrase, r world.Replica) bool {
			have, voters := slices.Index(numberWords, strings.ToLower(p.groups[1])), slices.Index(numberWords, p.groups[2])
			copies := 0
			for node := 1; node <= p.Story.Nodes; node++ {
				if Any(p.upTo, node, func(other world.Replica) bool {
					stored := other.Synced >= r.Commit || (p.groups[3] == "in memory" && other.Last >= r.Commit)
					return other.Group == 1 && other.Term == r.Term && stored
				}) {
					copies++
				}
			}
			return r.Leads && r.Commit > p.before.Replica(p.place).Commit && copies >= have && 2*have > voters &&
				voters == len(Last[world.Members](p.upTo, Anywhere).What.Voters)
		}),
	on(`^{node} applies (?:it|a write that was in its log before it became the leader): {bold}\.( It sends the reply\.)?`,
		func(p phrase, _ any) bool {
			return Any(p.upTo.Between(p.ms-instantMs, p.ms), p.place, func(a world.Applied) bool {
				for i := range p.text(2) { // both the key and the value can contain " = "
					value, found := strings.CutPrefix(p.text(2)[i:], " = ")
					if found && shows(p.text(2)[:i], a.Key) && (shows(value, a.Value) || (a.Value == "" && value == p.nothing())) {
						return p.groups[3] == "" || p.replies(a.Write)
					}
				}
				return false
			})
		}),
	on(`^{node} finds #\d+ in its list of completed requests, so it changes nothing\.( It sends the same reply again\.)?`,
		func(p phrase, a world.Applied) bool {
			isOriginal := func(earlier world.Applied) bool { return earlier.Write == a.Write && earlier.Index < a.Index }
			return Any(p.before, p.place, isOriginal) && (p.groups[2] == "" || p.replies(a.Write))
		}),
	on(`^{node} receives the {n} writes that it missed\.`, func(p phrase, entries world.Appended) bool {
		return len(entries) >= p.number(2)
	}),
}

// replies reports whether the node at p.place immediately replies to a write.
func (p phrase) replies(w world.Write) bool {
	return Any(p.Events.Between(p.ms-instantMs, p.ms+1), p.place, func(r world.Response) bool { return r.Request.Write == w })
}

const silence = `^{node} has not heard from a leader for a while\. `

var electionRules = []rule{
	on(silence+`Before it starts an election, .*`, func(_ phrase, f world.Frame) bool { return Carries(raftpb.MsgPreVote)(f) }),
	on(silence+`(A majority would vote for it\. )?It starts **term {n}** and requests votes\.`,
		func(p phrase, f world.Frame) bool {
			return requestsVotes(f, p.number(3)) && (p.groups[2] == "" || p.hasMajority(raftpb.MsgPreVoteResp, p.number(3)))
		}),
	on(`^{node} has not won, so it starts **term {n}**\. .*`, func(p phrase, f world.Frame) bool {
		return requestsVotes(f, p.number(2))
	}),
	on(`^{node} has the votes of a majority\. It becomes the **leader** for term {n}\.`, func(p phrase, r world.Replica) bool {
		return r.Leads && r.Term == uint64(p.number(2)) && p.hasMajority(raftpb.MsgVoteResp, p.number(2))
	}),
	on(`^{node} sees a newer term, {n}, and steps down\.`, func(p phrase, r world.Replica) bool {
		return p.stepsDown(r) && r.Term == uint64(p.number(2)) && r.Term > p.before.Replica(p.place).Term
	}),
	on(`^{node} has not heard from a majority for a while\. It **steps down**, .*`, phrase.stepsDown),
	on(`^{node} learns that it is no longer a member, and steps down\.`, func(p phrase, r world.Replica) bool {
		return p.stepsDown(r) && !slices.Contains(Last[world.Members](p.upTo, Anywhere).What.Voters, p.place)
	}),
	on(`^{node} **transfers** leadership to {node}\.`, func(p phrase, f world.Frame) bool {
		return f.To == p.number(2) && Carries(raftpb.MsgTimeoutNow)(f)
	}),
	on(`^{node} finds that it is much slower than its peers, .*`, func(_ phrase, h world.HeldBack) bool {
		return h.Cause != fitness.Crashes && h.Cause != fitness.Clock
	}),
	on(`^{node} finds that it keeps crashing, .*`, func(_ phrase, h world.HeldBack) bool { return h.Cause == fitness.Crashes }),

	on(`The new node becomes a **learner**: .*`, func(_ phrase, m world.Members) bool { return len(m.Learners) > 0 }),
	on(`The change starts\. .* a majority of {nodes}, and a majority of {nodes}\.`, func(p phrase, m world.Members) bool {
		return lists(p.groups[1], m.Outgoing) && lists(p.groups[2], m.Voters)
	}),
	on(`(?:The change is complete\. )?From now on, the voters are **{nodes}**\.`, func(p phrase, m world.Members) bool {
		return len(m.Outgoing) == 0 && lists(p.groups[1], m.Voters)
	}),
	on(`In a single step, the voters change from {nodes} to **{nodes}**\.`, func(p phrase, m world.Members) bool {
		old := Last[world.Members](p.before, Anywhere).What
		return len(old.Outgoing)+len(m.Outgoing) == 0 && lists(p.groups[1], old.Voters) && lists(p.groups[2], m.Voters)
	}),
}

// lists reports whether a text such as "nodes 1, 2 and 4" lists exactly the given nodes.
func lists(text string, nodes []int) bool {
	return fmt.Sprint(strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' })) == fmt.Sprint(nodes)
}

func requestsVotes(f world.Frame, term int) bool {
	return Carries(raftpb.MsgVote, func(m *raftpb.Message) bool { return m.GetTerm() == uint64(term) })(f)
}

// hasMajority reports whether enough nodes have granted their votes to the node at p.place.
func (p phrase) hasMajority(response raftpb.MessageType, term int) bool {
	granted := Carries(response, func(m *raftpb.Message) bool { return !m.GetReject() && m.GetTerm() == uint64(term) })
	voters := map[int]bool{p.place: true}
	for _, e := range All(p.upTo, Anywhere, granted, func(f world.Frame) bool { return f.To == p.place }) {
		voters[e.Place] = true
	}
	return 2*len(voters) > len(Last[world.Members](p.upTo, Anywhere).What.Voters)
}

func (p phrase) stepsDown(r world.Replica) bool { return p.before.Replica(p.place).Leads && !r.Leads }

var processRules = []rule{
	on(`^{node} starts again\. It loads (its newest **snapshot**|the cluster's initial snapshot), and then replays `+
		`**\d+** entr(?:y|ies) from its log\.`, func(p phrase, _ any) bool {
		hasSnapshot := Any[world.Snapshot](p.upTo.Between(0, p.ms), p.place)
		return Last[world.Process](p.upTo, p.place).Ms > 0 && p.upTo.Running(p.place) &&
			hasSnapshot == strings.HasPrefix(p.groups[2], "its")
	}),
	on(`^{node} hears from the leader, and **rejoins** as a follower\.`, func(_ phrase, r world.Replica) bool {
		return r.HasLeader && !r.Leads
	}),
	on(`^{node} writes a (?:**snapshot**|snapshot), .*`, func(_ phrase, s world.Snapshot) bool { return !s.Received }),
	on(`^{node} receives a **snapshot** .*`, func(_ phrase, s world.Snapshot) bool { return s.Received }),
	on(`^{node} (fails to start|detects a fatal error and stops)\. It reports: .(.*).`, func(p phrase, f world.Fatal) bool {
		return f.Starting == (p.groups[2] == "fails to start") && strings.Contains(f.Text, p.groups[3])
	}),
	on(`^{node} detects that the leader is missing .*`, func(phrase, world.Halted) bool { return true }),
}
