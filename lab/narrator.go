package lab

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/sim/world"
)

// narrator builds a Story, a space-time diagram with captions, from the events of a simulator run.
// It receives the events in order and tracks the state of each person (a simulated client) and each
// node. As that state changes, it adds arrows for messages, marks for local events, and steps,
// which are the sentences of the narration.
type narrator struct {
	order *plan
	story *Story

	began   time.Duration // simulator time at which the story begins
	now     float64       // milliseconds since began
	visible bool          // whether the current time is part of the story
	ended   bool

	people    []*person
	nodes     []*nodeView
	entries   map[world.Write]entry            // the log entry of each write
	repliedAt map[*world.Request]time.Duration // when each request is replied to; see scanEvents
	numbered  int                              // the number of writes that have a display number
	writes    map[string]writes                // by key
	faults    []fault                          // the faults that have not ended
	faultStep faultStep                        // the latest step about the start of a fault
	// lastLost holds, for each pair of sender and receiver, the text of the last important message
	// if that message was lost.
	lastLost           map[[2]int]string
	changes            []world.Applied // changes to Order.Key, as first applied by any node
	group              uint32          // the Raft group that stores Order.Key
	explainedSnapshots bool            // whether snapshots have been explained yet
	members            world.Members   // the current configuration
	unsafeVoterChange  string          // describes a voter change that skipped the joint configuration

	accounts []*account      // the scenario's accounts, if any
	transfer txn.ID          // the newest transfer, or zero if there has been none
	narrated map[string]bool // see firstTime
}

func newNarrator(o *plan, r *world.Result) *narrator {
	t := &narrator{
		order: o,
		group: 1,
		story: &Story{
			Key:     o.Key,
			Only:    o.Only,
			Keys:    []string{},
			Arrows:  []*Arrow{},
			Marks:   []Mark{},
			Spans:   []*Span{},
			Steps:   []Step{},
			Answers: []Answer{},
		},
		entries:   map[world.Write]entry{},
		repliedAt: map[*world.Request]time.Duration{},
		writes:    map[string]writes{},
		narrated:  map[string]bool{},
		lastLost:  map[[2]int]string{},
	}
	t.story.FromMs = float64(o.FromMs)
	t.story.Nodes = r.Config.Nodes
	if sc := r.Config.Scenario; sc != nil {
		t.story.Nodes += sc.Spares
		for _, a := range sc.Accounts {
			t.accounts = append(t.accounts, &account{Account: a})
		}
	}
	t.scanEvents(r.Events)
	// Looking up the last person also creates all the people before it.
	t.person(firstPerson + r.Config.Clients - 1)
	t.now = t.ms(0)
	for i := range t.story.Nodes {
		t.nodes = append(t.nodes, &nodeView{number: i + 1, role: "down", log: map[uint64]entry{}})
		t.addState(t.nodes[i])
	}
	return t
}

// scanEvents makes a first pass over the events to find the story's start time, its number of nodes,
// its Raft group and the times of replies. If the run failed while the cluster was being created, the
// story starts at the beginning of the run.
func (t *narrator) scanEvents(events []world.Event) {
	for _, e := range events {
		if e.Place < firstPerson {
			t.story.Nodes = max(t.story.Nodes, e.Place)
		}
		switch what := e.What.(type) {
		case world.Phase:
			// These phases begin once the cluster is set up: "scenario" in a scripted run, and
			// "safety" in a run with random faults.
			if what == "scenario" || what == "safety" {
				t.began = e.At
			}
		case *world.Response:
			t.repliedAt[what.Request] = e.At
		case world.Applied:
			if what.Key != "" && what.Key == t.order.Key {
				t.group = what.Group
			}
		}
	}
}

// firstPerson is the lane number of the first client. Lower numbers identify nodes.
const firstPerson = world.FirstClient

// ms converts a simulator time to milliseconds since the start of the story.
func (t *narrator) ms(at time.Duration) float64 {
	return float64(at-t.began) / float64(time.Millisecond)
}

// step adds a sentence at the current time. tone is "good", "odd", "bad" or empty, and code names
// the VegaDB function responsible for the event.
func (t *narrator) step(tone, code, format string, args ...any) {
	t.stepAt(0, tone, code, format, args...)
}

// stepAt adds a sentence, offset from the current time by us microseconds. The offset orders events
// that happen at the same simulator time.
func (t *narrator) stepAt(us float64, tone, code, format string, args ...any) {
	if t.visible {
		t.story.Steps = append(t.story.Steps, Step{
			At:   t.now + us/1000,
			Text: capitalize(fmt.Sprintf(format, args...)),
			Tone: tone,
			Code: code,
		})
	}
}

// detail is like stepAt, but for sentences about replication, which brief stories omit.
func (t *narrator) detail(us float64, tone, code, format string, args ...any) {
	if !t.order.Brief {
		t.stepAt(us, tone, code, format, args...)
	}
}

// markAt adds a mark to a lane, offset from the current time by us microseconds. A minor mark is
// shown only on request.
func (t *narrator) markAt(us float64, place int, kind, text string, minor bool) {
	if t.visible {
		t.story.Marks = append(t.story.Marks, Mark{
			At:    t.now + us/1000,
			Place: place,
			Kind:  kind,
			Text:  text,
			Minor: minor,
		})
	}
}

// beginSpan adds a span that starts at the current time, and returns it.
func (t *narrator) beginSpan(s *Span) *Span {
	s.From = max(t.now, t.story.FromMs)
	t.story.Spans = append(t.story.Spans, s)
	return s
}

// endSpan ends a span unless it has already ended, or removes it if the story has not begun yet.
func (t *narrator) endSpan(s *Span) {
	if !t.visible {
		t.story.Spans = slices.DeleteFunc(t.story.Spans, func(other *Span) bool { return other == s })
	} else if s.To == 0 {
		s.To = t.now
	}
}

func capitalize(s string) string {
	_, size := utf8.DecodeRuneInString(s)
	return strings.ToUpper(s[:size]) + s[size:]
}

// choose returns yes if condition is true, and no otherwise.
func choose(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

// when returns text if condition is true, and the empty string otherwise.
func when(condition bool, text string) string { return choose(condition, text, "") }

func nodeName(place int) string { return fmt.Sprintf("node %d", place) }

// narrate adds an event to the story.
func (t *narrator) narrate(e *world.Event) {
	t.now = t.ms(e.At)
	t.visible = t.now >= t.story.FromMs
	t.addDeferredStates()
	switch {
	case e.Place >= firstPerson:
		t.narratePersonEvent(t.person(e.Place), e.What)
	case e.Place > 0:
		t.narrateNodeEvent(t.nodes[e.Place-1], e.What)
	case e.What == world.Phase("end"):
		for _, p := range t.people {
			if t.order.Scenario != nil {
				t.narrateUnfinished(p)
			}
		}
		t.ended = true
	}
}

func (t *narrator) narratePersonEvent(p *person, what any) {
	switch e := what.(type) {
	case world.Call:
		t.onCall(p, e)
	case *world.Request:
		t.onRequest(p, e)
	case world.Timeout:
		t.onTimeout(p, t.nodes[e-1])
	case world.Skipped:
		t.onSkipped(p, int(e))
	case world.Return:
		t.onReturn(p, e)
	}
}

func (t *narrator) narrateNodeEvent(n *nodeView, what any) {
	switch e := what.(type) {
	case world.Fault:
		t.onFault(n, e)
	case world.Process:
		t.onProcess(n, e.Up)
	case world.Ready:
		t.onSingleNode(n)
	case world.Fatal:
		t.onFatal(n, e)
	case world.Halted:
		t.onHalted(n)
	case world.HeldBack:
		t.onHeldBack(n, e)
	case world.Snapshot:
		t.onSnapshot(n, e)
	case world.Replica:
		t.onReplica(n, e)
		t.onAccountReplica(n, e)
	case *world.Exchange:
		t.onExchange(n, e)
	case world.Participated:
		t.onParticipated(n, e)
	case world.Appended:
		t.onAppended(n, e)
	case world.Applied:
		t.onApplied(n, e)
	case world.Members:
		t.onMembers(e)
	case *world.Frame:
		t.onFrame(n, e)
	case *world.Response:
		t.onResponse(n, e)
	}
}

// arrow returns the arrow for a message that is sent at the current time. Its arrival is moved 0.5
// µs earlier, so that it precedes the marks for the message's effects.
func (t *narrator) arrow(from int, m world.Message, kind string) *Arrow {
	return &Arrow{
		From:      from,
		To:        m.To,
		SentAt:    t.now,
		ArrivedAt: max(t.now, t.ms(m.Arrived)-.0005),
		Kind:      kind,
		Lost:      m.Arrived == 0,
	}
}

// send labels an arrow with text and adds it to the story.
func (t *narrator) send(a *Arrow, text string, minor bool) {
	a.Text = text
	a.Minor = minor
	if t.visible && (!t.repeating() || !minor) {
		t.story.Arrows = append(t.story.Arrows, a)
	}
}
