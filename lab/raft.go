package lab

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file translates the Raft messages of a simulator run into labeled arrows, and narrates
// elections and leadership checks. The output is a story: a sequence diagram with one lane per node
// and per person (client), accompanied by captions. Most messages, such as heartbeats, are
// unimportant to the story. Their arrows are flagged as minor, and the page shows them only on
// request.
//
// t.step adds a caption, given a tone ("good", "odd" or empty), the name of the code responsible,
// and a sentence. t.detail also takes a time offset, and adds its caption only to a full story, not
// a brief one. While t.repeating() is true, a client is repeating an operation many times, and
// routine messages are omitted.

// label is the text of an arrow, with an optional short form for phones.
type label struct{ full, short string }

// onFrame draws one arrow for a frame, which carries one or more messages between two nodes.
func (t *narrator) onFrame(n *nodeView, f *world.Frame) {
	a := t.arrow(n.number, f.Message, "raft")
	var text label
	minor := true
	relevant := false
	// Label the arrow with the frame's last important message or, if there is none, its first
	// labeled message.
	_ = raftgroup.DecodeMessages(f.Data, func(m *raftgroup.Message) {
		relevant = relevant || t.concerns(a, m)
		next, important := t.describe(a, m)
		if important || text.full == "" {
			text = next
			minor = minor && !important
		}
	})
	// If the same message is lost repeatedly, only the first loss is important.
	if link := [2]int{a.From, a.To}; relevant && !minor {
		minor = a.Lost && t.lastLost[link] == text.full
		t.lastLost[link] = when(a.Lost, text.full)
	}
	if relevant && (text.full != "" || !t.order.Brief) { // brief stories omit heartbeats
		a.Short = text.short
		t.send(a, text.full, minor)
	}
}

// concerns reports whether a message belongs to the Raft group that the story describes. A cluster
// also runs other groups, including the meta group, which stores the cluster's metadata. ReadIndex
// rounds need special care, because the meta group's leader runs them too, and it may be a follower
// in this group.
func (t *narrator) concerns(a *Arrow, m *raftgroup.Message) bool {
	switch {
	// Round is set only for ReadIndex messages, with which a leader confirms its leadership before
	// a read. Such a request is relevant if a person is waiting for that read, and a response if it
	// answers that request.
	case m.Round == nil:
		return m.Group == t.group
	case m.Round.IsResponse:
		return t.nodes[a.To-1].readRound == m.Round.Seq
	}
	return t.nodes[a.From-1].state.Leads && t.reader(a.From) != nil
}

// reader returns a person whose read is waiting at the node for a ReadIndex round, or nil if there
// is none. A leader also starts rounds to renew its lease, and those belong to no read.
func (t *narrator) reader(node int) *person {
	for _, p := range t.people {
		needsRound := p.step.Level != lincheck.Local && p.step.Level != lincheck.Session &&
			t.order.config.Mutant != mutant.LocalRead.String()
		if !p.writes() && needsRound && t.isServing(p, t.nodes[node-1]) {
			return p
		}
	}
	return nil
}

// describe returns the label for a message between nodes, and reports whether the message is
// important to the story.
func (t *narrator) describe(a *Arrow, m *raftgroup.Message) (text label, important bool) {
	r := m.Raft
	from := t.nodes[a.From-1]
	switch {
	case !t.concerns(a, m):
		return label{}, false
	case m.Round != nil && m.Round.IsResponse:
		return label{full: "yes"}, !t.repeating()
	case m.Round != nil:
		from.readRound = m.Round.Seq
		return label{full: "still leader?"}, t.narrateReadIndex(a)
	}
	switch r.GetType() {
	case raftpb.MsgApp:
		if e := r.GetEntries(); len(e) > 0 {
			last := from.log[e[len(e)-1].GetIndex()]
			short := entry{truncate(last.text, phoneRunes), last.number}
			return label{last.label(), when(short != last, short.label())}, last.text != "" && !t.repeating()
		}
	case raftpb.MsgAppResp:
		if i := r.GetIndex(); !r.GetReject() && i > from.ackedIndex {
			from.ackedIndex = i
			return label{full: "saved"}, from.log[i].text != "" && !t.repeating()
		}
	case raftpb.MsgPreVote:
		t.narrateElection(from, "pre", r.GetTerm())
		return label{"would you vote for me?", "would you?"}, true
	case raftpb.MsgVote:
		if len(r.GetContext()) == 0 { // not a leader transfer
			t.narrateElection(from, "vote", r.GetTerm())
		}
		return label{fmt.Sprintf("vote for me in term %d", r.GetTerm()), "vote for me"}, true
	case raftpb.MsgPreVoteResp, raftpb.MsgVoteResp:
		return label{full: choose(r.GetReject(), "no", "yes")}, true
	case raftpb.MsgTimeoutNow:
		// MsgTimeoutNow tells a follower to start an election for the next term. Recording that
		// term keeps a resent message, and the role changes that follow, from being narrated again.
		if from.transferOutTerm <= r.GetTerm() {
			t.step("", "reconfig.Mover.Drive", "%s **transfers** leadership to %s.",
				from, nodeName(a.To))
		}
		from.transferOutTerm = r.GetTerm() + 1
		t.nodes[a.To-1].transferInTerm = r.GetTerm() + 1
		return label{full: "take over"}, true
	}
	return label{}, false
}

// narrateReadIndex narrates a leader checking with a majority before it serves a read. It does so
// once per read, and reports whether the check is important to the story.
func (t *narrator) narrateReadIndex(a *Arrow) bool {
	p := t.reader(a.From)
	// If the read moves on to another node, that node's check is not narrated again.
	if p.repetition != nil || p.checked {
		return p.repetition == nil
	}
	p.checked = true
	t.detail(0, "", "raftgroup.Host.Read",
		"Before it replies, %s asks the others whether it is **still the leader**, because a replaced "+
			"leader could return a stale value.",
		nodeName(a.From))
	return true
}

// narrateElection narrates a node's attempt to become the leader. phase is "pre" for a pre-vote, or
// "vote". If a node fails repeatedly, only its first two attempts are narrated.
func (t *narrator) narrateElection(n *nodeView, phase string, term uint64) {
	before := n.electionPhase
	termBefore := n.electionTerm
	n.electionTerm = term
	if before == "vote" && phase == "vote" && term > termBefore {
		n.electionPhase = "again"
		t.detail(0, "odd", "raft campaign",
			"%s has not won, so it starts **term %d**. Each further attempt increments its term.", n, term)
		return
	}
	if before == phase || (before == "again" && phase == "vote") {
		return
	}
	n.electionPhase = phase
	if phase == "pre" {
		n.preVoteStep = -1
		if t.visible && !t.order.Brief {
			n.preVoteStep = len(t.story.Steps)
		}
		t.detail(0, "odd", "raft PreVote", "%s has not heard from a leader for a while. Before it starts an "+
			"election, it asks: **would** you vote for me?", n)
		return
	}
	asked := ""
	// Merge the pre-vote and the vote into one step if nothing has been narrated in between.
	if last := len(t.story.Steps) - 1; before == "pre" && last >= 0 && last == n.preVoteStep {
		t.story.Steps = t.story.Steps[:last]
		asked = "A majority would vote for it. "
	}
	t.detail(0, "odd", "raft campaign",
		"%s has not heard from a leader for a while. %sIt starts **term %d** and requests votes.", n, asked, term)
}

// narrateRole narrates a node becoming the leader or stepping down.
func (t *narrator) narrateRole(n *nodeView, now *world.Replica) {
	switch {
	case now.Leads == n.state.Leads, t.story.Nodes == 1:
	case now.Leads:
		t.markAt(0, n.number, "leads", fmt.Sprintf("leads, term %d", now.Term), false)
		if t.accounts != nil {
			t.narrateNewCoordinator(n)
		} else if n.transferInTerm != now.Term {
			t.step("good", "raftgroup.Host",
				"%s has the votes of a majority. It becomes the **leader** for term %d.", n, now.Term)
		}
	// The node stepped down because of its own transfer, which has already been narrated.
	case n.transferOutTerm == now.Term:
	case now.Term > n.state.Term:
		t.step("odd", "raft Step", "%s sees a newer term, %d, and steps down.", n, now.Term)
	case !slices.Contains(t.members.Voters, n.number) && !slices.Contains(t.members.Outgoing, n.number):
		t.step("odd", "statemachine.Group",
			"%s learns that it is no longer a member, and steps down.", n)
	default:
		t.step("odd", "raft CheckQuorum",
			"%s has not heard from a majority for a while. It **steps down**, because another node may be "+
				"the leader by now.", n)
	}
}
