package lab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/sim/world"
)

// A scenario with accounts has several partitions. Its story shows the two-phase commit between their
// leaders. Of Raft it shows only the elections in partition 0, whose leader is the coordinator.

// account is a partition with one key.
type account struct {
	world.Account
	leader int // 0: none
	locked bool
	log    []Cell
	knows  string // of the transfer: one of the answers to FENCE
}

// The answers to FENCE.
const (
	knowsNothing  = "never seen"
	knowsPrepared = "prepared"
	knowsDone     = "carried out"
)

// accountIn returns the account of a partition, or nil.
func (t *narrator) accountIn(partition int) *account {
	if partition < 1 || partition > len(t.accounts) {
		return nil
	}
	return t.accounts[partition-1]
}

// onAccountReplica follows the leader of an account's partition.
func (t *narrator) onAccountReplica(n *nodeView, r world.Replica) {
	a := t.accountIn(int(r.Group) - 1)
	if a == nil || r.Leads == (a.leader == n.at) {
		return
	}
	a.leader = 0
	if r.Leads {
		a.leader = n.at
	}
	t.addState(n)
}

// showAccount puts on a node's card the account whose partition the node leads.
func (t *narrator) showAccount(s *State) {
	var about []string
	if s.Role == "leader" {
		about = append(about, "coordinator")
	}
	for _, a := range t.accounts {
		if a.leader == s.Node && s.Role != "down" {
			about = append(about, a.Key+when(a.locked, ", locked"))
			s.Value = a.Value
			s.Log = slices.Clone(a.log[max(0, len(a.log)-2):])
		}
	}
	s.About = strings.Join(about, " · ")
}

// first reports whether a sentence is still to be told, and notes it.
func (t *narrator) first(sentence string) bool {
	was := t.told[sentence]
	t.told[sentence] = true
	return !was
}

// onExchange handles a message between the coordinator and the leader of a partition.
func (t *narrator) onExchange(n *nodeView, e *world.Exchange) {
	if t.accountIn(e.Partition) == nil || t.now < 0 {
		return
	}
	a := t.arrow(n.at, e.Message, "raft")
	name := messageName(e.Request)
	if e.Answer != nil {
		text := t.answerText(e)
		t.send(a, text, text == "")
		return
	}
	switch m := e.Request.(type) {
	case *txn.Prepare:
		t.transfer = m.ID
		if t.first(fmt.Sprint(name, m.ID)) {
			t.step("", "coordinator.Coordinator.Commit", "%s is the **coordinator**. It runs the transfer on "+
				"copies, and sends each partition its half: **PREPARE**.", nodeName(n.at))
		}
	case *txn.Finish:
		if m.Commit && m.Epoch == m.ID.Epoch && t.first(fmt.Sprint(name, m.ID)) {
			t.markAt(-.3, n.at, "voted", "committed", false)
			t.stepAt(-.3, "good", "coordinator.Coordinator.Commit",
				"Both partitions have voted yes, so the transfer is **committed**. %s sends **FINISH** to both.",
				capital(nodeName(n.at)))
		}
	}
	minor := a.Lost && !t.first(fmt.Sprint("lost ", name, a.From, a.To))
	t.send(a, name, minor)
	if a.Lost && !minor {
		t.stepAt(1, "bad", "", "The %s for %s gets lost.", name, nodeName(a.To))
	}
}

func messageName(m txn.Message) string {
	switch m.(type) {
	case *txn.Prepare:
		return "PREPARE"
	case *txn.Finish:
		return "FINISH"
	}
	return "FENCE"
}

// answerText returns the label of an answer; "": it is not important.
func (t *narrator) answerText(e *world.Exchange) string {
	_, prepares := e.Request.(*txn.Prepare)
	_, fences := e.Request.(*txn.Fence)
	switch {
	case prepares && e.Answer.Verdict == txn.Yes:
		return "yes"
	case prepares:
		return "no"
	case !fences:
		return ""
	case !e.Answer.Pending.IsZero():
		return knowsPrepared
	case slices.Contains(e.Answer.Shared, t.transfer):
		return knowsDone
	}
	return knowsNothing
}

// tellCoordinator adds that the new leader of partition 0 begins its recovery.
func (t *narrator) tellCoordinator(n *nodeView) {
	t.step("good", "coordinator.Coordinator.Run",
		"%s has won the election in partition 0, so it is the **new coordinator**. "+
			"It asks each partition what has happened there: **FENCE**.", nodeName(n.at))
}

// onParticipated handles a message that the leader of an account's partition has applied.
func (t *narrator) onParticipated(n *nodeView, e world.Participated) {
	a := t.accountIn(e.Partition)
	if a == nil || a.leader != n.at {
		return
	}
	const code = "statemachine.Group.Apply"
	name := nodeName(n.at)
	was := a.locked
	a.locked = e.Locked
	a.Value = e.Values[e.Partition-1]
	if t.now < 0 { // the first values
		t.addState(n)
		return
	}
	switch m := e.Message.(type) {
	case *txn.Prepare:
		if was || !a.locked {
			return
		}
		a.knows = knowsPrepared
		t.markAt(-.2, n.at, "locked", a.Key+" locked", false)
		t.stepAt(-.2, "", code, "%s has PREPARE in its log. It **locks** %s, changes nothing yet, and votes **yes**.",
			name, a.Key)
	case *txn.Finish:
		if !was || a.locked {
			return
		}
		if m.Epoch > m.ID.Epoch && t.first(fmt.Sprint("decision", m.ID)) {
			t.stepAt(-.3, "odd", "coordinator.decide", "The new coordinator has decided: **%s**.", decision(m))
		}
		a.knows = choose(m.Commit, knowsDone, knowsNothing)
		t.markAt(-.2, n.at, "value", a.Key+" = "+a.Value, false)
		t.stepAt(-.2, "", code, "%s %s its half, and unlocks: **%s = %s**.",
			name, choose(m.Commit, "carries out", "drops"), a.Key, a.Value)
	case *txn.Fence:
		if !t.first(fmt.Sprint("fence", m.Epoch, a.Key)) {
			return
		}
		t.markAt(-.2, n.at, "asked", a.knows, false)
		t.stepAt(-.2, "", code, "%s refuses the old coordinator from now on. Its answer for %s: **%s**.",
			name, a.Key, a.knows)
	}
	a.log = append(a.log, Cell{messageName(e.Message), "committed"})
	t.addState(n)
}

func decision(m *txn.Finish) string { return choose(m.Commit, "commit", "abort") }

func choose(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}

// endLinkFaults ends the picture of a cut link when its node stops. The cut between nodes 1 and 3
// would otherwise cover node 2 during the whole recovery.
func (t *narrator) endLinkFaults(n *nodeView) {
	for _, s := range t.story.Spans {
		if t.accounts != nil && s.What == "link" && s.Place == n.at && s.To == 0 {
			s.To = t.now
		}
	}
}
