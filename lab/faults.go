package lab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates the faults that the simulator injects. Each fault is drawn as a Span, a time
// interval on the affected node's lane. It is described by one step when it starts and, optionally,
// another when it ends. Faults can overlap, so the second step depends on the faults that remain.

// faultText holds a fault's label in the diagram, and the sentences that narrate its start and end.
// Operator commands have no duration, so their label is empty.
type faultText struct{ label, starts, ends string }

// faultTexts maps each fault's name to its texts. {node} stands for the nodes that the fault hits,
// and {peer} for the second node of a link or a split.
var faultTexts = map[string]faultText{
	"replies": {"replies are lost",
		"The network fails in one direction: replies from {node} to clients are lost.", ""},
	"requests": {"requests are lost",
		"The network fails in one direction: requests from clients to {node} are lost.", ""},
	"link": {"no connection", "The link between {node} and {peer} fails.",
		"The link between {node} and {peer} is repaired."},
	"isolate": {"isolated", "The network **isolates** {node} from the other nodes.", "{node} is no longer isolated."},
	"split": {"isolated", "The network splits: {node} and {peer} are separated from the other nodes.",
		"{node} and {peer} are no longer separated from the other nodes."},
	"power":  {"no power", "The power fails on {node}.", ""},
	"kill":   {"stopped", "The server process on {node} is killed.", ""},
	"join":   {"", "The operator adds {node} to the cluster.", ""},
	"remove": {"", "The operator asks the cluster to remove {node}.", ""},
	"pause": {"frozen", "The server process on {node} freezes, as if it were asleep or swapping.",
		"{node} resumes where it left off."},
	"stall": {"disk stalled", "The disk on {node} stops responding.", "The disk on {node} responds again."},
	"slow": {"disk slow", "Saving to disk now takes 0.1 seconds on {node}.",
		"The disk on {node} is no longer slowed down."},
	"flip": {"a bit flips", "While the server on {node} is stopped, **one bit** of its log flips on disk.", ""},
}

// stoppingFaults are the faults that keep a node from running.
var stoppingFaults = []string{"power", "kill", "flip", "pause"}

// fault is a fault that affects one node at the current time.
type fault struct {
	world.Fault
	node int
	span *Span
}

// separates reports whether the fault cuts the connection between two different nodes.
func (f fault) separates(a, b int) bool {
	inside := func(node int) bool { return node == f.node || node == f.Peer }
	if f.Name == "link" {
		return inside(a) && inside(b)
	}
	return (f.Name == "isolate" || f.Name == "split") && inside(a) != inside(b)
}

// faultStep is a step that narrates the start of a fault. Faults of the same kind that start within
// togetherMs share a step.
type faultStep struct {
	index int // in Story.Steps
	name  string
	nodes []int
}

const togetherMs = .1

// hasFault reports whether any of the given faults currently affects the node.
func (t *narrator) hasFault(node int, names ...string) bool {
	return slices.ContainsFunc(t.faults, func(f fault) bool { return f.node == node && slices.Contains(names, f.Name) })
}

// onFault narrates the start or the end of a fault on node n, and opens or closes its span.
func (t *narrator) onFault(n *nodeView, e world.Fault) {
	switch {
	// A run that replays a simulator test from its command-line flags has random faults, which are
	// only named.
	case t.order.Flags != "":
		t.step("bad", "", "%s: %s.", n, e.Name)
	case e.Ends:
		i := slices.IndexFunc(t.faults, func(f fault) bool { return f.node == n.number && f.Index == e.Index })
		ended := t.faults[i]
		t.faults = slices.Delete(t.faults, i, i+1)
		t.endSpan(ended.span)
		t.narrateFaultEnd(n, ended)
	// An operator command has no duration, so it gets a sentence but no span.
	case faultTexts[e.Name].label == "":
		t.step("", "", "%s", fillFault(faultTexts[e.Name].starts, n.String(), 0))
	default:
		t.narrateFaultStart(n, e)
		span := t.beginSpan(&Span{What: e.Name, Place: n.number, Peer: e.Peer, Text: faultTexts[e.Name].label})
		t.faults = append(t.faults, fault{e, n.number, span})
	}
	n.disturbedAt = t.now
}

func fillFault(template, nodes string, peer int) string {
	return capitalize(strings.NewReplacer("{node}", nodes, "{peer}", nodeName(peer)).Replace(template))
}

// narrateFaultStart narrates that a fault hits node n.
func (t *narrator) narrateFaultStart(n *nodeView, e world.Fault) {
	if !t.visible {
		return
	}
	if !n.running && (e.Name == "kill" || e.Name == "pause") {
		t.step("bad", "", "Another fault hits %s, which is already down.", n)
		return
	}
	together := t.faultStep.name == e.Name && e.Peer == 0 && t.now < t.story.Steps[t.faultStep.index].At+togetherMs
	if !together {
		t.faultStep = faultStep{index: len(t.story.Steps), name: e.Name}
		t.step("bad", "", "")
	}
	hit := slices.Compact(slices.Sorted(slices.Values(append(t.faultStep.nodes, n.number))))
	t.faultStep.nodes = hit
	nodes := choose(len(hit) == t.story.Nodes && len(hit) > 1, "all nodes", nodeList(hit))
	t.story.Steps[t.faultStep.index].Text = fillFault(faultTexts[e.Name].starts, nodes, e.Peer)
}

// narrateFaultEnd narrates the end of a fault on node n, or that other faults have the same effect.
func (t *narrator) narrateFaultEnd(n *nodeView, ended fault) {
	text := faultTexts[ended.Name]
	stops := slices.Contains(stoppingFaults, ended.Name)
	stillCut, reconnected := t.connectionsAfter(ended)
	switch {
	case stops && t.hasFault(n.number, stoppingFaults...):
		t.step("odd", "", "One fault on %s ends, but another one keeps it %s.", n, choose(n.running, "frozen", "down"))
	case stops && !n.running: // narrateRecovery describes the restart
	case stillCut > 0 && reconnected == 0, stillCut+reconnected == 0 && t.hasFault(n.number, ended.Name):
		t.step("odd", "", "One fault on %s ends, but other faults still have the same effect.", n)
	case stillCut > 0:
		t.step("odd", "", "One fault on %s ends, but other faults keep some of the same connections broken.", n)
	case text.ends != "":
		t.step("", "", "%s", fillFault(text.ends, n.String(), ended.Peer))
	}
}

// connectionsAfter counts the connections between nodes that a fault had cut, divided into those
// that other faults still cut and those that work again.
func (t *narrator) connectionsAfter(ended fault) (stillCut, reconnected int) {
	for a := 1; a <= t.story.Nodes; a++ {
		for b := 1; b < a; b++ {
			switch {
			case !ended.separates(a, b):
			case slices.ContainsFunc(t.faults, func(f fault) bool { return f.separates(a, b) }):
				stillCut++
			default:
				reconnected++
			}
		}
	}
	return stillCut, reconnected
}

// onHeldBack narrates that a node has begun to decline leadership.
func (t *narrator) onHeldBack(n *nodeView, e world.HeldBack) {
	reason := "is much slower than its peers"
	switch e.Cause {
	case fitness.Crashes:
		reason = "keeps crashing"
	case fitness.Clock:
		reason = "has a wrong clock"
	}
	t.markAt(0, n.number, "odd", "held back", false)
	t.step("good", "fitness.Judge", "%s finds that it %s, and is **held back** from leading.", n, reason)
}

// failedFaults returns a problem for each fault that the simulator could not inject.
func failedFaults(events []world.Event) (problems Problems) {
	for _, e := range events {
		if f, failed := e.What.(world.FaultFailed); failed {
			problems.add(fieldFaults, f.Index+1, fmt.Errorf("this fault is not possible on %s at that time: %s",
				nodeName(e.Place), f.Reason))
		}
	}
	return problems
}
