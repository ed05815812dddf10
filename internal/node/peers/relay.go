package peers

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/relay"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Large clusters. In a small cluster, each node sends its frame of leaders to each other node once a second. In a
// large one, it sends the frame to the leader of the meta group, which relays changes to all nodes, and reports which
// members are silent. Only the nodes that are in contact anyway get a change directly. A node without answers from
// the relay behaves as in a small cluster. So leaders and failures become known without the meta group too. See
// docs/decisions/0071.

const (
	// defaultLargeFrom is the number of members from which a cluster is large.
	defaultLargeFrom = 13
	// relayTimeoutMs is how long a node relies on the relay after its last update. It covers the second
	// between two reports, and an election of the meta group.
	relayTimeoutMs = 2500
	// relayNewsMs is the minimum time between two updates to all nodes.
	relayNewsMs = 50
)

// relayer is this node's part in the relay: as a sender of reports, and as the relay while it leads the
// meta group.
type relayer struct {
	*Gossip
	large atomic.Bool // only the loop writes it

	// Used by the loop.
	view     *meta.State // large was computed from it
	reportTo ring.NodeID // the leader of the meta group at the last report
	relied   bool        // the result of works at that time
	newsAt   int64       // States.NowMs of the last look for news

	mu    sync.Mutex
	table *relay.Table // guarded by mu; see lockTable

	receiving sync.Mutex   // held while an update is applied
	cursor    relay.Cursor // guarded by receiving
	updatedAt atomic.Int64 // States.NowMs of the last update
}

// works reports whether this node can rely on the relay.
func (r *relayer) works() bool {
	return r.large.Load() && (r.leads() || r.states.NowMs()-r.updatedAt.Load() < relayTimeoutMs)
}

// sendsDirectly reports whether a member gets this node's frame of leaders from this node itself.
func (r *relayer) sendsDirectly(to ring.NodeID, changed bool) bool {
	switch {
	case !r.works():
		return true
	case r.states.inContact(to):
		return changed
	}
	return r.leads() // a member that was down for long may not know the relay, or its address
}

// leads reports whether this node is the relay.
func (r *relayer) leads() bool { return r.Leaders.IsSelf(0) }

// lockTable locks mu and returns the table for the current term of the meta group. The entries of an earlier term may
// be those of processes that have ended, so each term starts with an empty table.
func (r *relayer) lockTable() *relay.Table {
	_, term := r.Leaders.Get(0)
	r.mu.Lock()
	if r.table == nil || r.table.Source() < term {
		r.table = relay.NewTable(term)
	}
	return r.table
}

// maintain reacts to a new size of the cluster and to a new relay, and sends the news of this node's table.
// The loop calls it in each iteration.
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
	if now-r.newsAt < relayNewsMs {
		return
	}
	r.newsAt = now
	leader, _ := r.Leaders.Get(0)
	if leader != r.reportTo || r.relied != r.works() {
		r.Broadcast()
	}
	if leader == r.Leaders.self {
		r.sendNews()
	}
}

// report sends this node's frame of leaders, without its kind, to the relay. On the loop.
func (r *relayer) report(state []byte) {
	r.reportTo, _ = r.Leaders.Get(0)
	r.relied = r.works()
	switch {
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

// ReloadLeaders makes the next report ask the relay for all entries. A replica forgets its leader when the
// group has removed it, and that leader's entry may never change again.
func (g *Gossip) ReloadLeaders() {
	g.relay.receiving.Lock()
	defer g.relay.receiving.Unlock()
	g.relay.cursor = relay.Cursor{}
}

// silentMembers returns the members without a recent sign of life. On the loop.
func (r *relayer) silentMembers() (silent []ring.NodeID) {
	for _, m := range r.view.Members {
		if m.ID != r.Leaders.self && r.states.Silent(m.ID) {
			silent = append(silent, m.ID)
		}
	}
	return silent
}

// sendNews sends the changes of the table to all members that can be reached. On the loop.
func (r *relayer) sendNews() {
	table := r.lockTable()
	defer r.mu.Unlock() // updates leave in the order of their versions
	if news, ok := table.News(); ok {
		r.sendToContacts(r.view.Members, news.Append([]byte{FrameUpdate}))
	}
}

// receiveReport processes a report, and answers it if this node is the relay.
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

// receiveUpdate processes an update of the relay.
func (r *relayer) receiveUpdate(from ring.NodeID, b []byte) {
	update, err := relay.DecodeUpdate(b)
	view := r.Network.meta.View()
	if leader, _ := r.Leaders.Get(0); err != nil || view == nil || from != leader {
		return
	}
	r.receiving.Lock()
	defer r.receiving.Unlock()
	var complete bool
	r.cursor, complete = r.cursor.After(&update)
	if !complete {
		return // the answer to the next report has everything
	}
	for _, e := range update.Entries {
		if e.Node != r.Leaders.self && r.states.relayed(e.Node, e.Boot) {
			r.receive(e.Node, e.State)
		}
	}
	r.states.recordRelayed(view, update.Silent)
	r.updatedAt.Store(r.states.NowMs())
}
