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

// earlyCopy tracks phase 1 of a split on this node. A split moves some keys from an existing
// partition, the parent, to a new one, the child. In phase 1, a fork.Mirror copies these keys to
// the child's table while the parent still serves them, and copies each key again when it changes.
//
// The copy is local work and does not change replicated state. If it fails or does not finish in
// time, the keys are copied after the split instead, which delays only this node's replica of the
// child. In this file, "the loop" is the node's Raft loop.
type earlyCopy struct {
	command.Split
	parent, child *partition.Partition
	// previous is the copy that must reserve its memory before this one, or nil. Only this copy's
	// goroutine uses it.
	previous *earlyCopy
	// expectedBytes is the estimated size of the copy. Only this copy's goroutine uses it.
	expectedBytes int64

	cancel   context.CancelFunc
	admitted chan struct{} // closed when the copy stops waiting for memory
	done     chan struct{} // closed when the goroutine exits; nil if it never started
	ready    atomic.Bool   // this node can apply the split without delay
	allReady atomic.Bool   // all reachable replicas are ready too
	pollOnce sync.Once     // starts awaitPeers

	// The remaining fields are accessed only on the loop.
	ownsChild     bool               // this copy has put the child in ModeForming
	reservedBytes int64              // this copy's share of Splitter.reserved
	overdueAt     time.Time          // when to give up after the split happened on other nodes
	vote          *raftgroup.Message // latest vote request for the child's replica, or nil
}

const (
	// maxAttempts limits how often the copy is attempted. FLUSHDB and SWAPDB force it to start
	// over.
	maxAttempts = 4
	// shortPause is the minimum pause between two passes over the changed keys.
	shortPause = 10 * time.Millisecond
	// longPause is the polling interval while a split waits for memory, a snapshot or other
	// replicas.
	longPause = 250 * time.Millisecond
	// overdueAfter is how long a lagging replica retains its copy after the split has happened on
	// other nodes. The child's leader cannot send it a snapshot during that time.
	overdueAfter = 2 * time.Second
)

// mayCopy reports whether this node should make an early copy for a reserved split. It must be
// called on the loop.
func (s *Splitter) mayCopy(parent *partition.Partition, child int) bool {
	return parent.Mode() == partition.ModeRaft &&
		s.mayCreate(child, parent.Raft().Configuration().ReplicaOn(s.Network.Self()))
}

// startCopy starts the early copy for a reserved split, unless it has already been started. It must
// be called on the loop.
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
				if s.copy(ctx, c) != errInvalidated {
					break
				}
			}
		}
		s.Loop.DoAndWait(func() { s.reserved.Add(-c.release()) })
	})
}

// release cancels the copy, gives up ownership of the child, and returns the number of bytes that
// were reserved for it. It must be called on the loop.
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

// expireCopy cleans up the copy for a split that the meta group has recorded as done. If this
// replica has not applied the split yet, the copy is canceled after overdueAfter. expireCopy must
// be called on the loop.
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

// StopCopy cancels the early copy for a child and waits for it to stop. If the copy has not
// started, StopCopy prevents it from starting. It must not be called on the loop.
func (s *Splitter) StopCopy(child int) {
	var c *earlyCopy
	ran := s.Loop.DoAndWait(func() {
		c = s.copies[child]
		if c == nil {
			// This placeholder makes startCopy treat the copy as already started.
			s.copies[child] = &earlyCopy{cancel: func() {}}
		}
	})
	if ran && c != nil && c.done != nil {
		c.cancel()
		<-c.done
	}
}

// KeepVote holds on to a vote request until the child's replica starts. The leader's node applies a
// split before the other nodes do, so its vote request nearly always arrives too early. KeepVote
// must be called on the loop.
func (s *Splitter) KeepVote(m *raftgroup.Message) {
	// The child's partition number is its group ID minus 1.
	if c := s.copies[int(m.Group)-1]; c != nil && len(m.Raft.GetEntries()) == 0 {
		c.vote = m.Clone()
	}
}

var (
	errInvalidated = errors.New("the copy must be restarted")
	errSplit       = errors.New("the partition has been split or removed")
	errNoMemory    = errors.New("the memory budget is exhausted")
)

// copy copies the moving keys to the child's table and keeps them up to date until the split is
// applied. It returns errInvalidated if the copy was invalidated and may be attempted again.
func (s *Splitter) copy(ctx context.Context, c *earlyCopy) error {
	c.ready.Store(false)
	m, err := c.beginMirror(ctx)
	if err != nil {
		return err
	}
	defer func() {
		c.parent.Locked(func(*statemachine.Group) { c.parent.Splits.AbortMirror(m) })
		// The sweeper, which normally frees garbage, may not know about this partition yet.
		c.child.Table.FreeGarbage()
	}()
	budget := s.Partitions.Memory.Budget()
	steps := copySteps{ctx, c.parent, m, snapshot.NewDutyCycle(time.Now), budget}
	pending := pendingCopy{budget: budget, child: c.child.Table, expected: c.expectedBytes}
	// Scan the whole table once, and then keep copying the keys that change.
	for more := true; more && err == nil; {
		pending.update()
		err = steps.do(func() { more = m.Scan() })
		if err == nil && m.Pending() > 0 {
			err = steps.copyChanged()
		}
	}
	pending.end()
	for err == nil {
		start := time.Now()
		err = steps.copyChanged()
		// Pause for twice as long as the pass took, so that a large, frequently changing string
		// cannot take up most of the partition's time.
		pause := max(2*time.Since(start), shortPause)
		if err == nil && !c.ready.Swap(true) {
			c.pollOnce.Do(func() { s.Group.Go(func() { s.awaitPeers(ctx, c) }) })
		}
		timeutil.Sleep(ctx, pause) // the next step notices if ctx was canceled
	}
	if err == errNoMemory {
		s.Logger.Warn("the container has no memory left to copy keys ahead of a split; moving them after "+
			"the split instead",
			"partition", c.parent.Number)
	}
	return err
}

// beginMirror starts mirroring the parent's table into the child's. It waits while a snapshot is
// replacing the parent's table, and while this replica has yet to apply an earlier split.
func (c *earlyCopy) beginMirror(ctx context.Context) (m *fork.Mirror, err error) {
	for {
		c.parent.Locked(func(g *statemachine.Group) {
			switch {
			case c.parent.Replacing():
			// The split has already been applied, or the parent's replica has been removed and so
			// has no voters.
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

// copySteps divides a mirror's work into short steps, so that the parent can apply entries in
// between.
type copySteps struct {
	ctx    context.Context
	parent *partition.Partition
	mirror *fork.Mirror
	duty   *snapshot.DutyCycle
	budget *footprint.Budget
}

// do calls work with the parent's lock held, and then pauses as the duty cycle requires. If the
// copy cannot continue, it returns an error without calling work.
func (s copySteps) do(work func()) (err error) {
	s.parent.Locked(func(*statemachine.Group) {
		err = s.ctx.Err()
		switch {
		case err != nil:
		case !s.parent.Splits.Mirrors(s.mirror), s.parent.Replacing():
			err = errInvalidated
		case s.budget.Level() == footprint.Exhausted:
			// Give up the copy, because leaders cannot hold back writes for a lagging follower.
			err = errNoMemory
		default:
			work()
		}
	})
	if err != nil {
		return err
	}
	return s.duty.Throttle(s.ctx)
}

// copyChanged copies changed keys, but only as many as are pending when it is called. This bound
// guarantees that it returns no matter how fast clients write.
func (s copySteps) copyChanged() error {
	for remaining := s.mirror.Pending(); ; {
		copied := 0
		err := s.do(func() { copied = s.mirror.CopyChanged() })
		remaining -= copied
		if err != nil || copied == 0 || remaining <= 0 {
			return err
		}
	}
}
