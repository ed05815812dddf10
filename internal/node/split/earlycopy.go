package split

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// earlyCopy is phase 1 of a split on this node: it copies the moving keys while the parent still serves them. This
// is local work that changes no replicated state. If it fails or is too late, the replica copies after the split,
// and only its own start is delayed.
type earlyCopy struct {
	command.Split
	parent, child *partition.Partition
	previous      *earlyCopy // gets memory first; nil: none. Used by the copy's goroutine
	expectedBytes int64      // of the copy. Used by its goroutine

	cancel   context.CancelFunc
	admitted chan struct{} // closed when the copy no longer waits for memory
	done     chan struct{} // closed when the goroutine has ended; nil: it was never started
	ready    atomic.Bool   // the split would take no time here
	allReady atomic.Bool   // the same on all replicas that answer
	asking   sync.Once     // starts awaitPeers

	// Used by the loop.
	ownsChild     bool               // the child is in ModeForming for this copy
	reservedBytes int64              // its part of Splitter.reserved
	overdueAt     time.Time          // when it is given up, because the split has happened elsewhere
	vote          *raftgroup.Message // the newest request for a vote of the child's replica; nil: none
}

const (
	// maxAttempts is the maximum number of attempts to copy. FLUSHDB and SWAPDB make it start over.
	maxAttempts = 4
	// shortPause is the least pause between two rounds over the changed keys.
	shortPause = 10 * time.Millisecond
	// longPause is the pause while a split waits for memory, for a snapshot or for other replicas.
	longPause = 250 * time.Millisecond
	// overdueAfter is how long a copy is kept for a replica that lags behind the split. Meanwhile the child's
	// leader cannot send a snapshot.
	overdueAfter = 2 * time.Second
)

// mayCopy reports whether this node should copy for a reserved split. On the loop.
func (s *Splitter) mayCopy(parent *partition.Partition, child int) bool {
	return parent.Mode() == partition.ModeRaft &&
		s.mayCreate(child, parent.Raft().Configuration().ReplicaOn(s.Network.Self()))
}

// startCopy starts the copy for a reserved split, unless it has been started. On the loop.
func (s *Splitter) startCopy(parent *partition.Partition, split command.Split) {
	if s.copies[split.Into] != nil || !s.mayCopy(parent, split.Into) {
		return
	}
	ctx, cancel := context.WithCancel(s.Context)
	c := &earlyCopy{
		Split:     split,
		parent:    parent,
		child:     s.all[split.Into],
		previous:  s.newest,
		cancel:    cancel,
		admitted:  make(chan struct{}),
		done:      make(chan struct{}),
		ownsChild: true,
	}
	s.copies[split.Into] = c
	s.newest = c
	c.child.Open()
	c.child.SetMode(partition.ModeForming)
	s.Group.Go(func() {
		defer close(c.done)
		if s.reserve(ctx, c) {
			for range maxAttempts {
				if s.copy(ctx, c) != errBroken {
					break
				}
			}
		}
		s.Loop.DoAndWait(func() { s.reserved.Add(-c.release()) })
	})
}

// release gives up the child, and returns the bytes that were reserved. On the loop.
func (c *earlyCopy) release() (bytes int64) {
	c.cancel()
	if c.ownsChild {
		c.child.SetMode(partition.ModeAbsent)
	}
	bytes = c.reservedBytes
	c.ownsChild = false
	c.reservedBytes = 0
	return bytes
}

// expireCopy ends the copy for a split that has happened on other nodes. On the loop.
func (s *Splitter) expireCopy(child int, now time.Time) {
	switch c := s.copies[child]; {
	case c == nil:
	case !c.ownsChild:
		delete(s.copies, child)
	case c.overdueAt.IsZero():
		c.overdueAt = now.Add(overdueAfter)
	case now.After(c.overdueAt):
		c.cancel()
	}
}

// StopCopy ends the copy for a child and waits for that, or prevents its start. It must not be called on the loop.
func (s *Splitter) StopCopy(child int) {
	var c *earlyCopy
	ran := s.Loop.DoAndWait(func() {
		c = s.copies[child]
		if c == nil {
			s.copies[child] = &earlyCopy{cancel: func() {}}
		}
	})
	if ran && c != nil && c.done != nil {
		c.cancel()
		<-c.done
	}
}

// KeepVote keeps a request for a vote until the child's replica starts. The leader's node applies a split first, so
// its request nearly always arrives too early. On the loop.
func (s *Splitter) KeepVote(m *raftgroup.Message) {
	if c := s.copies[int(m.Group)-1]; c != nil && len(m.Raft.GetEntries()) == 0 {
		c.vote = m.Clone()
	}
}

var (
	errBroken   = errors.New("the copy has to begin again")
	errSplit    = errors.New("the partition has been split or removed")
	errNoMemory = errors.New("the budget is exhausted")
)

// copy copies the moving keys, and keeps the copies up to date until the split is applied.
func (s *Splitter) copy(ctx context.Context, c *earlyCopy) error {
	c.ready.Store(false)
	m, err := c.beginMirror(ctx)
	if err != nil {
		return err
	}
	defer func() {
		c.parent.Locked(func(*statemachine.Group) { c.parent.Splits.AbortMirror(m) })
		c.child.Table.FreeGarbage() // the sweeper may not know the partition yet
	}()
	budget := s.Partitions.Memory.Budget()
	steps := copySteps{ctx, c.parent, m, snapshot.NewDutyCycle(time.Now), budget}
	pending := pendingCopy{budget: budget, child: c.child.Table, expected: c.expectedBytes}
	for more := true; more && err == nil; {
		pending.update()
		err = steps.do(func() { more = m.Scan() })
		if err == nil && m.Pending() > 0 {
			err = steps.copyChanged()
		}
	}
	pending.end()
	for err == nil {
		began := time.Now()
		err = steps.copyChanged()
		// A large string that changes all the time must not take much of the partition's time.
		rest := max(2*time.Since(began), shortPause)
		if err == nil && !c.ready.Swap(true) {
			c.asking.Do(func() { s.Group.Go(func() { s.awaitPeers(ctx, c) }) })
		}
		timeutil.Sleep(ctx, rest) // the next step reports the end of ctx
	}
	if err == errNoMemory {
		s.Logger.Warn("the container has no memory left for the copy of a split; the keys are moved after the split",
			"partition", c.parent.Number)
	}
	return err
}

// beginMirror starts copying the parent's table. It waits while a snapshot replaces that table, and while the replica
// lags behind an earlier split.
func (c *earlyCopy) beginMirror(ctx context.Context) (m *fork.Mirror, err error) {
	for {
		c.parent.Locked(func(g *statemachine.Group) {
			switch {
			case c.parent.Replacing():
			case g.HasSplit(c.Into), len(g.Configuration().Voters) == 0:
				err = errSplit
			default:
				m = c.parent.Splits.BeginMirror(c.Split, g, c.parent.Table, c.child.Table)
			}
		})
		if m != nil || err != nil {
			return m, err
		}
		if !timeutil.Sleep(ctx, longPause) {
			return nil, ctx.Err()
		}
	}
}

// copySteps divides the work of a mirror into steps, between which the parent applies entries.
type copySteps struct {
	ctx    context.Context
	parent *partition.Partition
	mirror *fork.Mirror
	duty   *snapshot.DutyCycle
	budget *footprint.Budget
}

// do calls work with the parent's lock, and then rests.
func (s copySteps) do(work func()) (err error) {
	s.parent.Locked(func(*statemachine.Group) {
		err = s.ctx.Err()
		switch {
		case err != nil:
		case !s.parent.Splits.Mirrors(s.mirror), s.parent.Replacing():
			err = errBroken
		case s.budget.Level() == footprint.Exhausted: // leaders cannot hold back writes for a follower that lags
			err = errNoMemory
		default:
			work()
		}
	})
	if err != nil {
		return err
	}
	return s.duty.Rest(s.ctx)
}

// copyChanged copies as many keys as are pending now. So it ends, however fast clients write.
func (s copySteps) copyChanged() error {
	for left := s.mirror.Pending(); ; {
		copied := 0
		err := s.do(func() { copied = s.mirror.CopyChanged() })
		left -= copied
		if err != nil || copied == 0 || left <= 0 {
			return err
		}
	}
}
