package lab

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates the faults that the simulator injects. The narrator turns a simulated cluster
// run into a story, which is a sequence diagram with one lane per node, accompanied by captions
// called steps. Each fault is drawn as a Span, a time interval on the affected node's lane. It is
// described by one step when it starts and, optionally, another when it ends.
//
// t.step adds a step. Its arguments are the tone (such as "bad"), the name of the VegaDB function
// responsible (empty for a fault), and the formatted sentence.

// faultText holds a fault's label in the diagram, and the sentences that narrate its start and end.
// Operator commands have no duration, so their label is empty.
type faultText struct{ label, starts, ends string }

// faultTexts maps each fault's name to its texts. {node} and {peer} are placeholders for node
// names.
var faultTexts = map[string]faultText{
	"replies": {"replies are lost", "The network fails in one direction: replies from {node} to " +
		"clients are lost.", ""},
	"requests": {"requests are lost", "The network fails in one direction: requests from clients to " +
		"{node} are lost.", ""},
	"link": {"no connection", "The link between {node} and {peer} fails.", "{node} and {peer} reconnect."},
	"isolate": {"isolated", "{node} is isolated from the other nodes. Clients can still reach it.",
		"{node} can reach the other nodes again."},
	"split": {"isolated", "The network splits: {node} and {peer} can reach only each other.",

		"The network is repaired: all running nodes can reach each other again."},
	"power":  {"no power", "The power fails on {node}.", ""},
	"kill":   {"stopped", "The server process on {node} is killed.", ""},
	"join":   {"", "{node} starts up and asks to join the cluster.", ""},
	"remove": {"", "The operator removes {node} from the cluster.", ""},
	"pause":  {"frozen", "{node} freezes, as if it were asleep or swapping.", "{node} resumes where it left off."},
	"stall":  {"disk stalled", "The disk on {node} stops responding.", "The disk on {node} responds again."},
	"slow":   {"disk slow", "Saving to disk now takes 0.1 seconds on {node}.", "The disk on {node} is fast again."},
	"flip": {"a bit flips", "{node} is stopped for a moment. While it is down, **one bit** of its " +
		"log flips on disk.", ""},
}

// hasFault reports whether any of the given faults currently affects the node.
func (t *narrator) hasFault(node int, faults ...string) bool {
	return slices.ContainsFunc(t.story.Spans, func(s *Span) bool {
		// A span whose To is 0 has not ended yet.
		return s.Place == node && s.To == 0 && slices.Contains(faults, s.What)
	})
}

// onFault narrates the start or the end of a fault on node n, and opens or closes its span.
func (t *narrator) onFault(n *nodeView, e world.Fault) {
	text := faultTexts[e.Name]
	fill := strings.NewReplacer("{node}", n.String(), "{peer}", nodeName(e.Peer)).Replace
	switch {
	// A run that replays a simulator test from its command-line flags has random faults, which are
	// only named.
	case t.order.Flags != "":
		t.step("bad", "", "%s: %s.", n, e.Name)
	case e.Ends:
		for _, s := range t.story.Spans {
			if s.What == e.Name && s.Place == n.number && s.Peer == e.Peer && s.To == 0 {
				s.To = t.now
			}
		}
		if text.ends != "" && n.role != "down" {
			t.step("", "", "%s", fill(text.ends))
		}
	// An operator command has no duration, so it gets a sentence but no span.
	case text.label == "":
		t.step("", "", "%s", fill(text.starts))
	default:
		// A fault that hits all nodes at the same time is narrated in a single sentence.
		if t.visible && e.Peer == 0 && t.justStarted(e.Name) {
			t.story.Steps[len(t.story.Steps)-1].Text = strings.ReplaceAll(text.starts, "{node}", "all nodes")
		} else {
			t.step("bad", "", "%s", fill(text.starts))
		}
		span := &Span{From: max(t.now, t.story.FromMs), What: e.Name, Place: n.number, Peer: e.Peer, Text: text.label}
		t.story.Spans = append(t.story.Spans, span)
	}
}

// justStarted reports whether the most recent span is a fault of the given kind that starts at the
// current time.
func (t *narrator) justStarted(fault string) bool {
	spans := t.story.Spans
	return len(spans) > 0 && spans[len(spans)-1].What == fault && spans[len(spans)-1].From == t.now
}

// onHeldBack narrates that a node has begun to decline leadership.
func (t *narrator) onHeldBack(n *nodeView, e world.HeldBack) {
	reason := "is much slower than its peers"
	switch e.Cause {
	case fitness.Crashes.String():
		reason = "keeps crashing"
	case fitness.Clock.String():
		reason = "has a wrong clock"
	}
	t.markAt(0, n.number, "odd", "held back", false)
	t.step("good", "fitness.Judge", "%s finds that it %s, and is **held back** from leading.", n, reason)
}
