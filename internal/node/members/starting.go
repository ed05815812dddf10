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

// This file keeps a slowly starting node from being replaced. A node is silent while it loads its
// data, which can take longer than the "replace-after" setting, the time after which a silent
// node's replicas are rebuilt elsewhere. The meta group's leader therefore polls the members that
// are down for their startup progress, and does not replace a member whose progress keeps changing.
// In every other respect, such a member still counts as down.

// starterPollInterval is the polling interval. It is well below the minimum value of replace-after.
const starterPollInterval = 2 * controlInterval

// maxStepMs is how long a member's progress may remain unchanged before the replace-after period
// begins. It is generous because some startup steps do not report progress, and loading a single
// large value can take seconds.
const maxStepMs = 60_000

// Starter describes a member that is down and may be loading its data.
type Starter struct {
	stats.State             // empty if the member did not reply to the last poll
	reported    stats.State // the most recent reply
	// changedAt is when reported last changed, and advancedAt is when the last reply arrived that
	// counts as progress. Both come from peers.States.NowMs.
	changedAt, advancedAt int64
}

// Starters returns the startup progress of the members that are down. It returns nil unless this
// node leads the meta group and has already polled them. The caller must not modify the result.
func (m *Member) Starters() map[ring.NodeID]Starter {
	if all := m.starters.Load(); all != nil {
		return *all
	}
	return nil
}

// watchStarters keeps the result of Starters up to date until ctx is canceled.
func (m *Member) watchStarters(ctx context.Context) {
	isDown := func(member *meta.Member) bool {
		return member.State != meta.Removed && !m.Peers.Alive(member.ID, member.Boot)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.Schedule.Next(starterPollInterval):
		}
		// Only the leader of the meta group (group 0) polls.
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
			// A member that did not reply has no entry in replies, so decoding fails.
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
