package lab

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates the life cycle of a node's process in a simulator run: starting, exiting,
// writing snapshots, and recovering from disk. The output is a story, a sequence diagram with one
// lane per node and with captions, and the handlers add to it as follows:
//   - t.markAt(offset, node, style, label, minor) puts a labeled mark on a node's lane. A minor
//     mark is hidden by default.
//   - t.step(tone, code, format, args...) adds a caption. The tone is "good", "odd", "bad" or
//     empty, and code names the VegaDB function that caused the event.
//   - t.addState(n) publishes n, the narrator's record of a node, to the status box that the page
//     shows for that node.

// onProcess handles a node's process starting (up is true) or exiting. A node that starts for the
// first time is shown as a spare, which means that it has no data yet.
func (t *narrator) onProcess(n *nodeView, up bool) {
	n.running = up
	n.starting = up
	n.disturbedAt = t.now
	n.executed = map[world.Write]bool{}
	n.effects = nil
	n.electionPhase = ""
	if up {
		n.replayed = 0
		n.applied = 0
		n.ackedIndex = 0
		n.starts++
		if n.starts == 1 {
			n.role = "spare"
		}
		t.markAt(0, n.number, "start", "starts", false)
	} else {
		n.state = world.Replica{Last: n.state.Synced, Synced: n.state.Synced} // unsynced entries are lost
		n.role = "down"
		n.value = ""
		n.change = world.Applied{}
		for _, a := range t.accounts {
			// A node that restarts applies its log again, which must not be narrated as a transfer.
			if a.leader == n.number {
				a.leader = 0
			}
		}
		if t.accounts != nil {
			t.endLinkFaults(n)
		}
	}
	t.addState(n)
}

// onFatal handles a node that exits with a fatal error.
func (t *narrator) onFatal(n *nodeView, e world.Fatal) {
	why := shortError(e.Text)
	if e.Starting {
		t.markAt(0, n.number, "down", "fails to start", false)
		t.step("good", "node.Load", "%s fails to start. It reports: `%s`", n, why)
		return
	}
	t.markAt(0, n.number, "down", "ends", false)
	t.step("odd", "raftgroup.Host", "%s detects a fatal error and stops. It reports: `%s`",
		n, why)
}

// onHalted handles a replica that halts because its log contradicts the leader's.
func (t *narrator) onHalted(n *nodeView) {
	t.markAt(0, n.number, "down", "halts", false)
	t.step("odd", "raftgroup.Host", "%s detects that the leader is missing some of its committed entries. "+
		"It **halts**, but keeps its files.", n)
}

// shortError shortens an error message to its first sentence, dropping the leading context and any
// advice that follows.
func shortError(err string) string {
	// Also cut at a backquote, which would end the Markdown code span that displays the error.
	for _, end := range []string{"\n", ". ", ": was ", "`"} {
		err, _, _ = strings.Cut(err, end)
	}
	// Keep only the three innermost parts of a wrapped error.
	parts := strings.Split(err, ": ")
	return strings.Join(parts[max(0, len(parts)-3):], ": ")
}

// onSnapshot handles a new snapshot.
func (t *narrator) onSnapshot(n *nodeView, e world.Snapshot) {
	if t.now < 0 { // the cluster's initial snapshot
		return
	}
	t.markAt(0, n.number, "snap", "snapshot", false)
	switch {
	case e.Received:
		t.detail(0, "", "raftgroup.Host.Receive", "%s receives a **snapshot** of all the data from the leader.", n)
	// Only a node's first snapshot gets a sentence, and only in a full story.
	case t.order.Brief || n.snapshot > 0:
	case t.explainedSnapshots:
		t.step("", "node.truncator.Round",
			"%s writes a snapshot, too. Each node does this when its own log has grown long.", n)
	default:
		t.explainedSnapshots = true
		t.step("", "node.truncator.Round",
			"%s writes a **snapshot**, a single file that contains all its data. It no longer needs the "+
				"log before that point.",
			n)
	}
	n.snapshot = e.Index
	t.addState(n)
}

// narrateRecovery narrates what a node read from disk during startup. The first startup is skipped,
// because there is nothing to recover.
func (t *narrator) narrateRecovery(n *nodeView) {
	n.starting = false
	if n.starts == 1 {
		return
	}
	// Also count the entries that the node has read but will apply only once it learns that they
	// are committed.
	n.replayed += n.countWrites(n.state.Applied, n.state.Last)
	n.rejoining = slices.ContainsFunc(t.nodes, func(o *nodeView) bool { return o != n && o.role == "leader" })
	from := choose(n.snapshot > 0, "its newest **snapshot**", "the cluster's initial snapshot")
	entries := choose(n.replayed == 1, "entry", "entries")
	t.step("", "replay.Group", "%s starts again. It loads %s, and then replays **%d** %s from its log.",
		n, from, n.replayed, entries)
}
