package node

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
)

// splitter executes the splits of partitions: see fork.go.
type splitter struct {
	*cluster
	files    *snapshotFiles
	groups   *groups
	requests *raftRequests
	now      *monoclock.Clock

	copies   map[int]*earlyCopy // by the new partition; used by the worker
	newest   *earlyCopy         // used by the worker
	reserved atomic.Int64       // bytes for the copies of all splits: see split_room.go
}

// apply applies an entry to p. f is the partition that the entry creates; nil: none. p.mu is held,
// or no other goroutine uses p.
func (p *Partition) apply(index, term uint64, entry []byte, sink command.Sink) (f *fork, err error) {
	if f, err = p.applyAndFork(index, term, entry, sink); f != nil {
		p.beginSplit()
		f.copies.memory = p.tables.limit.Usage
	}
	if p.mirror != nil {
		p.updateMirror(f)
	}
	if _, ok := command.TransactionOf(entry); ok {
		if id := p.group.Barrier(); !id.IsZero() && p.reading.Leads() && !p.replacing {
			p.atBarrier(id, p.backupView())
		}
		p.batch.update(p.group)
	}
	return f, err
}

// updateMirror is called after each entry while keys are copied for a split. f is the result of apply.
func (p *Partition) updateMirror(f *fork) {
	m := p.mirror
	switch {
	case f == nil:
		for m.Pending() > maxPending && !m.Broken() {
			m.CopyChanged()
		}
		return
	case f.Split == m.Split && m.Scanned() && !m.Broken():
		m.Complete(f.copies.set)
		f.filled = true
	default: // also after an earlier split, which changes the keys to copy
		m.Abort()
	}
	p.mirror = nil
}

// resume repeats the splits that recovery has found in the log, after the replicas of all
// partitions are set up.
func (s *splitter) resume() {
	if view := s.meta.View(); view != nil {
		s.addSplitsFrom(view)
	}
	for _, p := range s.partitions {
		for _, f := range p.forks {
			s.begin(p, f)
		}
		p.forks = nil
		if p.restoredFrom != nil {
			s.saveLater(p.restoredFrom, p)
		}
	}
}

// addSplitTo adds a new partition to the table of slots, and reports whether it was unknown.
func addSplitTo(
	slots *atomic.Pointer[ring.Table], partitions []*Partition, split command.Split,
) (isNew bool, err error) {
	for {
		old := slots.Load()
		next, err := old.Split(split.At, split.Into)
		if err != nil || next == old {
			return false, err
		}
		for _, p := range partitions[:next.Len()] {
			p.open()
		}
		if slots.CompareAndSwap(old, next) {
			return true, nil
		}
	}
}

// addRecoveredSplits adds the partitions that recovery has found. On a single node that was
// recovered from the last copy of a cluster, they start in solo mode like all others.
func (n *Node) addRecoveredSplits() error {
	self := n.dir.Node
	for _, p := range n.partitions {
		for _, split := range p.group.Splits() {
			if _, err := addSplitTo(&n.slots, n.partitions, split); err != nil {
				return err
			}
		}
		if p.Number >= n.dir.Partitions && p.group.Configuration().IsAlone(self) {
			p.setMode(modeSolo)
		}
	}
	return nil
}

// addSplit adds a new partition to the table of slots.
func (c *cluster) addSplit(split command.Split) {
	isNew, err := addSplitTo(c.slots, c.partitions, split)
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
	return c.ready.Load() && c.allReady.Load() && (s.slots.Load().Len() >= c.Into || s.blocksRepair(c))
}

// propose proposes a reserved split, if this node leads the partition. On the worker.
func (s *splitter) propose(into int, from *meta.SplitFrom) {
	p, split := s.partitions[from.Partition], command.Split{At: from.At, Into: into}
	if !p.reading.Leads() || time.Since(p.splitProposedAt) < splitAgainAfter {
		return
	}
	if st, _ := s.loop.Host().Status(groupID(p.Number)); st.Applying {
		return // p.mu may be held for seconds
	}
	p.mu.Lock()
	may := p.group.MaySplit(split)
	p.mu.Unlock()
	if !may {
		return // it has happened, or a replica is being replaced
	}
	defer p.lockWrites().Unlock()
	p.splitProposedAt = time.Now()
	entry := command.AppendSplit(command.Begin(nil), split)
	if err := s.requests.propose(p, s.now.Now(), entry, false, nil); err != nil {
		s.logger.Debug("a split was not proposed; it is tried again", "partition", p.Number, "err", err)
	}
}
