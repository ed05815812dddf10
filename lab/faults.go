package lab

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/sim/world"
)

// faultWords contains for each kind of fault its label in the diagram, and the sentences for its begin and end.
var faultWords = map[string][3]string{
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

// suffers reports whether a node has one of some faults now.
func (t *narrator) suffers(node int, faults ...string) bool {
	return slices.ContainsFunc(t.story.Spans, func(s *Span) bool {
		return s.Place == node && s.To == 0 && slices.Contains(faults, s.What)
	})
}

// onFault handles the begin or end of a fault.
func (t *narrator) onFault(node int, e world.Fault) {
	what := e.Name
	ends := e.Ends
	if t.order.Flags != "" {
		t.step("bad", "", "%s: %s.", nodeName(node), what)
		return
	}
	words := faultWords[what]
	say := func(text string) string {
		return strings.NewReplacer("{node}", nodeName(node), "{peer}", nodeName(e.Peer)).Replace(text)
	}
	if ends {
		for _, s := range t.story.Spans {
			if s.What == what && s.Place == node && s.Peer == e.Peer && s.To == 0 {
				s.To = t.now
			}
		}
		if words[2] != "" && t.nodes[node-1].role != "down" {
			t.step("", "", "%s", say(words[2]))
		}
		return
	}
	spans := t.story.Spans
	everywhere := len(spans) > 0 && spans[len(spans)-1].What == what && spans[len(spans)-1].From == t.now && e.Peer == 0
	if words[0] == "" { // an operator's command, which has no duration
		t.step("", "", "%s", say(words[1]))
		return
	}
	t.story.Spans = append(spans, &Span{
		From:  max(t.now, t.story.FromMs),
		What:  what,
		Place: node,
		Peer:  e.Peer,
		Text:  words[0],
	})
	if everywhere && t.visible { // one sentence for a fault of all nodes
		t.story.Steps[len(t.story.Steps)-1].Text = strings.ReplaceAll(words[1], "{node}", "all nodes")
		return
	}
	t.step("bad", "", "%s", say(words[1]))
}
