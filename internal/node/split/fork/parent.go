package fork

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Parent is the state of the splits of one partition on one node. The zero value has no split. Its methods
// get the table and the group as arguments, because recovery and snapshots replace them.
type Parent struct {
	splitting atomic.Int32 // the number of applied splits before their EndSplit
	unsaved   atomic.Int32 // the number of children that have no snapshot yet
	mirror    *Mirror      // guarded by the partition's lock; nil: no keys are being copied

	mu sync.Mutex
	// moved counts the moved keys in the table by the generation of their database, so that FLUSHDB and
	// SWAPDB need not know of a split. Guarded by mu.
	moved map[store.Generation]store.Count
	// uncounted is the number of splits whose keys are not in moved, because this node has not copied
	// them yet. Guarded by mu.
	uncounted int
}

// Mirror is a copy of the moving keys in the child's table, which follows the changes of the parent's table.
// Its methods need the lock of the partition.
type Mirror struct {
	command.Split
	*store.Mirror
}

// maxPending limits the changed keys that wait for their copy, and so the time that the entry of the split
// takes. Beyond it, the goroutine that applies entries copies them.
const maxPending = 4096

// BeginMirror starts copying the keys of a future split from the partition's table to the child's. It returns nil if
// the mirror of an earlier split still exists, which happens on a replica that lags.
func (p *Parent) BeginMirror(split command.Split, g *statemachine.Group, table, child *store.Table) *Mirror {
	if p.mirror != nil {
		return nil
	}
	p.mirror = &Mirror{split, table.Mirror(child, MovingKeys(split.At, g))}
	return p.mirror
}

// Mirrors reports whether m still follows the table. It does not after a split, FLUSHDB or SWAPDB.
func (p *Parent) Mirrors(m *Mirror) bool { return p.mirror == m && !m.Broken() }

// AbortMirror deletes the copies of m, unless the entry of the split has taken them.
func (p *Parent) AbortMirror(m *Mirror) {
	if p.mirror == m {
		m.Abort()
		p.mirror = nil
	}
}

// AfterApply must be called after g has applied an entry to the table. If the entry has split the partition, it
// returns the child; otherwise nil. usage is the memory of the node.
func (p *Parent) AfterApply(g *statemachine.Group, table *store.Table, usage *store.Memory, entry []byte) *Fork {
	m := p.mirror
	child := g.Fork()
	if child == nil {
		for m != nil && m.Pending() > maxPending && !m.Broken() {
			m.CopyChanged()
		}
		return nil
	}
	split, _ := command.SplitOf(entry)
	f := p.NewFork(split, child, table, usage)
	p.begin()
	switch {
	case m == nil:
	case m.Split == split && m.Scanned() && !m.Broken():
		m.Complete(f.SetDuplicateBytes)
		f.Filled = true
	default: // the mirror is too late, or belongs to a later split, whose keys this one changes
		m.Abort()
	}
	p.mirror = nil
	return f
}

// begin records that the table has the moved keys of one more split.
func (p *Parent) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.splitting.Add(1) == 1 {
		p.moved = nil
		p.uncounted = 0
	}
	p.uncounted++
}

// HasMovedKeys reports whether the table may still have keys that a split has moved to a child.
func (p *Parent) HasMovedKeys() bool { return p.splitting.Load() > 0 }

// EndSplit records that the moved keys of one split are deleted, and that snapshots may leave them out.
func (p *Parent) EndSplit() { p.splitting.Add(-1) }

// Reset ends all splits, because the table is emptied or their keys are dropped together.
func (p *Parent) Reset() { p.splitting.Store(0) }

// AddUnsaved changes the number of children that run without a snapshot: see LogNeeded.
func (p *Parent) AddUnsaved(children int32) { p.unsaved.Add(children) }

// LogNeeded reports whether a restart would make a child from this partition's snapshot and log. Then neither
// may be replaced or removed.
func (p *Parent) LogNeeded() bool { return p.unsaved.Load() > 0 }
