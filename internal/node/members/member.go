package members

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// Config has the dependencies of a Member.
type Config struct {
	peers.Local

	Seeds []string // the peer addresses of --join
	// SyncLog makes everything durable that was appended to the node's log.
	SyncLog func(context.Context) error
}

// Member makes this node a member of its cluster and keeps its addresses there up to date. It also answers
// other nodes that want to join or have new addresses.
type Member struct {
	Config
	startedMs int64 // on the clock of Peers

	contactAt atomic.Int64                            // see LastContact; 0: no contact since the start
	removed   atomic.Bool                             // a peer has reported that this node is no longer a member
	starters  atomic.Pointer[map[ring.NodeID]Starter] // see Starters
	refusals  refusals
	claim     atomic.Pointer[claim]

	lastRediscovery time.Time // last time the --join addresses were asked; used by Run
	conflicts       int       // refusals because the address was in use; used by Join
}

// New registers the handlers of the member's calls, so call it before Network.Listen.
func New(c Config) *Member {
	m := &Member{Config: c, startedMs: c.Peers.NowMs()}
	c.Network.HandleCall(peers.CallInfo, m.handleInfo)
	c.Network.HandleCall(peers.CallJoin, peers.HandleJSON(m.handleJoin))
	c.Network.HandleCall(peers.CallAnnounce, peers.HandleJSON(m.handleAnnounce))
	return m
}

// Run keeps the node's entry in the meta state up to date. Once a second, it broadcasts the node's gossip and
// calls eachSecond. Call it when the node has the meta state. It returns when ctx ends.
func (m *Member) Run(ctx context.Context, eachSecond func()) {
	removed := 0 // rounds to wait after a peer has refused this node as a member
	recorded := false
	for round := 0; ; round++ {
		select {
		case <-ctx.Done():
			return
		case <-m.Clock.Next(joinPause):
		}
		m.LastContact()
		m.rediscoverPeers(ctx)
		m.expireClaim()
		if !recorded && round%25 == 0 {
			recorded = m.recordPeersJoined(ctx)
		}
		if round%5 == 0 {
			m.Loop.Do(m.Gossip.Broadcast)
			m.Loop.Do(m.Gossip.CheckLinks)
			eachSecond()
			if !m.Meta.Current() {
				m.Meta.StartSync()
			}
		}
		if removed > 0 {
			removed--
			continue
		}
		d := m.Network.Describe()
		known := m.Meta.View().Member(d.ID)
		upToDate := known != nil && known.Describe == d
		if !upToDate && m.announce(ctx, d, round) {
			removed = removedRetryRounds
		}
	}
}
