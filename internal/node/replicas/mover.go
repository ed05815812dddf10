package replicas

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// Mover moves the replicas and leadership of the Raft groups that this node leads toward their
// placement, the desired assignment of replicas to nodes that is stored in the cluster's metadata
// (the meta state). The Raft loop makes periodic passes over the groups. In each pass, package
// reconfig decides the next step for a group, and the Mover executes it.
//
// Group 0 is the meta group, which replicates the meta state. Partition n is group n+1.
type Mover struct {
	Config
	Steps    *reconfig.Mover // decides each step; used only by the Raft loop
	schedule schedule
}

// NewMover returns a Mover and registers the call handlers for leadership transfers. It must be
// called before Network.Listen.
func NewMover(c Config, steps *reconfig.Mover) *Mover {
	m := &Mover{Config: c, Steps: steps}
	c.Network.HandleCall(peers.CallTransfer, peers.NoReply(m.handleTransfer))
	c.Network.HandleCall(peers.CallPinLeader, peers.NoReply(m.handlePinLeader))
	return m
}

// minPassInterval is the minimum interval between passes over the groups. reconfig.ScalePause
// increases it with the number of partitions.
const minPassInterval = 5 * time.Millisecond

// schedule decides when the Raft loop makes its next pass over the groups. Passes normally run
// every reconfig.Every, but start sooner after a change.
type schedule struct {
	last time.Time   // time of the last pass; used only by the Raft loop
	soon atomic.Bool // set when a change requires an early pass
}

// force makes a pass due in the next iteration of the Raft loop. It must run on the Raft loop.
func (s *schedule) force() { s.last = time.Time{} }

// begin reports whether a pass is due and, if so, records that it has started. It must run on the
// Raft loop.
func (s *schedule) begin(now time.Time, partitions int) bool {
	elapsed := now.Sub(s.last)
	if elapsed < reconfig.Every && (!s.soon.Load() || elapsed < reconfig.ScalePause(minPassInterval, partitions)) {
		return false
	}
	s.soon.Store(false)
	s.last = now
	return true
}

// peerView returns the information about this node and its peers that package reconfig needs to
// plan a step.
func (m *Mover) peerView() *reconfig.View {
	return &reconfig.View{
		Progress: m.Loop.Host().Progress, Declines: m.Own.DeclinesLeadership(), PeerDeclines: m.peerDeclinesLeadership,
		DiskStalled:      m.Own.HasFlag(peers.DiskStalled),
		PeerOnlyImpeded:  func(node ring.NodeID) bool { return m.Peers.HasFlag(node, peers.OnlyImpeded) },
		Reluctance:       m.Standing(m.Network.Self()).Reluctance(),
		PeerReluctance:   func(node ring.NodeID) int { return m.Standing(node).Reluctance() },
		Returning:        m.Peers.Returning,
		Paused:           m.Meta.View().Paused,
		CanReconfigure:   !m.Own.Impaired(),
		Heard:            func(node ring.NodeID) bool { return !m.Peers.Silent(node) },
		Corrupt:          m.Peers.IsCorrupt,
		Empty:            m.isEmpty,
		HasReservedSplit: func(group uint32) bool { return group > 0 && m.Meta.View().HasReservedSplit(int(group)-1) },
	}
}

// isEmpty reports whether a group is a partition that is known to have no keys.
func (m *Mover) isEmpty(group uint32) bool {
	if group == 0 {
		return false
	}
	p := m.Partitions.OfGroup(group)
	return !p.Stalled() && p.Table.Len() == 0 // Len would block while a long entry is applied
}

// peerDeclinesLeadership reports whether a peer has announced that it should not lead any group.
func (m *Mover) peerDeclinesLeadership(node ring.NodeID) bool {
	return m.Peers.HasFlag(node, peers.Declining)
}

// advanceMove executes the next reconfiguration step for a group that this node leads. If the meta
// state does not yet reflect the group's configuration, it returns a report to send to the meta
// group.
func (m *Mover) advanceMove(
	st *raftgroup.Status, pl *meta.Placement, view *reconfig.View, now time.Time,
) *meta.GroupReport {
	action := m.Steps.Drive(st, pl, view, now)
	if action.Lost != 0 {
		m.Logger.Warn("a new replica is not responding although its node is; assigning it a new ID",
			"group", st.Group, "replica", action.Lost)
	}
	if action.Corrupt != 0 {
		m.Logger.Warn("a replica is corrupt; removing it from its group and creating a replacement",
			"group", st.Group, "replica", action.Corrupt)
	}
	if action.Change != nil {
		if err := m.Loop.Host().Reconfigure(st.Group, *action.Change); err != nil {
			m.Logger.Debug("cannot change the group's configuration", "group", st.Group, "err", err)
		}
	}
	if action.Transfer != 0 {
		m.transfer(st.Group, action.Transfer)
	}
	return action.Report
}

// transfer starts transferring a group's leadership to the replica with the given ID.
func (m *Mover) transfer(group uint32, to uint64) {
	if group > 0 {
		// The deadline is one election timeout away, after which Raft abandons a transfer.
		m.Partitions.OfGroup(group).Raft().BeginTransfer(m.Loop.NowMs() + raftgroup.ElectionTicks*raftgroup.TickMs)
	}
	m.Loop.Host().Transfer(group, to)
}

// report proposes the groups' current configurations to the meta group in the background. It makes
// a single attempt. If that fails, the next pass sends the report again.
func (m *Mover) report(groups []meta.GroupReport) {
	m.Go(func(ctx context.Context) {
		if _, err := m.Meta.TryPropose(ctx, &meta.Report{Groups: groups}); err != nil {
			m.Loop.Do(func() {
				for _, g := range groups {
					m.Steps.NotReported(uint32(g.Group))
				}
			})
		}
	})
}
