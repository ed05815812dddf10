package lab

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates what happens to a write on each node: it is appended to the log, synced to
// disk, committed and applied.
//
// The narrator turns a simulated cluster run into a story, which is a sequence diagram with one
// lane per node, accompanied by captions. A story follows one key (Order.Key) and the Raft group
// that stores it (t.group). The narrator keeps a nodeView per node, and compares it with each new
// event to find out what changed. It also updates the node's card, the status box that shows the
// node's role, value and latest log entries.
//
// t.markAt puts a mark on a lane, and t.stepAt and t.detail add a caption. Their first argument is
// an offset in microseconds that orders simultaneous events. A caption also has a tone, such as
// "good", and names the VegaDB function responsible. While t.repeating() is true, a client is
// repeating an operation many times, and routine events are omitted.

// nodeView is the last known state of a node.
type nodeView struct {
	number          int
	role            string
	state           world.Replica
	value           string
	log             map[uint64]entry     // by index
	executed        map[world.Write]bool // the writes that the current process has applied
	effects         []effect             // applied entries that have not been narrated yet
	change          world.Applied        // most recent change to Order.Key
	applied         uint64               // last index that the current process has applied
	ackedIndex      uint64               // last index acknowledged to the leader
	readRound       uint64               // latest ReadIndex round started for a client's read
	electionPhase   string               // election phase: "pre", "vote", "again" (a later vote) or empty
	electionTerm    uint64               // the term of that election
	transferOutTerm uint64               // term of the node to which it transferred leadership
	inheritedIndex  uint64               // last log index when it became the leader
	transferInTerm  uint64               // term in which it became the leader through a transfer
	snapshot        uint64               // index of its newest snapshot, or 0 if the story has seen none
	replayed        int                  // number of log entries replayed at the last startup
	running         bool                 // whether it has a process, which may be frozen
	starting        bool
	rejoining       bool    // whether it has restarted under a leader that it has not heard from yet
	disturbedAt     float64 // when a fault on it last started or ended, or it last restarted
	preVoteStep     int     // index in Story.Steps of the sentence about its pre-vote
	shown           State   // the last state added to the story
	deferred        bool    // whether a newer state is waiting to be added
	starts          int
}

// entry describes a log entry. Its text is empty unless a client wrote it and the story shows its key.
type entry struct {
	text   string
	number int // short stand-in for the write's idempotency key, or 0 in a repeating step
}

func (e entry) suffix() string { return when(e.number != 0, fmt.Sprint(" #", e.number)) }

// label returns the entry's label, such as "milk #1", or the empty string if it has no text.
func (e entry) label() string { return when(e.text != "", e.text+e.suffix()) }

// effect is an entry for Order.Key that a node has applied.
type effect struct {
	world.Applied
	changed bool // whether the key's value has changed
	isRetry bool // whether the node had already applied the same write
}

// String returns the node's name in sentences: "node 2".
func (n *nodeView) String() string { return nodeName(n.number) }

// cellsOnCard is the number of log entries shown on a node's card.
const cellsOnCard = 2

// cardIntervalMs is the minimum interval between updates to a node's card while a client is
// repeating an operation many times.
const cardIntervalMs = 100

// missedEntries is the number of entries that a follower must receive in one message for the story
// to say that it is catching up.
const missedEntries = 10

// onAppended handles new entries in a node's log.
func (t *narrator) onAppended(n *nodeView, entries world.Appended) {
	leads := n.state.Leads
	changes := 0
	for _, e := range entries {
		if e.Group != t.group {
			continue
		}
		n.log[e.Index] = t.entries[e.Write]
		text := n.log[e.Index].label()
		if text == "" {
			continue
		}
		changes++
		if t.repeating() {
			continue
		}
		t.markAt(0, n.number, "entry", when(leads, text), false)
		if leads {
			log := choose(t.commitsInMemory(), "its log, without waiting for the disk", "its log, a file on its disk")
			t.detail(0, "", "raftgroup.Host.Propose", "%s appends “%s” to %s, and sends it to the other nodes.",
				n, escape(text), log)
		}
	}
	if !leads && changes >= missedEntries {
		t.detail(0, "good", "raftgroup.Host.Receive", "%s receives the %d writes that it missed.",
			n, changes)
	}
}

// onApplied records the effect of an applied entry, which then appears in the node's next state.
func (t *narrator) onApplied(n *nodeView, e world.Applied) {
	if e.Group != t.group {
		return
	}
	if n.starting && e.Key != "" {
		n.replayed++
	}
	if e.Key != "" && e.Key == t.order.Key {
		if !n.starting {
			isRetry := e.Write.Sequence != 0 && n.executed[e.Write]
			n.effects = append(n.effects, effect{e, e.Value != n.change.Value, isRetry})
		}
		n.executed[e.Write] = true
		n.change = e
		if len(t.changes) == 0 || e.Index > t.changes[len(t.changes)-1].Index {
			t.changes = append(t.changes, e)
		}
	}
	n.log[e.Index] = t.entries[e.Write]
	n.applied = e.Index
	if !n.starting {
		t.onSingleNode(n)
	}
}

// onSingleNode updates the node's state in a single-node run. Such a node writes without Raft, so
// the run contains no replica events for it.
func (t *narrator) onSingleNode(n *nodeView) {
	if at := max(n.applied, n.snapshot); t.story.Nodes == 1 {
		t.onReplica(n, world.Replica{Group: t.group, Leads: true, Term: 1, Last: at, Commit: at, Applied: at})
	}
}

// valueAt returns the value of Order.Key on node n. This includes changes that the node did not
// apply itself because it received them in a snapshot.
func (t *narrator) valueAt(n *nodeView) string {
	// Find the newest change that the node's applied index covers, if it is newer than n.change.
	for _, c := range slices.Backward(t.changes) {
		if c.Index <= n.change.Index {
			break
		}
		if c.Index <= n.state.Applied {
			n.change = c
		}
	}
	return when(n.state.Applied > 0, truncate(n.change.Value, valueRunes))
}

// dropLostChanges discards the changes that a new leader does not have, for example after a power
// failure without fsync. Their log indexes are reused for other entries, starting with the two
// bookkeeping entries that every new leader appends: Raft's empty entry, and VegaDB's timeline
// entry.
func (t *narrator) dropLostChanges(leader *world.Replica) {
	if t.story.Nodes > 1 {
		// The leader's own two entries are at Last-1 and Last, so a recorded change at Last-1 or
		// later was lost.
		t.changes = slices.DeleteFunc(t.changes, func(c world.Applied) bool { return c.Index+1 >= leader.Last })
	}
}

// onReplica compares a replica's new state with its previous state, and narrates the differences.
func (t *narrator) onReplica(n *nodeView, now world.Replica) {
	if now.Group != t.group {
		return
	}
	t.narrateRole(n, &now)
	was := n.state
	n.state = now
	n.role = roleOf(&now)
	if now.Leads && !was.Leads {
		if t.story.Nodes > 1 {
			n.inheritedIndex = now.Last
		}
		t.dropLostChanges(&now)
	}
	n.value = t.valueAt(n)
	if now.HasLeader {
		n.electionPhase = ""
	}
	switch {
	case n.starting:
		t.narrateRecovery(n)
	case !t.repeating():
		// These events have the same simulator time, so use small offsets to show them in the order
		// synced, committed, applied.
		if n.countWrites(was.Synced, now.Synced) > 0 {
			t.markAt(-.4, n.number, "disk", "on disk", false)
		}
		// Narrate a commit only if it includes a client's write that this leader appended itself,
		// rather than inherited from an earlier leader.
		if now.Leads && was.Leads && t.story.Nodes > 1 &&
			n.countWrites(max(was.Commit, n.inheritedIndex), now.Commit) > 0 {
			t.narrateCommit(n)
		}
		for _, e := range n.effects {
			t.narrateApply(n, e)
		}
	}
	n.effects = nil
	if n.rejoining && now.HasLeader {
		n.rejoining = false
		if !now.Leads {
			t.detail(1, "good", "raftgroup.Host.Receive", "%s hears from the leader, and **rejoins** as a follower.", n)
		}
	}
	t.addState(n)
}

// countWrites returns the number of client entries with an index in the range (after, last].
func (n *nodeView) countWrites(after, last uint64) (count int) {
	for i := after + 1; i <= last; i++ {
		if n.log[i].text != "" {
			count++
		}
	}
	return count
}

func roleOf(st *world.Replica) string {
	switch {
	case st.Term == 0:
		return "spare"
	case st.Leads:
		return "leader"
	case st.HasLeader:
		return "follower"
	}
	return "seeking"
}

// addState adds the node's current state to the story, for display on its card. While a client is
// repeating an operation many times, updates are throttled to one per cardIntervalMs, unless the
// role or term changes.
func (t *narrator) addState(n *nodeView) {
	sameRole := n.role == n.shown.Role && n.state.Term == n.shown.Term
	n.deferred = t.visible && t.repeating() && sameRole && t.now < n.shown.At+cardIntervalMs
	if n.deferred {
		return
	}
	s := State{
		At: max(t.now, t.story.FromMs), Node: n.number, Role: n.role, Term: n.state.Term, Snapshot: n.snapshot,
		Value: cmp.Or(n.value, t.order.Nothing), Log: n.newestCells(),
	}
	if n.role == "leader" && t.now < 0 {
		t.story.Leader = n.number
	}
	if t.accounts != nil {
		t.showAccount(&s)
	}
	states := t.story.States
	if t.now < t.story.FromMs { // s replaces the node's initial state
		states = slices.DeleteFunc(states, func(other State) bool { return other.Node == n.number })
	}
	// Replace the node's previous state if it has the same time, since it would never be visible.
	if last := len(states) - 1; last >= 0 && states[last].Node == n.number && states[last].At == s.At {
		states = states[:last]
	}
	t.story.States = append(states, s)
	n.shown = s
}

// newestCells returns the most recent client entries in the node's log, oldest first.
func (n *nodeView) newestCells() (cells []Cell) {
	for i := n.state.Last; i > 0 && len(cells) < cellsOnCard; i-- {
		e, known := n.log[i]
		if !known {
			break
		}
		if e.text != "" {
			uncommitted := choose(i <= n.state.Synced, "disk", "written")
			cells = slices.Insert(cells, 0, Cell{
				Text:  e.label(),
				Short: strings.TrimSpace(e.suffix()),
				Is:    choose(i <= n.state.Commit, "committed", uncommitted),
			})
		}
	}
	return cells
}

// addDeferredStates adds the states that addState deferred, if they are now due.
func (t *narrator) addDeferredStates() {
	for _, n := range t.nodes {
		if n.deferred {
			t.addState(n)
		}
	}
}

// commitsInMemory reports whether nodes in this run acknowledge an entry before it is on disk.
func (t *narrator) commitsInMemory() bool {
	o := t.order
	return o.Fsync == "never" || o.Fsync == "everysec" || o.Bug == "early-ack" || o.Bug == "skipped-fsync"
}

// narrateCommit narrates the leader committing a client's entry.
func (t *narrator) narrateCommit(n *nodeView) {
	t.markAt(-.3, n.number, "commit", "committed", false)
	where := choose(t.commitsInMemory(), "in memory", "on disk")
	voters := len(t.members.Voters)
	t.detail(-.3, "good", "etcd raft", "%s of %s nodes have it %s. That is a majority, so the write "+
		"is **committed**.",
		numberWord(voters/2+1), numberWord(voters), where)
}

// numberWord spells out n if it is small.
func numberWord(n int) string {
	if n < 8 {
		return []string{"no", "one", "two", "three", "four", "five", "six", "seven"}[n]
	}
	return fmt.Sprint(n)
}

// narrateApply narrates the effect of applying a committed entry.
func (t *narrator) narrateApply(n *nodeView, e effect) {
	applied := n.log[e.Index]
	if applied.text == "" || !(e.changed || e.isRetry) {
		return
	}
	leads := n.state.Leads
	value := cmp.Or(truncate(e.Value, valueRunes), t.nothing())
	t.markValue(n, choose(e.isRetry, "same", "value"), t.order.Key, value, !leads)
	equation := escape(truncate(t.order.Key, valueRunes) + " = " + value)
	replies := slices.ContainsFunc(t.people, func(p *person) bool {
		at, replied := t.repliedAt[p.request]
		return replied && p.request.To == n.number && p.request.Write == e.Write && math.Abs(t.ms(at)-t.now) < togetherMs
	})
	switch {
	case !leads, e.isRetry && applied.number == 0:
	case e.isRetry:
		t.stepAt(-.2, "good", "statemachine.Sessions.begin",
			"%s finds #%d in its list of completed requests, so it changes nothing.%s",
			n, applied.number, when(replies, " It sends the same reply again."))
	case e.Index <= n.inheritedIndex:
		t.detail(-.2, "", applyCode,
			"%s applies a write that was in its log before it became the leader: **%s**.", n, equation)
	default:
		t.detail(-.2, "", applyCode, "%s applies it: **%s**.%s", n, equation, when(replies, " It sends the reply."))
	}
}

// markValue shows the value of a key on a node's lane.
func (t *narrator) markValue(n *nodeView, kind, key, value string, minor bool) {
	if t.visible {
		t.markAt(-.2, n.number, kind, truncate(key, valueRunes)+" = "+value, minor)
		t.story.Marks[len(t.story.Marks)-1].Short = "= " + value
	}
}
