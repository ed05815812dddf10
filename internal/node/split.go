package node

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/replica"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// splitter executes the splits of partitions: see fork.go.
type splitter struct {
	*cluster
	files    *snapshotFiles
	groups   *groups
	requests *raftRequests
	now      *monoclock.Clock
}

// apply applies an entry to p. f is the partition that the entry creates; nil: none. p.mu is held,
// or no other goroutine uses p.
func (p *Partition) apply(index, term uint64, entry []byte, sink command.Sink) (f *fork, err error) {
	if f, err = applyAndFork(p.group, p.Table, index, term, entry, sink); f != nil {
		p.splitting.Add(1)
	}
	if _, ok := command.TransactionOf(entry); ok {
		if id := p.group.Barrier(); !id.IsZero() && p.reading.Leads() {
			p.backups.atBarrier(p, id)
		}
		p.batch.update(p.group)
	}
	return f, err
}

// resume repeats the splits that recovery has found in the log, after the replicas of all
// partitions are set up.
func (s *splitter) resume() {
	if view := s.meta.view.Load(); view != nil {
		s.addSplitsFrom(view)
	}
	for _, p := range s.partitions {
		for _, f := range p.forks {
			s.begin(p, f)
		}
		p.forks = nil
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
	self := ring.NodeID(n.dir.Node)
	for _, p := range n.partitions {
		for _, split := range p.group.Splits() {
			if _, err := addSplitTo(&n.slots, n.partitions, split); err != nil {
				return err
			}
		}
		if p.Number >= n.dir.Partitions && p.group.Configuration().IsAlone(self) {
			p.mode.Store(modeSolo)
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

// proposeSplit proposes the split for which the meta group has reserved a placement, if this node leads
// the partition. On the worker.
func (s *splitter) proposeSplit(into int, from *meta.SplitFrom) {
	p, split := s.partitions[from.Partition], command.Split{At: from.At, Into: into}
	if !p.reading.Leads() || time.Since(p.splitProposedAt) < splitAgainAfter {
		return
	}
	if st, _ := s.worker.host.Status(groupID(p.Number)); st.Applying {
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
	err := s.requests.propose(p, s.now.Now(), command.AppendSplit(command.Begin(nil), split), false, nil)
	if err != nil {
		s.logger.Debug("a split was not proposed; it is tried again", "partition", p.Number, "err", err)
	}
}

// begin executes a split. On the worker, or before it runs.
func (s *splitter) begin(parent *Partition, f *fork) {
	q := s.partitions[f.Into]
	q.open()
	id := f.Group.Configuration().ReplicaOn(s.self)
	forms := s.mayForm(q, id)
	if forms {
		q.mode.Store(modeForming)
	}
	s.addSplit(f.Split)
	s.wg.Go(func() {
		copies := duplicates{memory: s.limit.memory}
		defer copies.set(0)
		if forms && !s.form(parent, q, f, id, &copies) {
			f.Image.Close()
			return
		}
		f.Image.Close()
		if s.awaitMajority(q, f) && s.dropMoved(parent, &copies) == nil {
			parent.splitting.Add(-1)
			s.logger.Info("a partition is split", "partition", parent.Number, "slot", f.At, "new", q.Number)
		}
	})
}

// mayForm reports whether this node has never had the replica of a new partition with this id. On
// the worker, or before it runs.
func (c *cluster) mayForm(q *Partition, id uint64) bool {
	group := groupID(q.Number)
	return q.mode.Load() == modeAbsent && id > c.lost.goneUpTo(group) && c.lost.damagedIn(group) == nil
}

// form makes this node's replica of a new partition. It returns false if the node closes.
func (s *splitter) form(parent, q *Partition, f *fork, id uint64, copies *duplicates) bool {
	copied := func() error {
		st := q.Table.Stats()
		copies.set(st.Data)
		copies.keys = st.Entries
		return s.ctx.Err()
	}
	if err := f.fill(q.Table, copied); err != nil {
		if s.ctx.Err() == nil {
			s.fatal("copy the entries of a new partition", err)
		}
		return false
	}
	q.mu.Lock()
	q.group = f.Group
	q.mu.Unlock()
	return s.writeFirst(q) &&
		s.run(q, replica.HardState{Replica: id, Term: f.First.Term, Commit: f.First.Index}, parent.leads())
}

// writeFirst writes the first snapshot of a new partition. It returns false if the node closes.
func (s *splitter) writeFirst(q *Partition) bool {
	for {
		_, err := s.files.writePartition(s.ctx, q)
		if err == nil {
			return true
		}
		if s.ctx.Err() != nil {
			return false
		}
		s.logger.Error("cannot write the first snapshot of a new partition; it is tried again",
			"partition", q.Number, "err", err)
		if !timeutil.Sleep(s.ctx, splitAgainAfter) {
			return false
		}
	}
}

// run starts the replica of a new partition, whose first snapshot is durable. It returns false if
// the node closes.
func (s *splitter) run(q *Partition, hard replica.HardState, leads bool) bool {
	return s.worker.do(func() {
		if err := s.groups.addRaft(q, hard, nil, false, leads); err != nil {
			s.fatal("begin a new partition", err)
		}
	})
}

// splitAgainAfter is the pause after a failure: the disk may be full, or the leader may have changed.
const splitAgainAfter = time.Second

// awaitMajority waits until the split is complete, or until the new partition's replica here was
// removed. A replica can only be removed by an entry after the first one. It returns false if the
// node closes.
func (s *splitter) awaitMajority(q *Partition, f *fork) bool {
	for !f.complete(q.reading.Applied()) && q.mode.Load() != modeAbsent {
		if !timeutil.Sleep(s.ctx, 10*time.Millisecond) {
			return false
		}
	}
	return true
}

// dropMoved deletes the entries that no longer belong to p. An error means that the node closes.
func (s *splitter) dropMoved(p *Partition, copies *duplicates) error {
	p.mu.Lock()
	moved := p.group.Moved()
	p.mu.Unlock()
	duty := snapshot.NewDuty(time.Now)
	dropped := 0
	counted := func(key []byte) bool {
		if !moved(key) {
			return false
		}
		dropped++
		return true
	}
	all := float64(copies.bytes)
	return dropKeys(p.Table, counted, func() error {
		copies.set(int64(all * max(1-float64(dropped)/float64(max(copies.keys, 1)), 0)))
		return duty.Rest(s.ctx)
	})
}

// duplicates are the entries that both tables have during a split. They count once for the memory limit:
// otherwise a split of a full cache would evict as many keys as it moves.
type duplicates struct {
	memory *store.Memory
	bytes  int64
	keys   int // number of keys that were copied to the new partition
}

func (d *duplicates) set(bytes int64) {
	d.memory.Discount(bytes - d.bytes)
	d.bytes = bytes
}
