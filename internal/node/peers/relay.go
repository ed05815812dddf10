package peers

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/relay"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file reduces gossip traffic in large clusters.
//
// In a small cluster, every node sends its status, the leaders frame (see gossip.go), to every
// other node once a second. In a large cluster, a node sends it in a report to the leader of the
// meta group (group 0). That leader acts as the relay: it keeps a table of every node's status, and
// sends updates that list the changed entries and the silent members. A node sends a change
// directly only to the peers that it is already in contact with.
//
// If the relay stops responding, a node falls back to the small-cluster behavior, so leader changes
// and failures still propagate while the meta group is unavailable. See docs/design/membership.md.

const (
	// defaultLargeFrom is the member count at which a cluster is considered large.
	defaultLargeFrom = 13
	// relayTimeoutMs is how long a node keeps relying on the relay after receiving its last update.
	// It allows for the one-second interval between reports plus a meta group election.
	relayTimeoutMs = 2500
	// relayPublishMs is the minimum interval between updates that the relay broadcasts to all
	// nodes.
	relayPublishMs = 50
)

// relayer implements both sides of the relay protocol. It always sends this node's reports, and it
// also acts as the relay while this node leads the meta group.
type relayer struct {
	*Gossip
	large atomic.Bool // written only by the Raft loop

	// The following fields are accessed only by the Raft loop.
	view         *meta.State // the view from which large was computed
	reportTo     ring.NodeID // the meta group's leader at the time of the last report
	wasAvailable bool        // whether the relay was available at the last report
	publishedAt  int64       // States.NowMs of the last check for changes to broadcast

	mu    sync.Mutex
	table *relay.Table // guarded by mu; see lockTable

	receiving sync.Mutex   // held while an update is being applied
	cursor    relay.Cursor // guarded by receiving
	updatedAt atomic.Int64 // States.NowMs when the last update was applied
}

// available reports whether the cluster is large and this node can currently rely on the relay.
func (r *relayer) available() bool {
	return r.large.Load() && (r.leads() || r.states.NowMs()-r.updatedAt.Load() < relayTimeoutMs)
}

// sendsDirectly reports whether this node should send its leaders frame directly to a member
// instead of leaving delivery to the relay. changed indicates that the frame differs from the
// previous broadcast.
func (r *relayer) sendsDirectly(to ring.NodeID, changed bool) bool {
	switch {
	case !r.available():
		return true
	case r.states.inContact(to):
		return changed
	}
	// The relay itself contacts the remaining members, because a member that was down for a long
	// time may not know which node is the relay or what its address is.
	return r.leads()
}

// leads reports whether this node is the relay.
func (r *relayer) leads() bool { return r.Leaders.IsSelf(0) }

// lockTable locks mu and returns the table for the meta group's current term. The caller must
// unlock mu. Each term starts with an empty table, because entries from an earlier term may
// describe processes that have since exited.
func (r *relayer) lockTable() *relay.Table {
	_, term := r.Leaders.Get(0)
	r.mu.Lock()
	// Source returns the term that was passed to NewTable.
	if r.table == nil || r.table.Source() < term {
		r.table = relay.NewTable(term)
	}
	return r.table
}

// maintain adapts to changes in the cluster size and to a change of relay. If this node is the
// relay, it also broadcasts recent changes to its table. The Raft loop calls it on every iteration.
func (r *relayer) maintain() {
	if view := r.Network.meta.View(); view != r.view && view != nil {
		r.view = view
		r.large.Store(len(view.Members) >= cmp.Or(r.LargeFrom, defaultLargeFrom))
		r.Loop.Host().SetFewerHeartbeats(r.large.Load())
	}
	if !r.large.Load() {
		return
	}
	now := r.states.NowMs()
	if now-r.publishedAt < relayPublishMs {
		return
	}
	r.publishedAt = now
	leader, _ := r.Leaders.Get(0)
	// Do not wait for the next periodic broadcast. A new relay starts with an empty table, and if
	// the relay has failed, the peers must hear from this node directly.
	if leader != r.reportTo || r.wasAvailable != r.available() {
		r.Broadcast()
	}
	if leader == r.Leaders.self {
		r.publishChanges()
	}
}

// report sends state, which is this node's leaders frame without the kind byte, to the relay. It
// must run on the Raft loop.
func (r *relayer) report(state []byte) {
	r.reportTo, _ = r.Leaders.Get(0)
	r.wasAvailable = r.available()
	switch {
	// There is no relay to report to.
	case !r.large.Load() || r.reportTo.IsZero():
	case r.reportTo == r.Leaders.self:
		table := r.lockTable()
		defer r.mu.Unlock()
		table.Set(relay.Entry{Node: r.Leaders.self, Boot: r.Network.self.Boot, State: state})
		table.SetMembers(func(id ring.NodeID) bool { return r.view.Member(id) != nil }, r.silentMembers())
	default:
		r.receiving.Lock()
		report := relay.Report{Cursor: r.cursor, State: state}
		r.receiving.Unlock()
		r.Network.SendUrgent(r.reportTo, report.Append([]byte{FrameReport}))
	}
}

// ReloadLeaders makes the next report request all entries from the relay. This is needed when a
// replica is removed from its group: the node then loses track of the group's leader, and the relay
// would not resend that leader's entry unless it changed.
func (g *Gossip) ReloadLeaders() {
	g.relay.receiving.Lock()
	defer g.relay.receiving.Unlock()
	g.relay.cursor = relay.Cursor{}
}

// silentMembers returns the members that have not been heard from recently. It must run on the Raft
// loop.
func (r *relayer) silentMembers() (silent []ring.NodeID) {
	for _, m := range r.view.Members {
		if m.ID != r.Leaders.self && r.states.Silent(m.ID) {
			silent = append(silent, m.ID)
		}
	}
	return silent
}

// publishChanges broadcasts the table's unpublished changes to all members that this node is in
// contact with. It must run on the Raft loop.
func (r *relayer) publishChanges() {
	table := r.lockTable()
	defer r.mu.Unlock() // held while sending, so that updates are sent in version order
	if update, ok := table.Publish(); ok {
		r.sendToContacts(r.view.Members, update.Append([]byte{FrameUpdate}))
	}
}

// receiveReport applies a peer's report. If this node is the relay, it replies with the changes
// that the peer has not seen yet.
func (r *relayer) receiveReport(from ring.NodeID, b []byte) {
	report, err := relay.DecodeReport(b)
	contact := r.states.contactWith(from)
	if err != nil || contact == nil || !r.receive(from, report.State) || !r.leads() {
		return
	}
	table := r.lockTable()
	defer r.mu.Unlock()
	table.Set(relay.Entry{Node: from, Boot: contact.boot, State: report.State})
	table.Heard(from)
	update := table.Since(report.Cursor)
	r.Network.SendUrgent(from, update.Append([]byte{FrameUpdate}))
}

// receiveUpdate applies an update from the relay.
func (r *relayer) receiveUpdate(from ring.NodeID, b []byte) {
	update, err := relay.DecodeUpdate(b)
	view := r.Network.meta.View()
	if leader, _ := r.Leaders.Get(0); err != nil || view == nil || from != leader {
		return
	}
	r.receiving.Lock()
	defer r.receiving.Unlock()
	var complete bool
	// The cursor records how much of the relay's table this node has seen. complete is false if
	// there is a gap between the cursor and this update.
	r.cursor, complete = r.cursor.After(&update)
	if !complete {
		return // the reply to the next report will include the missed changes
	}
	for _, e := range update.Entries {
		if e.Node != r.Leaders.self && r.states.relayed(e.Node, e.Boot) {
			r.receive(e.Node, e.State)
		}
	}
	r.states.recordRelayed(view, update.Silent)
	r.updatedAt.Store(r.states.NowMs())
}
