package members

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// Config holds the dependencies of a Member. The embedded peers.Local provides the node's shared
// components. These include Meta, its replica of the cluster's configuration; Loop, the goroutine
// that drives all of its Raft groups; and Gossip, which sends the node's status to its peers.
type Config struct {
	peers.Local

	Seeds []string // peer addresses from --join
	// MayJoin, if not nil, is called when a seed has sent the cluster's users. If it returns an
	// error, the node does not join.
	MayJoin func() error
	// SyncLog waits until everything that has been appended to the node's log is durable.
	SyncLog func(context.Context) error
}

// Member represents this node in its cluster. It joins the cluster and keeps the node's addresses
// up to date in the meta state, the replicated configuration of the cluster. It also handles
// requests from other nodes that want to join or have changed their addresses.
type Member struct {
	Config
	startedMs int64 // from Peers.NowMs

	contactAt atomic.Int64 // see LastContact; zero before the first contact
	// removed is set when a peer reports that this node is no longer a member.
	removed    atomic.Bool
	starters   atomic.Pointer[map[ring.NodeID]Starter] // see Starters
	rejections rejections
	claim      atomic.Pointer[claim]

	lastRediscovery time.Time         // when the seeds were last queried; used only by Run
	announceErrors  timeutil.Throttle // for logging rejected announcements; used only by Run
	conflicts       int               // join attempts rejected as conflicts; used only by Join
}

// New returns a Member and registers its call handlers. It must be called before Network.Listen.
func New(c Config) *Member {
	m := &Member{Config: c, startedMs: c.Peers.NowMs()}
	c.Network.HandleCall(peers.CallInfo, m.handleInfo)
	c.Network.HandleCall(peers.CallJoin, peers.HandleJSON(m.handleJoin))
	c.Network.HandleCall(peers.CallAnnounce, peers.HandleJSON(m.handleAnnounce))
	return m
}

// Run keeps this node's entry in the meta state up to date until ctx is canceled. Once per second,
// it also broadcasts the node's gossip and calls eachSecond. The node must already have the meta
// state.
func (m *Member) Run(ctx context.Context, eachSecond func()) {
	skip := 0 // iterations to skip before announcing this node again
	recorded := false
	// An iteration runs every 200 ms, so 5 iterations take a second and 25 take five seconds.
	for round := 0; ; round++ {
		select {
		case <-ctx.Done():
			return
		case <-m.Schedule.Next(joinPause):
		}
		// Keep contactAt current, although the result is not needed here. If contact with the
		// cluster is lost, look for peers at the --join addresses. Also resume accepting writes
		// once another cluster has stopped looking for one of its members at this node's address (a
		// claim; see claim.go).
		m.LastContact()
		m.rediscoverPeers(ctx)
		m.expireClaim()
		// Record on disk that the cluster has other members, so that a log that later loses its
		// tail is not mistaken for the log of a node that was always alone.
		if !recorded && round%25 == 0 {
			recorded = m.recordPeersJoined(ctx)
		}
		if round%5 == 0 {
			m.Loop.Do(m.Gossip.Broadcast)
			m.Loop.Do(m.Gossip.CheckLinks)
			eachSecond()
			// Keep trying until the meta state has caught up with the leader once since startup.
			if !m.Meta.Current() {
				m.Meta.StartSync()
			}
		}
		if skip > 0 {
			skip--
			continue
		}
		// If the cluster's record of this node is out of date, for example after a restart or an
		// address change, announce the current description.
		d := m.Network.Describe()
		stored := m.Meta.View().Member(d.ID)
		upToDate := stored != nil && stored.NodeInfo == d
		// announce returns true if a prompt retry is pointless, for example because this node was
		// removed.
		if !upToDate && m.announce(ctx, d, round) {
			skip = removedRetryRounds
		}
	}
}
