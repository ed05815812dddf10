package node

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// The first step of a split (split.go): each replica copies the moving keys while the parent still serves
// them. This is local work that changes no replicated state. If it fails or is too late, the replica
// copies after the split, and only its own start is delayed.

// earlyCopy is this node's copy for one reserved split. It has a goroutine.
type earlyCopy struct {
	command.Split
	parent, child *partition.Partition
	previous      *earlyCopy // gets memory first; nil: none. Used by the goroutine

	cancel   context.CancelFunc
	admitted chan struct{} // closed when the copy no longer waits for memory
	done     chan struct{} // closed when the goroutine has ended; nil: it was never started
	ready    atomic.Bool   // the split would take no time here
	allReady atomic.Bool   // the same on all replicas that answer
	asking   sync.Once     // starts awaitPeers

	// Used by the worker.
	owns      bool               // the child is in ModeForming for this copy
	room      int64              // reserved bytes: see splitter.reserved
	overdueAt time.Time          // when it is given up, because the split has happened elsewhere
	vote      *raftgroup.Message // the newest request for a vote of the child's replica; nil: none
}

const (
	// maxAttempts is how often a copy begins. FLUSHDB and SWAPDB make it begin again.
	maxAttempts = 4
	// copyEvery is the shortest pause between two rounds over the changed keys, and pollAtLeast the longest
	// one between two questions to the other replicas.
	copyEvery   = 10 * time.Millisecond
	pollAtLeast = 250 * time.Millisecond
	// overdueAfter is how long a copy is kept for a replica that lags behind the split. Meanwhile the new
	// partition's leader cannot send a snapshot.
	overdueAfter = 2 * time.Second
)

// mayCopy reports whether this node should copy for a reserved split. On the worker.
func (s *splitter) mayCopy(into int, from *meta.SplitFrom) bool {
	parent := s.partitions[from.Partition]
	return parent.Mode() == partition.ModeRaft && !mutant.On(mutant.LateCopy) &&
		s.mayForm(s.partitions[into], parent.Raft().Configuration().ReplicaOn(s.self))
}

// startCopy starts the copy for a reserved split, unless it has been started. On the worker.
func (s *splitter) startCopy(into int, from *meta.SplitFrom) {
	if s.copies[into] != nil || !s.mayCopy(into, from) {
		return
	}
	ctx, cancel := context.WithCancel(s.ctx)
	c := &earlyCopy{
		Split:    command.Split{At: from.At, Into: into},
		parent:   s.partitions[from.Partition],
		child:    s.partitions[into],
		previous: s.newest,
		cancel:   cancel,
		admitted: make(chan struct{}),
		done:     make(chan struct{}),
		owns:     true,
	}
	s.copies[into], s.newest = c, c
	c.child.Open()
	c.child.SetMode(partition.ModeForming)
	s.wg.Go(func() {
		defer close(c.done)
		if s.awaitRoom(ctx, c) {
			for range maxAttempts {
				if !errors.Is(s.copy(ctx, c), errBroken) {
					break
				}
			}
		}
		s.loop.DoAndWait(func() { s.reserved.Add(-c.release()) })
	})
}

// release gives up the child, and returns the bytes that were reserved. On the worker.
func (c *earlyCopy) release() (room int64) {
	c.cancel()
	if c.owns {
		c.child.SetMode(partition.ModeAbsent)
	}
	room = c.room
	c.owns, c.room = false, 0
	return room
}

// expireCopy ends the copy for a split that has happened on other nodes. On the worker.
func (s *splitter) expireCopy(into int, now time.Time) {
	switch c := s.copies[into]; {
	case c == nil:
	case !c.owns:
		delete(s.copies, into)
	case c.overdueAt.IsZero():
		c.overdueAt = now.Add(overdueAfter)
	case now.After(c.overdueAt):
		c.cancel()
	}
}

// stopCopy ends the copy for a split and waits for that, or prevents its start.
func (s *splitter) stopCopy(into int) {
	var c *earlyCopy
	ran := s.loop.DoAndWait(func() {
		c = s.copies[into]
		if c == nil {
			s.copies[into] = &earlyCopy{cancel: func() {}}
		}
	})
	if ran && c != nil && c.done != nil {
		c.cancel()
		<-c.done
	}
}

// keepVote keeps a request for a vote until the replica begins. The leader's node applies a split
// first, so its request nearly always arrives too early. On the worker.
func (s *splitter) keepVote(m *raftgroup.Message) {
	if c := s.copies[int(m.Group)-1]; c != nil && len(m.Raft.GetEntries()) == 0 {
		c.vote = m.Clone()
	}
}

var (
	errBroken = errors.New("the copy has to begin again")
	errSplit  = errors.New("the partition has been split or removed")
)

// copy copies the moving keys, and keeps the copies up to date until the split is applied.
func (s *splitter) copy(ctx context.Context, c *earlyCopy) error {
	c.ready.Store(false)
	m, err := c.beginMirror(ctx)
	if err != nil {
		return err
	}
	defer c.abortMirror(m)
	duty := snapshot.NewDutyCycle(time.Now)
	for more := true; more && err == nil; {
		err = c.step(ctx, m, duty, func() { more = m.Scan() })
		if err == nil && m.Pending() > 0 {
			err = c.copyChanged(ctx, m, duty)
		}
	}
	for err == nil {
		began := time.Now()
		err = c.copyChanged(ctx, m, duty)
		// A large string that changes all the time must not take much of the partition's time.
		rest := max(2*time.Since(began), copyEvery)
		if err == nil && !c.ready.Swap(true) {
			c.asking.Do(func() { s.wg.Go(func() { s.awaitPeers(ctx, c) }) })
		}
		timeutil.Sleep(ctx, rest) // the next step reports the end of ctx
	}
	return err
}

// beginMirror waits while a snapshot replaces the parent's table, and then begins to copy it.
func (c *earlyCopy) beginMirror(ctx context.Context) (*fork.Mirror, error) {
	c.child.Table.FreeGarbage() // of an earlier attempt; the sweeper does not know the partition yet
	for {
		if m, err := c.tryMirror(); m != nil || err != nil {
			return m, err
		}
		if !timeutil.Sleep(ctx, pollAtLeast) {
			return nil, ctx.Err()
		}
	}
}

func (c *earlyCopy) tryMirror() (m *fork.Mirror, err error) {
	p := c.parent
	p.Locked(func(g *statemachine.Group) {
		switch {
		case p.Replacing():
		case g.HasSplit(c.Into), len(g.Configuration().Voters) == 0:
			err = errSplit
		default:
			m = p.Splits.BeginMirror(c.Split, g, p.Table, c.child.Table)
		}
	})
	return m, err
}

// abortMirror deletes the copies, unless the split has taken them.
func (c *earlyCopy) abortMirror(m *fork.Mirror) {
	c.parent.Locked(func(*statemachine.Group) { c.parent.Splits.AbortMirror(m) })
}

// step calls work between two entries of the parent, and rests.
func (c *earlyCopy) step(ctx context.Context, m *fork.Mirror, duty *snapshot.DutyCycle, work func()) error {
	p := c.parent
	err := ctx.Err()
	p.Locked(func(*statemachine.Group) {
		switch {
		case err != nil:
		case !p.Splits.Mirrors(m), p.Replacing():
			err = errBroken
		default:
			work()
		}
	})
	if err != nil {
		return err
	}
	return duty.Rest(ctx)
}

// copyChanged copies as many keys as are pending now. So it ends, however fast clients write.
func (c *earlyCopy) copyChanged(ctx context.Context, m *fork.Mirror, duty *snapshot.DutyCycle) error {
	for left := m.Pending(); ; {
		copied := 0
		if err := c.step(ctx, m, duty, func() { copied = m.CopyChanged() }); err != nil {
			return err
		}
		left -= copied
		if copied == 0 || left <= 0 {
			return nil
		}
	}
}

// awaitPeers sets allReady when this node leads the parent, and no other replica is still copying.
func (s *splitter) awaitPeers(ctx context.Context, c *earlyCopy) {
	copying := func(r raftgroup.Replica) bool {
		if r.Node == s.self || s.peers.Silent(r.Node) {
			return false
		}
		call, cancel := context.WithTimeout(ctx, peers.CallTimeout)
		defer cancel()
		ready, err := s.network.CallNode(call, r.Node, peers.CallSplitReady, binary.AppendUvarint(nil, uint64(c.Into)))
		return err == nil && !slices.Equal(ready, []byte{1})
	}
	reading := c.parent.Raft()
	var pause backoff.Pause
	for {
		if reading.Leads() && !slices.ContainsFunc(reading.Configuration().Replicas(), copying) {
			c.allReady.Store(true)
			s.worker.maintainSoon.Store(true)
			s.loop.Wake()
			return
		}
		if !pause.Sleep(ctx, backoff.Bounds{First: copyEvery, Last: pollAtLeast}) {
			return
		}
	}
}

// handleReady answers peers.CallSplitReady: 1 if the split need not wait for this node, otherwise 0.
func (s *splitter) handleReady(view *meta.State, body []byte) ([]byte, error) {
	into, size := binary.Uvarint(body)
	if size <= 0 || into >= uint64(len(s.partitions)) {
		return nil, errors.New("not the number of a partition")
	}
	ready := false
	s.loop.DoAndWait(func() {
		if c := s.copies[int(into)]; c != nil {
			ready = c.ready.Load() || !c.owns
		} else if pl := view.Group(into + 1); pl != nil {
			ready = !pl.Splitting() || !s.mayCopy(int(into), pl.From)
		}
	})
	if ready {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}
