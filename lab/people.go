package lab

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates the clients' side of a simulator run. Each client is presented as a person who
// uses an app. An operation begins with onCall, consists of one or more attempts (onRequest,
// followed by onResponse or onTimeout), and ends with onReturn (see outcomes.go).
//
// A step of a script can repeat its operation many times. The attempts of such a step are not
// narrated, but those of other people are.

// person tracks a client and its current operation.
type person struct {
	lane       int
	name       string
	remaining  int         // number of operations in the script that have not started
	repetition *repetition // nil unless the current step repeats
	ended      float64     // when the last operation ended
	operation
}

// operation is the state of a person's latest operation.
type operation struct {
	step     world.Step
	verb     Verb
	began    float64
	waiting  bool   // the operation has no outcome yet
	hidden   bool   // the story omits the operation's key
	write    *write // nil for a read
	opening  int    // index in Story.Steps of the sentence that introduces the operation, or -1
	attempts []*world.Request
	request  *world.Request  // the attempt whose reply the app is waiting for, or nil
	response *world.Response // the reply to that attempt, if the node has sent one
	checked  bool            // whether a leader's check for this read has been narrated
	narrated map[string]bool // sentences that have already been used
}

// person returns the person on the given lane, creating it if necessary.
func (t *narrator) person(place int) *person {
	for i := len(t.people); i <= place-firstPerson; i++ {
		p := &person{lane: firstPerson + i, name: fmt.Sprintf("client %d", i+1)}
		if sc := t.order.Scenario; sc != nil {
			p.name = t.order.people[i]
			p.remaining = world.CountOperations(sc.Clients[i])
		}
		t.people = append(t.people, p)
		t.story.People = append(t.story.People, p.name)
	}
	return t.people[place-firstPerson]
}

// repeating reports whether anyone is in a repeating step. During that time, the story omits the
// routine work of the nodes.
func (t *narrator) repeating() bool {
	return slices.ContainsFunc(t.people, func(p *person) bool { return p.repetition != nil })
}

// defaultVerbs holds the texts for operations that Order.Words does not cover.
var defaultVerbs = map[string]Verb{
	"get":    {"read", "{key}?", "{who} reads “{key}”."},
	"put":    {"write", "{key} = {value}", "{who} sets “{key}” to “{value}”."},
	"incr":   {"add 1", "{key} + 1", "{who} adds 1 to “{key}”."},
	"delete": {"delete", "delete {key}", "{who} deletes “{key}”."},
	"swap": {"swap", "{key} = {value}?",
		"{who} sets “{key}” to “{value}”, if nobody has changed it since {who} last saw it."},
	"do":   {"command", "{value}", "{who} sends “{value}” for “{key}”."},
	"lock": {"lock", "lock {key}", "{who} wants the lock “{key}”."},

	"transfer": {"move {value}", "move {value}", "{who} moves {value} from the first account to the second."},
	"balances": {"look", "both?", "{who} looks at both accounts."},
}

// label fills in the placeholders of a label from the current operation.
func (p *person) label(template string) string {
	return p.expand(template, func(text string) string { return text })
}

// expand fills in the placeholders of a template, passing the key and the value through protect.
func (p *person) expand(template string, protect func(string) string) string {
	return strings.NewReplacer(
		"{who}", p.name,
		"{key}", protect(truncate(p.step.Key, valueRunes)),
		"{value}", protect(truncate(p.step.Value, valueRunes)),
	).Replace(template)
}

// writes reports whether the current operation is a write.
func (p *person) writes() bool { return !p.step.Reads() }

// onCall handles the beginning of an operation.
func (t *narrator) onCall(p *person, c world.Call) {
	op := c.Op
	if t.order.Scenario == nil {
		c.Step = world.Step{Do: opName(op.Kind), Key: op.Key, Value: op.Value, Level: op.Level}
	}
	p.remaining--
	p.operation = operation{
		step:     c.Step,
		verb:     cmp.Or(t.order.Words[c.Step.Do+" "+op.Key], defaultVerbs[c.Step.Do]),
		began:    t.now,
		waiting:  true,
		hidden:   t.order.Only && op.Key != t.order.Key,
		opening:  -1,
		narrated: map[string]bool{},
	}
	if op.Key != "" && !slices.Contains(t.story.Keys, op.Key) {
		t.story.Keys = append(t.story.Keys, op.Key)
	}
	t.recordCall(p, op)
	if p.hidden || c.Repetition > 0 {
		return
	}
	us := 0.
	if t.now < p.ended+.001 {
		us = 1.2 // follow the previous operation's outcome
	}
	t.markAt(us, p.lane, "call", p.label(p.verb.Mark), false)
	if t.visible {
		p.opening = len(t.story.Steps)
	}
	t.stepAt(us, "", "client", "%s", p.expand(p.verb.Sentence, escape))
	if times := p.step.Times; times > 1 {
		span := t.beginSpan(&Span{What: "repeats", Place: p.lane, Text: fmt.Sprintf("%d times", times)})
		p.repetition = &repetition{span: span}
	}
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
	entry, known := t.entries[r.Write]
	if r.Write.Sequence != 0 && !known {
		if p.step.Times <= 1 {
			t.numbered++
			entry.number = t.numbered
		}
		entry.text = when(!p.hidden, entryText(r))
		t.entries[r.Write] = entry
	}
	if p.hidden {
		return
	}
	a := t.arrow(p.lane, r.Message, "client")
	message := p.label(p.verb.Message)
	if entry.number > 0 {
		a.Short = truncate(message, phoneRunes) + entry.suffix()
	}
	// In a repeating step, all arrows are minor except for an operation's first retry.
	t.send(a, message+entry.suffix(), p.repetition != nil && len(p.attempts) != 1)
	if p.repetition == nil {
		a.Minor = !t.narrateAttempt(p, r, entry.number)
		if a.Lost {
			t.stepAt(1.3, "bad", "", "The request is lost in transit. Node %d never receives it.", a.To)
		}
	}
	p.attempts = append(p.attempts, r)
	p.request = r
	p.response = nil
}

// title returns the node's name, followed by "the leader" or "the old leader" if that applies.
func (t *narrator) title(n *nodeView) string {
	newer := func(o *nodeView) bool { return o.role == "leader" && o.state.Term > n.state.Term }
	role := choose(slices.ContainsFunc(t.nodes, newer), ", the old leader", ", the leader")
	return n.String() + when(n.role == "leader", role)
}

// narrateAttempt narrates a client's attempt to send its operation, and reports whether the attempt
// is important to the story. number is the display number of a write.
func (t *narrator) narrateAttempt(p *person, r *world.Request, number int) bool {
	target := t.title(t.nodes[r.To-1])
	isRetry := slices.ContainsFunc(p.attempts, func(earlier *world.Request) bool { return earlier.Write == r.Write })
	switch {
	case len(p.attempts) == 0:
		details := "app asks " + target + "."
		// The client sends its first attempt to the node in the script whenever it can.
		isDiverted := p.step.Node != 0 && p.step.Node != r.To
		if isDiverted {
			details = fmt.Sprintf("app has **no connection** to node %d, so it asks %s.", p.step.Node, target)
		}
		if number > 0 {
			details += fmt.Sprintf(" The request carries the sequence number **#%d**.", number)
		}
		switch {
		case t.order.Brief && !isDiverted:
		case p.opening >= 0 && t.now < p.began+togetherMs:
			opening := &t.story.Steps[p.opening]
			opening.At = max(opening.At, t.now)
			opening.Text += " The " + details
		default:
			t.step("", "client", "%s's %s", p.name, details)
		}
		return true
	case !p.writes() && r.To == p.attempts[len(p.attempts)-1].To:
		return t.stepOnce(p, "", "retry.State.Next", "%s's app asks %s again.", p.name, nodeName(r.To))
	case !p.writes():
		return t.stepOnce(p, "", "retry.State.Next", "%s's app asks another node: %s.", p.name, target)
	case isRetry:
		return t.stepOnce(p, "", "retry.State.Resend",
			"%s's app sends the request again, to %s, with the **same number**, #%d.", p.name, target, number)
	}
	return t.stepOnce(p, "", "retry.State.Resend",
		"%s's app sends the request again, to %s, as a **new request**, #%d.", p.name, target, number)
}

// stepOnce adds a sentence unless it has already been used for the current operation, and reports
// whether it did.
func (t *narrator) stepOnce(p *person, tone, code, format string, args ...any) bool {
	text := fmt.Sprintf(format, args...)
	if p.narrated[text] || t.order.Flags != "" {
		return false
	}
	p.narrated[text] = true
	t.step(tone, code, "%s", text)
	return true
}

// onResponse handles a node's reply to a client's latest attempt. Replies to earlier attempts are
// omitted.
func (t *narrator) onResponse(n *nodeView, r *world.Response) {
	p := t.person(r.To)
	if p.request != r.Request {
		return
	}
	p.response = r
	a := t.arrow(n.number, r.Message, "client")
	text := t.responseText(r)
	// In a repeating step, show only the reply to the first retry.
	t.send(a, text, p.repetition != nil && len(p.attempts) != 2)
	switch {
	case p.repetition != nil:
	case redirects(r.Status):
		a.Minor = !a.Lost && !t.stepOnce(p, "", "partition.RaftState.Begin",
			"%s is not the leader, or cannot confirm that it is. It rejects the request.", n)
	case a.Lost && p.writes() && r.Status == wire.OK:
		t.stepAt(1, "bad", "", "The reply “%s” is lost. The cluster has applied the write, but %s "+
			"does not know that.", escape(text), p.name)
	case a.Lost:
		t.stepAt(1, "bad", "", "The reply “%s” is lost.", escape(text))
	}
}

// onTimeout handles a client that stops waiting for a reply from node n.
func (t *narrator) onTimeout(p *person, n *nodeView) {
	// The node has withheld its reply if it has had the request all along, and could have replied.
	withheld := t.isServing(p, n) && n.running && !t.hasFault(n.number, "pause", "stall") &&
		n.disturbedAt < t.ms(p.request.Arrived)
	p.request = nil
	p.response = nil
	if p.hidden {
		return
	}
	t.markAt(-.4, p.lane, "timeout", "no reply", false)
	switch {
	case p.repetition != nil: // the total wait is reported when the reply arrives
	case p.writes():
		t.stepAt(-.4, "bad", "", "No reply arrives within 0.4 seconds. Was the request lost, or the reply? "+
			"**%s's app cannot tell.**", p.name)
	case withheld && p.step.Do == "get":
		t.stepOnce(p, "bad", "", "%s has not replied for 0.4 seconds, because it cannot guarantee that its "+
			"value is recent enough.", n)
	default:
		t.stepOnce(p, "bad", "", "No reply arrives from %s. %s's app has waited for 0.4 seconds.", n, p.name)
	}
}

// isServing reports whether p's request has reached node n, which has not replied yet.
func (t *narrator) isServing(p *person, n *nodeView) bool {
	r := p.request
	return p.waiting && r != nil && r.To == n.number && p.response == nil && r.Arrived != 0 && t.ms(r.Arrived) <= t.now
}
