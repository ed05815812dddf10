package node

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// Splits make new partitions from the upper slots of others.
//
// The new partition, the child, is born on the nodes of the old one, the parent, by one entry of the parent's
// log (statemachine.Group.Fork). No key passes through the log or the network.
//
//  1. When the meta group has reserved the split, each replica copies the moving keys to the child's table,
//     and keeps the copies up to date (split_copy.go). The parent serves them meanwhile.
//  2. When all replicas are ready, the parent's leader proposes the entry.
//  3. A replica that applies it copies the keys that have changed last, refuses the moved slots from now
//     on, and starts the child's replica. That has the id of the parent's replica, and its first index is
//     that of the split. The leader's node starts the election, and requests wait for its end.
//  4. In the background, the node writes the child's first snapshot. Until then a restart gets the child's
//     first data from the parent's snapshot and log (raftgroup.RecordFork, replayer.addFork).
//  5. When the child has applied a later entry, a majority has it. The parent deletes the moved keys.
//
// A replica may meet the entry without a copy: after a restart, or if it lags.
// Then it copies from an image (fork.fill), and writes the first snapshot before the child's replica starts.
//
// Invariants:
//
//   - Whatever a replica of the child has voted for or acknowledged, a restart finds the data before it: in
//     a snapshot of the child, or in the parent's snapshot and log. So while the child has no snapshot
//     (Partition.unsaved), the parent neither writes nor accepts one, and is not removed.
//   - The parent writes and sends no snapshot between the split and step 5 (Partition.splitting). So a
//     replica of the parent that skips the split, because it gets a snapshot, can get the child's entries
//     from a majority.
//   - After the split, only FLUSHDB and SWAPDB change a moved key of the parent, and this node knows the
//     child by then. So a read that has found the parent before the split may return the key, but not
//     after the child has it: see Engine.endRead.

// splitter executes the splits of partitions.
type splitter struct {
	*cluster
	files  *snapshotFiles
	groups *groups
	now    *monoclock.Clock

	copies   map[int]*earlyCopy // by the new partition; used by the worker
	newest   *earlyCopy         // used by the worker
	reserved atomic.Int64       // bytes for the copies of all splits: see split_room.go
}

// resume repeats the splits that recovery has found in the log, after the replicas of all
// partitions are set up.
func (s *splitter) resume() {
	if view := s.meta.View(); view != nil {
		s.addSplitsFrom(view)
	}
	for _, p := range s.partitions {
		for _, f := range p.Recovered.Forks {
			s.begin(p, f)
		}
		p.Recovered.Forks = nil
		if p.Recovered.Parent != nil {
			s.saveLater(p.Recovered.Parent, p)
		}
	}
}

// addRecoveredSplits adds the partitions that recovery has found. On a single node that was
// recovered from the last copy of a cluster, they start in solo mode like all others.
func (n *Node) addRecoveredSplits() error {
	self := n.dir.Node
	for _, p := range n.partitions {
		for _, split := range p.Group().Splits() {
			if _, err := n.AddSplit(split); err != nil {
				return err
			}
		}
		if p.Number >= n.dir.Partitions && p.Group().Configuration().IsAlone(self) {
			p.SetMode(partition.ModeStandalone)
		}
	}
	return nil
}

// addSplit adds a new partition to the table of slots.
func (c *cluster) addSplit(split command.Split) {
	isNew, err := c.set.AddSplit(split)
	if err != nil {
		c.fatal("split a partition", err)
	}
	if isNew {
		c.topology.changed()
	}
}

// addSplitsFrom adds the partitions whose splits have happened elsewhere.
func (c *cluster) addSplitsFrom(view *meta.State) {
	for i := range view.Placements {
		if pl := &view.Placements[i]; pl.From != nil && !pl.Splitting() {
			c.addSplit(command.Split{At: pl.From.At, Into: i})
		}
	}
}

// maintain does the next step of the split that makes a partition. On the worker.
func (s *splitter) maintain(into int, pl *meta.Placement, now time.Time) {
	if !pl.Splitting() {
		s.expireCopy(into, now)
		return
	}
	s.startCopy(into, pl.From)
	if c := s.copies[into]; c == nil || !c.owns || s.maySwitch(c) {
		s.propose(into, pl.From)
	}
}

// maySwitch reports whether the split of a copy would now delay no request. Splits take effect in the
// order of their numbers, because a scan or a count would wait for a partition that is left out.
func (s *splitter) maySwitch(c *earlyCopy) bool {
	return c.ready.Load() && c.allReady.Load() && (s.set.Slots().Load().Len() >= c.Into || s.blocksRepair(c))
}

// propose proposes a reserved split, if this node leads the partition. On the worker.
func (s *splitter) propose(into int, from *meta.SplitFrom) {
	p, split := s.partitions[from.Partition], command.Split{At: from.At, Into: into}
	if !p.Raft().Leads() || time.Since(p.SplitProposedAt) < splitAgainAfter {
		return
	}
	if st, _ := s.loop.Host().Status(partition.GroupID(p.Number)); st.Applying {
		return // p.mu may be held for seconds
	}
	var may bool
	p.Locked(func(g *statemachine.Group) { may = g.MaySplit(split) })
	if !may {
		return // it has happened, or a replica is being replaced
	}
	p.SplitProposedAt = time.Now()
	entry := command.AppendSplit(command.Begin(nil), split)
	if _, err := s.set.Writer.SubmitAll(s.now.Now(), []partition.Part{{Partition: p, Entry: entry, Internal: true}}); err != nil {
		s.logger.Debug("a split was not proposed; it is tried again", "partition", p.Number, "err", err)
	}
}
