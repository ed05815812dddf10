package split

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// Replicas tracks the replicas that this node has lost.
type Replicas interface {
	// MayCreate reports whether the node may start a replica with the given ID. That requires that
	// the node has never had a replica of the group with this or a higher ID, and is not retaining
	// a corrupt one.
	MayCreate(group uint32, id uint64) bool
}

// Snapshots writes snapshots to the node's disk.
type Snapshots interface {
	// Save writes a snapshot of p if that is currently possible, and reports whether p has a
	// snapshot.
	Save(ctx context.Context, p *partition.Partition) (saved bool, err error)
}

// Config holds the dependencies of a Splitter.
type Config struct {
	peers.Local
	Partitions *partition.Set
	View       func() *meta.State // returns the meta group's state, or nil if there is none yet
	Replicas   Replicas
	Snapshots  Snapshots

	SlotsChanged func() // called after slots have been routed to a new partition
	MaintainSoon func() // makes the loop call Splitter.Maintain without the usual delay
	// BeforeDrop, if not nil, is called before the moved keys are deleted. Tests use it to delay
	// the deletion.
	BeforeDrop func(ctx context.Context)

	Context context.Context // canceled when the node shuts down
	Group   *sync.WaitGroup
	Fatal   func(doing string, err error) // reports an error after which the process must exit
}

// A Splitter carries out partition splits on one node. A split transfers some slots from an
// existing partition, the parent, to a new one, the child. It begins when the meta group reserves a
// number for the child. Each replica then copies the moving keys in advance (the early copy), and
// the parent's leader proposes the log entry that makes the split take effect.
//
// See the package documentation for the phases of a split. "The loop" is the node's Raft loop.
type Splitter struct {
	Config
	all      []*partition.Partition
	reserved atomic.Int64 // bytes reserved for all early copies; see reserve.go

	awaitingMemory atomic.Pointer[partition.Partition] // see AwaitingMemory

	// The remaining fields are accessed only on the loop.
	copies map[int]*earlyCopy // keyed by the child's partition number
	// newest is the most recently started copy. The next copy waits for it before reserving memory.
	newest    *earlyCopy
	notBefore map[int]time.Time // keyed by the parent's partition number; see Postpone
}

// retryAfter is the delay before a failed step is retried, for example when the disk is full or the
// leader has changed.
const retryAfter = time.Second

// New returns a Splitter and registers it as the handler for peers.CallSplitReady.
func New(c Config) *Splitter {
	s := &Splitter{
		Config: c, all: c.Partitions.Partitions(), copies: map[int]*earlyCopy{}, notBefore: map[int]time.Time{},
	}
	c.Network.HandleCall(peers.CallSplitReady, s.handleReady)
	return s
}

// Resume continues the splits that recovery found in the log. It must be called after the replicas
// of all partitions have been set up, and before the loop runs.
func (s *Splitter) Resume() {
	s.AddSplitsFrom(s.View())
	for _, p := range s.all {
		for _, f := range p.Recovered.Forks {
			s.Begin(p, f)
		}
		p.Recovered.Forks = nil
		if p.Recovered.Parent != nil {
			s.saveLater(p.Recovered.Parent, p)
		}
	}
}

// AddSplit routes a split's slots to the child, unless they are already routed there. It may be
// called from any goroutine.
func (s *Splitter) AddSplit(split command.Split) {
	isNew, err := s.Partitions.AddSplit(split)
	if err != nil {
		s.Fatal("split a partition", err)
	}
	if isNew {
		s.SlotsChanged()
	}
}

// AddSplitsFrom calls AddSplit for every split that the meta group has recorded as done. This is
// the only way in which a node without a replica of the parent learns about a split. If view is
// nil, AddSplitsFrom does nothing.
func (s *Splitter) AddSplitsFrom(view *meta.State) {
	if view == nil {
		return
	}
	for i, pl := range view.Placements {
		if pl.From != nil && !pl.AwaitsSplit() {
			s.AddSplit(command.Split{At: pl.From.At, Into: i})
		}
	}
}

// Maintain advances phases 1 and 2 for a child: it starts the early copy, and proposes the split
// entry once the copies are ready. pl is the child's placement, and pl.From must be set. Maintain
// must be called on the loop.
func (s *Splitter) Maintain(child int, pl *meta.Placement, now time.Time) {
	if !pl.AwaitsSplit() {
		s.expireCopy(child, now)
		return
	}
	parent := s.all[pl.From.Partition]
	split := command.Split{At: pl.From.At, Into: child}
	s.startCopy(parent, split)
	// If there is no early copy or it was abandoned, there is nothing to wait for. The keys are
	// then moved after the split entry.
	if c := s.copies[child]; c == nil || !c.ownsChild || s.maySwitch(c) {
		s.propose(parent, split)
	}
}

// Copying reports whether any early copies remain, in which case Maintain has work to do even if no
// split is reserved. It must be called on the loop.
func (s *Splitter) Copying() bool { return len(s.copies) > 0 }

// maySwitch reports whether c's split can take effect now without delaying requests. Splits take
// effect in order of partition number, because a scan or a key count would have to wait for a
// partition that was skipped.
func (s *Splitter) maySwitch(c *earlyCopy) bool {
	copied := c.ready.Load() && c.allReady.Load()
	// Partitions are numbered from 0, so all lower numbers exist once there are c.Into of them.
	return copied && (len(s.Partitions.Present()) >= c.Into || s.blocksRepair(c))
}

// propose proposes the split entry if this node leads the parent. It must be called on the loop.
func (s *Splitter) propose(parent *partition.Partition, split command.Split) {
	if !parent.Raft().Leads() || time.Now().Before(s.notBefore[parent.Number]) {
		return
	}
	if st, _ := s.Loop.Host().Status(partition.GroupID(parent.Number)); st.Applying {
		return // do not block the loop: the parent's lock may be held for seconds
	}
	var allowed bool
	parent.Locked(func(g *statemachine.Group) { allowed = g.MaySplit(split) })
	if !allowed {
		return // the split is already done, or a replica is being replaced
	}
	// Give this proposal time to commit before proposing it again.
	s.Postpone(parent.Number, retryAfter)
	part := partition.Part{Partition: parent, Entry: command.AppendSplit(command.Begin(nil), split), Internal: true}
	if _, err := s.Partitions.Writer.SubmitAll(s.Partitions.Now(), []partition.Part{part}); err != nil {
		s.Logger.Debug("cannot propose a split; will retry", "partition", parent.Number, "err", err)
	}
}

// Postpone prevents this node from proposing a split of the given partition for the given duration.
// It must be called on the loop.
func (s *Splitter) Postpone(parent int, d time.Duration) { s.notBefore[parent] = time.Now().Add(d) }

// mayCreate reports whether this node may start the child's replica with the given ID, which it
// must never have had before. It must be called on the loop, or before the loop runs.
func (s *Splitter) mayCreate(child int, id uint64) bool {
	return s.all[child].Mode() == partition.ModeAbsent && s.Replicas.MayCreate(partition.GroupID(child), id)
}

// Misses reports whether this node is missing a replica that a split should have created: group was
// split off from another partition, and this node should have its replica with the given ID but has
// never started it. Such a node may accept a snapshot offered by another replica, and then call
// Adopt. Misses must be called on the loop.
func (s *Splitter) Misses(group uint32, id uint64) bool {
	view := s.View()
	if view == nil || group == 0 || uint64(group) > uint64(len(s.all)) {
		return false
	}
	pl := view.Group(uint64(group))
	if pl == nil || pl.From == nil || !s.mayCreate(int(group)-1, id) {
		return false
	}
	isLocal := func(r meta.Replica) bool { return r.Node == s.Network.Self() && r.ID == id }
	return pl.AwaitsSplit() || slices.ContainsFunc(pl.Actual, isLocal)
}
