package members

import (
	"context"
	"encoding/json"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// A node sends nothing while it loads its data at startup, which can take longer than the setting replace-after. So
// the leader of the meta group asks the members that are down for their progress, and does not replace a member whose
// progress keeps changing. Such a member still counts as down in every other respect.

// askStartersEvery is well below the lowest value of replace-after.
const askStartersEvery = 2 * controlEvery

// maxStepMs is how long the progress may stand still before replace-after begins to count. Some steps of a startup
// report no progress, and a single large value can take seconds.
const maxStepMs = 60_000

// Starter is a member that is down, and may be loading its data.
type Starter struct {
	stats.State             // empty if the member has not replied to the last call
	reported    stats.State // its last reply
	// These are times of peers.States.NowMs: the last change of reported, and the last reply that counts as progress.
	changedAt, advancedAt int64
}

// Starters returns the progress of the members that are down. The caller must not modify the result. It is nil unless
// this node leads the meta group and has already asked them.
func (m *Member) Starters() map[ring.NodeID]Starter {
	if all := m.starters.Load(); all != nil {
		return *all
	}
	return nil
}

// watchStarters keeps the result of Starters up to date until ctx ends.
func (m *Member) watchStarters(ctx context.Context) {
	isDown := func(member *meta.Member) bool {
		return member.State != meta.Removed && !m.Peers.Alive(member.ID, member.Boot)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.Clock.Next(askStartersEvery):
		}
		if leader, _ := m.Leaders.Get(0); leader != m.Network.Self() {
			m.starters.Store(nil)
			continue
		}
		replies := m.Network.CallEach(ctx, time.Second, peers.CallProgress, nil, isDown)
		next := map[ring.NodeID]Starter{}
		for _, member := range m.Meta.View().Members {
			if !isDown(&member) {
				continue
			}
			s := m.Starters()[member.ID]
			s.State = stats.State{}
			replied := json.Unmarshal(replies[member.ID], &s.State) == nil
			now := m.Peers.NowMs()
			if replied && s.State != s.reported {
				s.reported = s.State
				s.changedAt = now
			}
			if replied && now-s.changedAt < maxStepMs {
				s.advancedAt = now
			}
			next[member.ID] = s
		}
		m.starters.Store(&next)
	}
}
