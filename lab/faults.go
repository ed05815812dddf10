package lab

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/sim/world"
)

// faultText holds a fault's label in the diagram, and the sentences that narrate its start and end.
// Operator commands have no duration, so their label is empty.
type faultText struct{ label, starts, ends string }

var faultTexts = map[string]faultText{
	"replies":  {"answers get lost", "The network breaks, in one direction: what {node} answers to clients gets lost.", ""},
	"requests": {"requests get lost", "The network breaks, in one direction: what clients ask {node} gets lost.", ""},
	"link":     {"no connection", "{node} and {peer} do not hear each other any more.", "{node} and {peer} hear each other again."},
	"isolate":  {"cut off", "{node} is cut off from the other nodes. Clients still reach it.", "{node} hears the other nodes again."},
	"split":    {"cut off", "The network splits: {node} and {peer} hear only each other.", "The network is repaired: all nodes that run hear each other again."},
	"power":    {"no power", "The power of {node} fails.", ""},
	"kill":     {"stopped", "The server program on {node} is killed.", ""},
	"join":     {"", "{node} is switched on, and asks to join the cluster.", ""},
	"remove":   {"", "The operator removes {node} from the cluster.", ""},
	"pause":    {"stands still", "{node} stands still, as a computer does that sleeps or swaps.", "{node} goes on as if nothing had happened."},
	"stall":    {"disk stands still", "The disk of {node} does not answer any more.", "The disk of {node} answers again."},
	"flip":     {"a bit flips", "{node} is stopped for a moment. Meanwhile **one bit** of its log flips on the disk.", ""},
}

// hasFault reports whether any of the given faults currently affects the node.
func (t *narrator) suffers(node int, faults ...string) bool {
	return slices.ContainsFunc(t.story.Spans, func(s *Span) bool {
		return s.Place == node && s.To == 0 && slices.Contains(faults, s.What)
	})
}

// onFault handles the start or the end of a fault.
func (t *narrator) onFault(n *nodeView, e world.Fault) {
	text := faultTexts[e.Name]
	fill := strings.NewReplacer("{node}", n.String(), "{peer}", nodeName(e.Peer)).Replace
	switch {
	case t.order.Flags != "":
		t.step("bad", "", "%s: %s.", n, e.Name)
	case e.Ends:
		for _, s := range t.story.Spans {
			if s.What == e.Name && s.Place == n.at && s.Peer == e.Peer && s.To == 0 {
				s.To = t.now
			}
		}
		if text.ends != "" && n.role != "down" {
			t.step("", "", "%s", fill(text.ends))
		}
	case text.label == "":
		t.step("", "", "%s", fill(text.starts))
	default:
		// A fault that hits all nodes at the same time is narrated in a single sentence.
		if t.visible && e.Peer == 0 && t.justStarted(e.Name) {
			t.story.Steps[len(t.story.Steps)-1].Text = strings.ReplaceAll(text.starts, "{node}", "all nodes")
		} else {
			t.step("bad", "", "%s", fill(text.starts))
		}
		span := &Span{From: max(t.now, t.story.FromMs), What: e.Name, Place: n.at, Peer: e.Peer, Text: text.label}
		t.story.Spans = append(t.story.Spans, span)
	}
}

// justStarted reports whether the most recent span is a fault of the given kind that starts at the
// current time.
func (t *narrator) justStarted(fault string) bool {
	spans := t.story.Spans
	return len(spans) > 0 && spans[len(spans)-1].What == fault && spans[len(spans)-1].From == t.now
}
