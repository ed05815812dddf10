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

// Replicas remembers the replicas that a node has lost.
type Replicas interface {
	// MayCreate reports whether the node may start a replica with an id: it has never had one with this or a higher
	// id in the group, and keeps no damaged one.
	MayCreate(group uint32, id uint64) bool
}

// Snapshots writes snapshots to the node's disk.
type Snapshots interface {
	// Save writes a snapshot of a partition if that is possible now, and reports whether one exists.
	Save(ctx context.Context, p *partition.Partition) (saved bool, err error)
}

// Config has what a Splitter depends on.
type Config struct {
	peers.Local
	Partitions *partition.Set
	View       func() *meta.State // the state of the meta group; nil: none yet
	Replicas   Replicas
	Snapshots  Snapshots

	SlotsChanged func() // is called when a new partition has got its slots
	MaintainSoon func() // makes the loop call Splitter.Maintain without its usual pause
	// BeforeDrop is called before the moved keys are deleted, so that tests can delay that. It may be nil.
	BeforeDrop func(ctx context.Context)

	Context context.Context // ends when the node closes
	Group   *sync.WaitGroup
	Fatal   func(doing string, err error) // reports an error after which the process must end
}

// Splitter executes the splits that the meta group has reserved.
type Splitter struct {
	Config
	all      []*partition.Partition
	reserved atomic.Int64 // bytes for the copies of all splits: see reserve.go

	// Used by the loop.
	copies    map[int]*earlyCopy // by the number of the child
	newest    *earlyCopy
	notBefore map[int]time.Time // by the number of the parent; see Postpone
}

// retryAfter is the pause after a failure: the disk may be full, or the leader may have changed.
const retryAfter = time.Second

// New returns a Splitter, which answers peers.CallSplitReady from now on.
func New(c Config) *Splitter {
	s := &Splitter{
		Config: c, all: c.Partitions.Partitions(), copies: map[int]*earlyCopy{}, notBefore: map[int]time.Time{},
	}
	c.Network.HandleCall(peers.CallSplitReady, s.handleReady)
	return s
}

// Resume continues the splits that recovery has found in the log. Call it after the replicas of all
// partitions are set up, and before the loop runs.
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

// AddSplit routes the slots of a split to the child, unless that is done. Any goroutine may call it.
func (s *Splitter) AddSplit(split command.Split) {
	isNew, err := s.Partitions.AddSplit(split)
	if err != nil {
		s.Fatal("split a partition", err)
	}
	if isNew {
		s.SlotsChanged()
	}
}

// AddSplitsFrom calls AddSplit for all splits that have happened according to the meta group. A node without
// a replica of the parent learns of a split only in this way. view may be nil.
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

// Maintain does the next step of phases 1 and 2 for a child, whose placement has From set. On the loop.
func (s *Splitter) Maintain(child int, pl *meta.Placement, now time.Time) {
	if !pl.AwaitsSplit() {
		s.expireCopy(child, now)
		return
	}
	parent := s.all[pl.From.Partition]
	split := command.Split{At: pl.From.At, Into: child}
	s.startCopy(parent, split)
	if c := s.copies[child]; c == nil || !c.ownsChild || s.maySwitch(c) {
		s.propose(parent, split)
	}
}

// Copying reports whether Maintain has work left even if no split is reserved. On the loop.
func (s *Splitter) Copying() bool { return len(s.copies) > 0 }

// maySwitch reports whether the split of a copy would now delay no request. Splits take effect in the
// order of their numbers, because a scan or a count would wait for a partition that is left out.
func (s *Splitter) maySwitch(c *earlyCopy) bool {
	copied := c.ready.Load() && c.allReady.Load()
	return copied && (len(s.Partitions.Present()) >= c.Into || s.blocksRepair(c))
}

// propose proposes the entry of a split, if this node leads the parent. On the loop.
func (s *Splitter) propose(parent *partition.Partition, split command.Split) {
	if !parent.Raft().Leads() || time.Now().Before(s.notBefore[parent.Number]) {
		return
	}
	if st, _ := s.Loop.Host().Status(partition.GroupID(parent.Number)); st.Applying {
		return // the parent's lock may be held for seconds
	}
	var may bool
	parent.Locked(func(g *statemachine.Group) { may = g.MaySplit(split) })
	if !may {
		return // it has happened, or a replica is being replaced
	}
	s.Postpone(parent.Number, retryAfter)
	part := partition.Part{Partition: parent, Entry: command.AppendSplit(command.Begin(nil), split), Internal: true}
	if _, err := s.Partitions.Writer.SubmitAll(s.Partitions.Now(), []partition.Part{part}); err != nil {
		s.Logger.Debug("a split was not proposed; it is tried again", "partition", parent.Number, "err", err)
	}
}

// Postpone keeps this node from proposing a split of a partition for some time. On the loop.
func (s *Splitter) Postpone(parent int, by time.Duration) { s.notBefore[parent] = time.Now().Add(by) }

// mayCreate reports whether this node has never had the replica of a child with this id. On the loop, or before
// it runs.
func (s *Splitter) mayCreate(child int, id uint64) bool {
	return s.all[child].Mode() == partition.ModeAbsent && s.Replicas.MayCreate(partition.GroupID(child), id)
}

// Misses reports whether this node should have the replica with this id of a partition that was split off, and has
// never started it. Such a node may take a snapshot that another replica offers, and pass it to Adopt. On the loop.
func (s *Splitter) Misses(group uint32, id uint64) bool {
	view := s.View()
	if view == nil || group == 0 || uint64(group) > uint64(len(s.all)) {
		return false
	}
	pl := view.Group(uint64(group))
	if pl == nil || pl.From == nil || !s.mayCreate(int(group)-1, id) {
		return false
	}
	mine := func(r meta.Replica) bool { return r.Node == s.Network.Self() && r.ID == id }
	return pl.AwaitsSplit() || slices.ContainsFunc(pl.Actual, mine)
}
