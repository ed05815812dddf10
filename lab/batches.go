package lab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates two-phase commit for the laboratory, which turns a simulator run into a
// diagram with captions (a story). It applies to scenarios that transfer money between two
// accounts. Each account is a key in its own partition, and the leader of partition 0 is the
// coordinator. A transfer proceeds as follows:
//
//	coordinator            leader of an account
//	    │ ──── PREPARE ───►  locks the key
//	    │ ◄───── yes ──────
//	    │ ──── FINISH ────►  applies its half of the transfer, and unlocks the key
//
// A new coordinator first sends FENCE, which shuts out its predecessor and asks how far the
// transfer has progressed in each partition.
//
// The coordinator commits transactions in groups called batches (see package txn), which give this
// file its name. The stories describe each batch as a single transfer.
//
// onExchange draws these messages, and onParticipated describes their effects. These stories omit
// Raft, except for elections in partition 0.
//
// Captions are added with stepAt(offset, tone, code, format, args...), or with step if the offset
// is zero. The offset is in microseconds from the current time, and orders events that happen at
// the same simulator time. The tone selects the caption's color: "good" for success, "bad" for
// failure, "odd" (amber) for an unusual event, or "" for a neutral one. The code argument names the
// VegaDB function responsible for the event.
//
// Labels on a node's line in the diagram are added with markAt(offset, node, kind, text, minor).
// The kind selects the label's style, and a minor label is hidden by default.

// account is the state of an account, as seen by the leader of its partition.
type account struct {
	world.Account
	leader  int    // node number, or 0 if there is no leader
	locked  bool   // a transfer is prepared but not yet finished
	log     []Cell // the coordinator's messages that the leader has applied
	applied txn.ID // the latest transfer that has been committed in this partition
}

// The stages of a transfer in one partition. These strings also label the replies to FENCE. "never
// seen" means that the transfer is neither prepared nor applied in the partition, either because
// its PREPARE has not taken effect there or because it was aborted.
const (
	transferUnseen   = "never seen"
	transferPrepared = "prepared"
	transferApplied  = "applied"
)

// applyCode names the VegaDB function that applies a coordinator's message.
const applyCode = "statemachine.Group.Apply"

// accountIn returns the account in a partition, or nil if the partition has none.
func (t *narrator) accountIn(partition int) *account {
	if partition < 1 || partition > len(t.accounts) {
		return nil
	}
	return t.accounts[partition-1]
}

// onAccountReplica records that a node has started or stopped leading the partition of an account.
func (t *narrator) onAccountReplica(n *nodeView, r world.Replica) {
	a := t.accountIn(int(r.Group) - 1) // group 0 is the meta group
	switch {
	case a == nil:
		return
	case r.Leads && a.leader != n.number:
		a.leader = n.number
	case !r.Leads && a.leader == n.number:
		a.leader = 0
	default:
		return
	}
	t.addState(n)
}

// showAccount adds a node's roles to its card, the status box that the page shows for each node. A
// node can be the coordinator, the leader of an account's partition, or both.
func (t *narrator) showAccount(card *State) {
	var roles []string
	if card.Role == "leader" { // of partition 0
		roles = append(roles, "coordinator")
	}
	for _, a := range t.accounts {
		if a.leader == card.Node && card.Role != "down" {
			roles = append(roles, a.Key+when(a.locked, ", locked"))
			card.Value = a.Value
			card.Log = slices.Clone(a.log[max(0, len(a.log)-cellsOnCard):])
		}
	}
	card.About = strings.Join(roles, " · ")
}

// firstTime reports whether this is the first call with these values. The coordinator sends each
// message to both partitions and resends lost messages, but the story should describe each step
// only once.
func (t *narrator) firstTime(values ...any) bool {
	key := fmt.Sprintln(values...)
	seen := t.narrated[key]
	t.narrated[key] = true
	return !seen
}

// onExchange draws a message sent by node n, which is either a coordinator's request or a
// partition's reply.
func (t *narrator) onExchange(n *nodeView, e *world.Exchange) {
	if t.accountIn(e.Partition) == nil || t.now < 0 {
		return
	}
	arrow := t.arrow(n.number, e.Message, "raft")
	if e.Answer != nil {
		label := t.replyLabel(e)
		// The last argument marks an arrow as minor, which hides it by default.
		t.send(arrow, label, label == "")
		return
	}
	t.narrateRequest(n, e.Request)
	name := messageName(e.Request)
	lostAgain := arrow.Lost && !t.firstTime("lost", name, arrow.From, arrow.To)
	t.send(arrow, name, lostAgain)
	if arrow.Lost && !lostAgain {
		t.stepAt(1, "bad", "", "The %s for %s is lost.", name, nodeName(arrow.To))
	}
}

// narrateRequest narrates a transfer's first PREPARE, or the decision to commit it.
func (t *narrator) narrateRequest(coordinator *nodeView, request txn.Message) {
	const code = "coordinator.Coordinator.Commit"
	switch m := request.(type) {
	case *txn.Prepare:
		t.noteTransfer(m.ID)
		if t.firstTime("prepare", m.ID) {
			t.step("", code, "%s is the **coordinator**. It runs the transfer on copies of the accounts, "+
				"and sends each partition its half in a **PREPARE** message.", coordinator)
		}
	case *txn.Finish:
		if m.Commit && !isRecovery(m) && t.firstTime("commit", m.ID) {
			// The negative offset places the decision before the FINISH that announces it.
			t.markAt(-.3, coordinator.number, "voted", "committed", false)
			t.stepAt(-.3, "good", code,
				"Both partitions have voted yes, so the transfer is **committed**. Node %d sends **FINISH** to both.",
				coordinator.number)
		}
	}
}

// noteTransfer records the ID from a PREPARE, unless the message is a late one for an older transfer.
func (t *narrator) noteTransfer(id txn.ID) {
	if id.Compare(t.transfer) > 0 {
		t.transfer = id
	}
}

// isRecovery reports whether a FINISH comes from a successor of the coordinator that started the transfer.
func isRecovery(m *txn.Finish) bool { return m.Epoch > m.ID.Epoch }

func messageName(m txn.Message) string {
	switch m.(type) {
	case *txn.Prepare:
		return "PREPARE"
	case *txn.Finish:
		return "FINISH"
	}
	return "FENCE"
}

// replyLabel returns the arrow label for a partition's reply. The reply to FINISH is not important
// to the story, so its label is empty.
func (t *narrator) replyLabel(e *world.Exchange) string {
	switch e.Request.(type) {
	case *txn.Prepare:
		return choose(e.Answer.Verdict == txn.Yes, "yes", "no")
	case *txn.Fence:
		// The reply to FENCE names the transaction that is still prepared (Pending), and lists
		// those that the partition has applied (Shared).
		if !e.Answer.Pending.IsZero() {
			return transferPrepared
		}
		return choose(slices.Contains(e.Answer.Shared, t.transfer), transferApplied, transferUnseen)
	}
	return ""
}

// narrateNewCoordinator narrates the start of recovery by n, the new leader of partition 0.
func (t *narrator) narrateNewCoordinator(n *nodeView) {
	t.step("good", "coordinator.Coordinator.Run",
		"%s has won the election in partition 0, so it is the **new coordinator**.%s", n,
		when(!t.transfer.IsZero(), " It sends **FENCE** to each partition to find out how far the transfer got."))
}

// onParticipated updates an account after its leader, n, has applied a message from the
// coordinator.
func (t *narrator) onParticipated(n *nodeView, e world.Participated) {
	a := t.accountIn(e.Partition)
	if a == nil || a.leader != n.number {
		return
	}
	wasLocked := a.locked
	a.locked = e.Locked
	a.Value = e.Values[e.Partition-1]
	// The transaction that writes the initial balances runs before the story begins, and is not
	// narrated.
	if t.now >= 0 {
		if !t.narrateEffect(n, a, e.Message, wasLocked) {
			return
		}
		a.log = append(a.log, Cell{Text: messageName(e.Message), Is: "committed"})
	}
	t.addState(n)
}

// narrateEffect narrates the effect of a message on an account. It returns false if the message had
// no effect, as is the case for a duplicate or a rejected PREPARE.
func (t *narrator) narrateEffect(n *nodeView, a *account, message txn.Message, wasLocked bool) bool {
	switch m := message.(type) {
	case *txn.Prepare:
		t.noteTransfer(m.ID)
		if wasLocked || !a.locked {
			return false
		}
		t.markAt(-.2, n.number, "locked", a.Key+" locked", false)
		t.stepAt(-.2, "", applyCode,
			"%s has PREPARE in its log. It **locks** %s and votes **yes**, but does not change "+
				"the balance yet.", n, escape(a.Key))
	case *txn.Finish:
		if !wasLocked || a.locked {
			return false
		}
		if isRecovery(m) && t.firstTime("decision", m.ID) {
			t.stepAt(-.3, "odd", "coordinator.decide", "The new coordinator decides to **%s**.",
				choose(m.Commit, "commit", "abort"))
		}
		if m.Commit {
			a.applied = m.ID
		}
		t.markValue(n, "value", a.Key, a.Value, false)
		t.stepAt(-.2, "", applyCode, "%s %s its half and releases the lock: **%s = %s**.",
			n, choose(m.Commit, "applies", "drops"), escape(a.Key), a.Value)
	case *txn.Fence:
		// Only the FENCE of a successor concerns the transfer.
		if t.transfer.IsZero() || m.Epoch <= t.transfer.Epoch || !t.firstTime("fence", m.Epoch, a.Key) {
			return false
		}
		progress := choose(a.locked, transferPrepared, choose(a.applied == t.transfer, transferApplied, transferUnseen))
		t.markAt(-.2, n.number, "asked", progress, false)
		t.stepAt(-.2, "", applyCode, "%s will now reject the old coordinator. It reports the transfer's "+
			"status for %s: **%s**.",
			n, escape(a.Key), progress)
	}
	return true
}

// endLinkFaults stops drawing the broken links of a node that has gone down. Otherwise, the broken
// link between nodes 1 and 3 would be drawn across node 2 for the entire recovery.
func (t *narrator) endLinkFaults(n *nodeView) {
	for _, f := range t.faults {
		if f.Name == "link" && f.node == n.number && t.order.Scenario.Faults[f.Index].ForMs == 0 {
			t.endSpan(f.span)
		}
	}
}
