package lab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates the clients' side of a simulator run. Each client is presented as a person who
// uses an app. An operation begins with onCall, consists of one or more attempts (onRequest,
// followed by onResponse or onTimeout), and ends with onReturn.
//
// The output is a story: a sequence diagram with one lane per person and node, accompanied by
// captions. t.send draws a message as an arrow, t.markAt puts a mark on a lane, and t.step and
// t.stepAt add a caption. The first argument of markAt and stepAt is an offset in microseconds that
// orders simultaneous events. A caption has a tone, such as "bad", and names the VegaDB code
// responsible. Arrows and marks that are flagged as minor are hidden by default.
//
// A person follows a script of world.Steps, each of which runs one operation, possibly many times.
// t.repeating counts the people who are in such a repeating step. While it is positive, routine
// events are omitted to keep the story short.

// person tracks a client and its current operation.
type person struct {
	lane         int
	name         string
	script       []world.Step // the remaining steps
	step         world.Step   // the current step
	verb         Verb
	maxWaitMs    float64 // longest wait for a reply in the current step, in ms
	slow         bool    // whether the last reply was slow; see narrateLatency
	failed       int     // number of unsuccessful operations in the current step
	repeatSpan   *Span   // the current step's span, if the step repeats
	waiting      bool    // the operation has no outcome yet
	hidden       bool    // the story omits the operation's key
	began        float64
	ended        float64 // when the last operation ended
	ackedAtStart int     // number of acknowledged values for the key when the operation began
	tries        int
	request      *world.Request  // the last attempt
	lastNode     int             // the node that the last attempt was sent to
	narrated     map[string]bool // sentences already used for the current operation
	usedNumbers  map[int]bool    // sequence numbers used by attempts of the current write
}

// person returns the person on the given lane, creating it if necessary.
func (t *narrator) person(place int) *person {
	for i := len(t.people); i <= place-firstPerson; i++ {
		p := &person{lane: firstPerson + i, name: fmt.Sprintf("client %d", i+1)}
		if i < len(t.order.People) {
			p.name = t.order.People[i]
		}
		if sc := t.order.Scenario; sc != nil {
			p.script = sc.Script(i)
		}
		t.people = append(t.people, p)
		t.story.People = append(t.story.People, p.name)
	}
	return t.people[place-firstPerson]
}

// defaultVerbs holds the texts for operations that Order.Words does not cover.
var defaultVerbs = map[string]Verb{
	"get":    {"read", "{key}?", "{who} reads “{key}”."},
	"put":    {"write", "{key} = {value}", "{who} sets “{key}” to “{value}”."},
	"incr":   {"add 1", "{key} + 1", "{who} adds 1 to “{key}”."},
	"delete": {"delete", "delete {key}", "{who} deletes “{key}”."},
	"swap":   {"swap", "{key} = {value}?", "{who} sets “{key}” to “{value}”, if nobody has changed it since {who} last saw it."},
	"do":     {"command", "{value}", "{who} sends “{value}” for “{key}”."},
	"lock":   {"lock", "lock {key}", "{who} wants the lock “{key}”."},

	"transfer": {"move {value}", "move {value}", "{who} moves {value} from the first account to the second."},
	"balances": {"look", "both?", "{who} looks at both accounts."},
}

// expand fills in the placeholders of a template from the current operation.
func (p *person) expand(template string) string {
	return strings.NewReplacer("{who}", p.name, "{key}", p.step.Key, "{value}", p.step.Value).Replace(template)
}

// writes reports whether the current operation is a write.
func (p *person) writes() bool { return !p.step.Reads() }

// onCall handles the beginning of an operation.
func (t *narrator) onCall(p *person, op world.Call) {
	before := p.step
	if len(p.script) > 0 {
		p.step = p.script[0]
		p.script = p.script[1:]
	} else {
		p.step = world.Step{Do: opName(op.Kind), Key: op.Key, Value: truncate(op.Value, valueRunes), Level: op.Level}
	}
	var hasVerb bool
	p.verb, hasVerb = t.order.Words[p.step.Do+" "+op.Key]
	if !hasVerb {
		p.verb = defaultVerbs[p.step.Do]
	}
	if op.Key != "" && !slices.Contains(t.story.Keys, op.Key) {
		t.story.Keys = append(t.story.Keys, op.Key)
	}
	// The person has finished a repeating step, so it no longer suppresses routine messages.
	if before.Times > 1 && !p.hidden && !continues(&before, &p.step) {
		t.repeating--
	}
	t.recordCall(p, lincheck.Op(op))
	p.hidden = t.order.Only && op.Key != t.order.Key
	p.waiting = true
	p.began = t.now
	p.tries = 0
	p.lastNode = 0
	p.usedNumbers = map[int]bool{}
	p.narrated = map[string]bool{}
	repeats := p.step.Times > 1
	if p.hidden || (repeats && continues(&before, &p.step)) {
		return
	}
	p.maxWaitMs = 0
	p.failed = 0
	us := 0.
	if p.ended == t.now {
		us = .7 // place the mark after the previous operation's outcome
	}
	t.markAt(us, p.lane, "call", p.expand(p.verb.Mark), false)
	if repeats {
		t.step("", "client", "%s", p.expand(p.verb.Sentence))
		t.repeating++
		p.repeatSpan = &Span{From: t.now, What: "repeats", Place: p.lane, Text: fmt.Sprintf("%d times", p.step.Times)}
		if t.visible {
			t.story.Spans = append(t.story.Spans, p.repeatSpan)
		}
	}
}

// continues reports whether next is the following iteration of the repeating step before.
func continues(before, next *world.Step) bool {
	return before.Times == next.Times && before.Key == next.Key && before.AtMs+before.EachMs == next.AtMs
}

// opName returns the name that scenarios use for a kind of operation.
func opName(k lincheck.Kind) string {
	switch k {
	case lincheck.Increment:
		return "incr"
	case lincheck.CompareAndPut:
		return "swap"
	}
	return string(k)
}

// onRequest handles a client's attempt to send its current operation.
func (t *narrator) onRequest(p *person, r *world.Request) {
	// Ignore requests that do not belong to the current operation. They come from workloads that do
	// not record a history.
	if !p.waiting || r.Key != p.step.Key {
		return
	}
	// Only writes have a sequence number. Assign each one a short display number, such as #1, which
	// its retries share.
	if r.Write.Sequence != 0 && p.step.Times <= 1 && t.requestNumbers[r.Write] == 0 {
		t.requestNumbers[r.Write] = len(t.requestNumbers) + 1
	}
	if p.hidden {
		return
	}
	a := t.arrow(p.lane, r.Message, "client")
	number := t.requestNumbers[r.Write]
	p.request = r
	if r.Write.Sequence != 0 {
		t.texts[r.Write] = entryText(r) + numberSuffix(number)
	}
	// While operations repeat, all arrows are minor except for an operation's first retry. p.tries
	// does not include this attempt yet.
	t.send(a, strings.TrimSpace(p.expand(p.verb.Message)+numberSuffix(number)), t.repeating > 0 && p.tries != 1)
	if t.repeating == 0 {
		t.narrateAttempt(p, a, number)
	}
	p.tries++
	p.lastNode = a.To
	p.usedNumbers[number] = true
	if a.Lost && t.repeating == 0 {
		t.stepAt(1, "bad", "", "The request is lost in transit. Node %d never receives it.", a.To)
	}
}

func numberSuffix(tag int) string { return when(tag != 0, fmt.Sprint(" #", tag)) }

// title returns the node's name, followed by "the leader" or "the old leader" if that applies.
func (t *narrator) title(n *nodeView) string {
	newer := func(o *nodeView) bool { return o.role == "leader" && o.state.Term > n.state.Term }
	role := choose(slices.ContainsFunc(t.nodes, newer), ", the old leader", ", the leader")
	return n.String() + when(n.role == "leader", role)
}

// narrateAttempt narrates a client's attempt to send its operation.
func (t *narrator) narrateAttempt(p *person, a *Arrow, number int) {
	target := t.title(t.nodes[a.To-1])
	switch {
	case p.tries == 0:
		details := fmt.Sprintf(" The app asks %s.", target)
		if number > 0 {
			details += fmt.Sprintf(" The request carries the sequence number **#%d**.", number)
		}
		t.step("", "client", "%s%s", p.expand(p.verb.Sentence), when(!t.order.Brief, details))
	case !p.writes() && a.To == p.lastNode:
		t.stepOnce(p, a, "retry.State.Next", "%s's app asks %s again.", p.name, nodeName(a.To))
	case !p.writes():
		t.stepOnce(p, a, "retry.State.Next", "%s's app asks another node: %s.", p.name, target)
	case p.usedNumbers[number]:
		t.stepOnce(p, a, "retry.State.Resend",
			"%s's app sends the request again, to %s, with the **same number**, #%d.", p.name, target, number)
	default:
		t.stepOnce(p, a, "retry.State.Resend",
			"%s's app sends the request again, to %s, as a **new request**, #%d.", p.name, target, number)
	}
}

// stepOnce adds a sentence unless it has already been used for the current operation. In that case,
// it marks the arrow as minor instead.
func (t *narrator) stepOnce(p *person, a *Arrow, code, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if p.narrated[text] || t.order.Flags != "" {
		a.Minor = true
		return
	}
	p.narrated[text] = true
	t.step("", code, "%s", text)
}

// onResponse handles a node's reply to a client's latest attempt. Replies to earlier attempts are
// omitted.
func (t *narrator) onResponse(n *nodeView, r *world.Response) {
	p := t.person(r.To)
	if p.request != r.Request {
		return
	}
	a := t.arrow(n.number, r.Message, "client")
	text := t.responseText(r)
	rejected := text == notMe
	// While operations repeat, show only the reply to the first retry, which is attempt 2.
	t.send(a, text, t.repeating > 0 && p.tries != 2)
	if rejected && !a.Lost && t.repeating == 0 {
		t.stepOnce(p, a, "partition.RaftState.Begin",
			"%s is not the leader, or cannot confirm that it is. It rejects the request.", n)
	}
	if !a.Lost || t.repeating > 0 {
		return
	}
	if p.writes() && r.Status == wire.OK {
		t.stepAt(1, "bad", "", "The reply “%s” is lost. The cluster has applied the write, but %s "+
			"does not know that.",
			text, p.name)
	} else if !rejected {
		t.stepAt(1, "bad", "", "The reply “%s” is lost.", text)
	}
}

// onTimeout handles a client that stops waiting for a reply.
func (t *narrator) onTimeout(p *person, node int) {
	p.request = nil
	if p.hidden {
		return
	}
	t.markAt(-.4, p.lane, "timeout", "no reply", false)
	if t.repeating > 0 {
		return // the total wait is reported when the reply arrives
	}
	if p.writes() {
		t.stepAt(-.4, "bad", "",
			"No reply arrives within 0.4 seconds. Was the request lost, or the reply? **%s's "+
				"app cannot tell.**", p.name)
		return
	}
	if p.narrated["silence"] {
		return
	}
	p.narrated["silence"] = true
	if t.nodes[node-1].role == "down" || t.hasFault(node, "pause", "replies", "requests") {
		t.stepAt(-.4, "bad", "", "%s does not reply. %s's app has waited for 0.4 seconds.", nodeName(node), p.name)
		return
	}
	t.stepAt(-.4, "bad", "", "%s has not replied for 0.4 seconds, because it cannot guarantee that its "+
		"value is recent enough.",
		nodeName(node))
}

// narrateWaiting narrates the people who are still waiting for a reply when the story ends.
func (t *narrator) narrateWaiting() {
	for _, p := range t.people {
		if p.waiting && !p.hidden && t.order.Scenario != nil {
			t.story.Answers = append(t.story.Answers, Answer{
				Who:   p.name,
				Do:    p.step.Do,
				Value: "no reply",
				Ms:    roundMs(t.now - p.began),
			})
			t.markAt(0, p.lane, "timeout", "no reply", false)
			t.stepAt(0, "bad", "", "%s is still waiting. **No reply arrives.**", p.name)
		}
	}
}

// onReturn handles the end of an operation.
func (t *narrator) onReturn(p *person, e world.Return) {
	op := lincheck.Op(e)
	p.waiting = false
	p.ended = t.now
	if p.hidden {
		return
	}
	a := Answer{Who: p.name, Do: p.step.Do, Value: t.result(op), Ms: roundMs(t.now - p.began)}
	if op.Outcome == lincheck.OK {
		t.checkOutcome(p, op, &a)
	} else {
		a.Value = string(op.Outcome)
		p.failed++
	}
	t.story.Answers = append(t.story.Answers, a)
	p.maxWaitMs = max(p.maxWaitMs, a.Ms)
	if t.order.Measure == lastWait {
		t.narrateLatency(p, a.Ms)
	}
	if p.step.Times > 1 && (len(p.script) == 0 || !continues(&p.step, &p.script[0])) {
		p.repeatSpan.To = t.now
		t.markAt(1.1, p.lane, "reply", a.Value, false)
		done := choose(p.failed == 0, "All", fmt.Sprint(p.step.Times-p.failed, " of"))
		t.stepAt(1, "", "", "%s %d requests have succeeded. The longest that %s had to wait for a reply was **%s**.",
			done, p.step.Times, p.name, seconds(p.maxWaitMs))
	}
	// While operations repeat, narrate only the unusually slow ones.
	if t.repeating == 0 || a.Ms > 300 {
		t.narrateOutcome(p, a)
	}
}

// narrateLatency narrates the last reply, and each reply with which a person's requests become slow
// or fast again.
func (t *narrator) narrateLatency(p *person, ms float64) {
	slow := ms >= slowMs
	tone := choose(slow, "bad", "good")
	switch {
	case len(p.script) == 0:
		t.stepAt(.5, tone, "", "The last reply took **%s**.", seconds(ms))
	case slow != p.slow:
		t.markAt(.6, p.lane, "reply", seconds(ms), false)
		t.stepAt(.5, tone, "", "This time, %s waits **%s**.", p.name, seconds(ms))
	}
	p.slow = slow
}

// narrateOutcome narrates the outcome of an operation.
func (t *narrator) narrateOutcome(p *person, a Answer) {
	isOdd := a.Old || a.Foreign || slices.Contains([]string{"unknown", "failed", "refused"}, a.Value)
	t.markAt(.6, p.lane, choose(isOdd, "odd", "reply"), a.Value, false)
	tone, code, sentence := t.outcomeSentence(p, a)
	t.stepAt(.5, tone, code, "%s", strings.NewReplacer("{who}", p.name, "{value}", a.Value).Replace(sentence))
}

// outcomeSentence returns the sentence for an outcome, with the placeholders {who} and {value}.
func (t *narrator) outcomeSentence(p *person, a Answer) (tone, code, sentence string) {
	switch {
	case a.Value == "unknown":
		return "odd", "client.ErrUnknownOutcome", "The app gives up, and tells {who} that the outcome is **unknown**."
	case a.Value == "failed":
		return "odd", "client", "The app gives up, and tells {who} that there was **no reply**."
	case a.Do == "lock" && a.Value == "refused":
		return "odd", "", "{who} **does not get the lock**, because someone else holds it."
	case a.Do == "lock":
		return "", "", "{who} **acquires the lock**."
	case a.Value == "refused":
		return "odd", "command.PutOp", "{who}'s app is told that the write was **refused**."
	case t.repeating > 0:
		return "odd", "", fmt.Sprintf("{who} had to wait **%.1f seconds** for this reply.", a.Ms/1000)
	case a.Foreign:
		return "bad", "", "{who} sees **{value}**. No client ever wrote that value."
	case a.Old && a.Value == t.nothing():
		return "bad", "", "{who} sees **{value}**. The saved data is missing."
	case a.Old:
		return "odd", "", "{who} sees **{value}**, which is a stale value."
	case p.writes():
		return "", "", "{who}'s app receives the reply: **{value}**."
	}
	return "", "", "{who} sees **{value}**."
}
