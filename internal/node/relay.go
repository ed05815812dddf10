package node

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/relay"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Large clusters. In a small cluster, each node sends its frame of leaders to each other node once a second.
// In a large one, it sends the frame to the leader of the meta group, which relays changes to all nodes, and
// tells them which members it does not hear. Only the nodes that are in contact anyway get a change
// directly. A node without answers from the relay behaves as in a small cluster. So leaders and failures
// become known without the meta group too. See docs/decisions/0071.

const (
	// largeFrom is the number of members from which a cluster is large.
	largeFrom = 13
	// relayTimeoutMs is how long a node relies on the relay after its last update. It covers the second
	// between two reports, and an election of the meta group.
	relayTimeoutMs = 2500
	// relayNewsMs is the minimum time between two updates to all nodes.
	relayNewsMs = 50
)

// relayer is this node's part in the relay: as a sender of reports, and as the relay while it leads the
// meta group.
type relayer struct {
	c     *cluster
	large atomic.Bool // only the worker writes it

	// Used by the worker.
	view     *meta.State // large was computed from it
	reportTo ring.NodeID // the leader of the meta group at the last report
	relied   bool        // the result of works at that time
	newsAt   int64       // NowMs of the last look for news

	mu    sync.Mutex
	table *relay.Table // guarded by mu; see lockTable

	receiving sync.Mutex   // held while an update is applied
	cursor    relay.Cursor // guarded by receiving
	updatedAt atomic.Int64 // NowMs of the last update
}

// works reports whether this node can rely on the relay.
func (r *relayer) works() bool {
	return r.large.Load() && (r.leads() || r.c.peers.NowMs()-r.updatedAt.Load() < relayTimeoutMs)
}

// sendsDirectly reports whether a member gets this node's frame of leaders from this node itself.
func (r *relayer) sendsDirectly(to ring.NodeID, changed bool) bool {
	switch {
	case !r.works():
		return true
	case r.c.peers.inContact(to):
		return changed
	}
	return r.leads() // a member that was down for long may not know the relay, or its address
}

// leads reports whether this node is the relay.
func (r *relayer) leads() bool {
	leader, _ := r.c.leaders.get(0)
	return leader == r.c.self
}

// lockTable locks mu and returns the table for the present term of the meta group. The entries of an
// earlier term may be those of processes that have ended, so each term begins with an empty table.
func (r *relayer) lockTable() *relay.Table {
	_, term := r.c.leaders.get(0)
	r.mu.Lock()
	if r.table == nil || r.table.Source() < term {
		r.table = relay.NewTable(term)
	}
	return r.table
}

// maintain reacts to a new size of the cluster and to a new relay, and sends the news of this node's table.
// The worker calls it in each turn.
func (r *relayer) maintain() {
	c := r.c
	if view := c.meta.view.Load(); view != r.view && view != nil {
		r.view = view
		r.large.Store(len(view.Members) >= cmp.Or(c.o.LargeFrom, largeFrom))
		c.loop.Host().SetFewerHeartbeats(r.large.Load())
	}
	if !r.large.Load() {
		return
	}
	now := c.peers.NowMs()
	if now-r.newsAt < relayNewsMs {
		return
	}
	r.newsAt = now
	leader, _ := c.leaders.get(0)
	if leader != r.reportTo || r.relied != r.works() {
		c.broadcastLeaders()
	}
	if leader == c.self {
		r.sendNews()
	}
}

// report sends this node's frame of leaders, without its kind, to the relay. On the worker.
func (r *relayer) report(state []byte) {
	c := r.c
	r.reportTo, _ = c.leaders.get(0)
	r.relied = r.works()
	switch {
	case !r.large.Load() || r.reportTo.IsZero():
	case r.reportTo == c.self:
		table := r.lockTable()
		defer r.mu.Unlock()
		table.Set(relay.Entry{Node: c.self, Boot: c.boot, State: state})
		table.SetMembers(func(id ring.NodeID) bool { return r.view.Member(id) != nil }, r.silentMembers())
	default:
		r.receiving.Lock()
		report := relay.Report{Cursor: r.cursor, State: state}
		r.receiving.Unlock()
		c.transport.SendUrgent(r.reportTo, report.Append([]byte{kindReport}))
	}
}

// requestAll makes the next report ask for all entries. A replica forgets its leader when the group has
// removed it, and that leader's entry may never change again.
func (r *relayer) requestAll() {
	r.receiving.Lock()
	defer r.receiving.Unlock()
	r.cursor = relay.Cursor{}
}

// silentMembers returns the members without a recent sign of life. On the worker.
func (r *relayer) silentMembers() (silent []ring.NodeID) {
	for i := range r.view.Members {
		if id := r.view.Members[i].ID; id != r.c.self && r.c.peers.Silent(id) {
			silent = append(silent, id)
		}
	}
	return silent
}

// sendNews sends the changes of the table to all members that can be reached. On the worker.
func (r *relayer) sendNews() {
	c := r.c
	table := r.lockTable()
	defer r.mu.Unlock() // updates leave in the order of their versions
	news, ok := table.News()
	if !ok {
		return
	}
	frame := news.Append([]byte{kindUpdate})
	for i := range r.view.Members {
		if id := r.view.Members[i].ID; c.peers.inContact(id) {
			c.transport.SendUrgent(id, frame)
		}
	}
}

// receiveReport processes a report, and answers it if this node is the relay.
func (r *relayer) receiveReport(from ring.NodeID, b []byte) {
	c := r.c
	report, err := relay.DecodeReport(b)
	contact := c.peers.contactWith(from)
	if err != nil || contact == nil || !c.receiveLeaders(from, report.State) || !r.leads() {
		return
	}
	table := r.lockTable()
	defer r.mu.Unlock()
	table.Set(relay.Entry{Node: from, Boot: contact.boot, State: report.State})
	table.Heard(from)
	update := table.Since(report.Cursor)
	c.transport.SendUrgent(from, update.Append([]byte{kindUpdate}))
}

// receiveUpdate processes an update of the relay.
func (r *relayer) receiveUpdate(from ring.NodeID, b []byte) {
	c := r.c
	update, err := relay.DecodeUpdate(b)
	view := c.meta.view.Load()
	if leader, _ := c.leaders.get(0); err != nil || view == nil || from != leader {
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
		if e.Node != c.self && c.peers.relayed(e.Node, e.Boot) {
			c.receiveLeaders(e.Node, e.State)
		}
	}
	c.peers.recordRelayed(view, update.Silent)
	r.updatedAt.Store(c.peers.NowMs())
}
