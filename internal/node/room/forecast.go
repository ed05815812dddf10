package room

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// viewOf returns this node's best guess at the view of the controller.
func viewOf(state *meta.State, rooms meta.Rooms, contacts *peers.States, nowMs int64) *meta.View {
	v := meta.ViewOf(state)
	v.NowMs = nowMs
	// The state normally says better than this node how long a member has been down, but not if its
	// time is in the future.
	v.SilentMs = map[ring.NodeID]int64{}
	for _, m := range state.Members {
		if m.DownSinceMs > nowMs {
			v.SilentMs[m.ID] = contacts.NowMs() - contacts.LastHeard(m.ID)
		}
	}
	v.LeadersTogether = metagroup.LeadersTogether(state)
	if grace, err := time.ParseDuration(metagroup.Setting(state, metagroup.SettingReplaceAfter)); err == nil {
		v.GraceMs = grace.Milliseconds()
	}
	v.Rooms = rooms
	return v
}

// Forecast fills in the fields of s that describe future moves. s.TimeMs must be set.
func Forecast(s *wire.ClusterStatus, state *meta.State, rooms meta.Rooms, contacts *peers.States) {
	v := viewOf(state, rooms, contacts, s.TimeMs)
	outlook := meta.Forecast(state, v)
	s.MovesWaiting = outlook.Waiting
	s.TargetsChange = !outlook.KeepsTargets
	s.Room.Repairs = convert(outlook.Repairs)
	s.Room.Drains = convert(outlook.Drains)
	for _, id := range outlook.BelowShare {
		s.Room.BelowShare = append(s.Room.BelowShare, id.String())
	}
	if s.Room.Repairs != nil || s.Room.Drains != nil {
		return // a warning about another shortage would add nothing
	}
	if lost, shortage := meta.LossShortage(state, v); !lost.IsZero() {
		s.Room.Lost = lost.String()
		s.Room.AfterLoss = convert(shortage)
	}
}

// DrainShortage returns the replicas that would fit nowhere if the node were drained, or nil if there
// are none or the cluster's version does not allow the check.
func (m *Meter) DrainShortage(ctx context.Context, node ring.NodeID) *wire.Shortage {
	// Another drain may just have been accepted by another node. Without a quorum, this one fails anyway.
	m.Meta.Sync(ctx, time.Second)
	state := m.Meta.View()
	return convert(meta.DrainShortage(state, viewOf(state, m.collect(ctx), m.Peers, m.Partitions.Now()), node))
}

// convert returns s in the form of the status, which is nil if s is empty.
func convert(s meta.Shortage) *wire.Shortage {
	if len(s.Partitions) == 0 {
		return nil
	}
	converted := &wire.Shortage{Partitions: s.Partitions}
	for _, m := range s.Missing {
		converted.Missing = append(converted.Missing,
			wire.MissingRoom{Node: m.Node.String(), MemoryBytes: m.MemoryBytes, DiskBytes: m.DiskBytes})
	}
	return converted
}
