package fork

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Parent tracks the splits of one partition on one node. A split transfers the partition's upper
// slots to a new partition, the child, and takes effect when its log entry (the split entry) is
// applied. BeginMirror starts copying the keys in advance, AfterApply completes the copy at the
// split entry, and EndSplit is called once the moved keys have been deleted from the parent's
// table.
//
// The zero value has no splits in progress. The methods take the table and the group as arguments
// because recovery and snapshot installation replace them.
type Parent struct {
	splitting atomic.Int32 // number of applied splits for which EndSplit has not been called
	unsaved   atomic.Int32 // number of children that have no snapshot yet
	mirror    *Mirror      // guarded by the partition's lock; nil if no keys are being copied

	mu sync.Mutex
	// moved counts the moved keys that are still in the table. It is keyed by database generation
	// rather than by database number, so that FLUSHDB and SWAPDB do not need to know about splits.
	// Guarded by mu.
	moved map[store.Generation]store.Count
	// uncounted is the number of splits whose keys are not yet included in moved, because this node
	// has not copied them yet. Guarded by mu.
	uncounted int
}

// A Mirror maintains a copy of the moving keys in the child's table, tracking changes to the
// parent's table. Callers of its methods must hold the partition's lock.
type Mirror struct {
	command.Split
	*store.Mirror
}

// maxPending limits the number of changed keys waiting to be copied, and thus the time it takes to
// apply the split entry. Above this limit, the goroutine that applies entries copies the keys
// itself.
const maxPending = 4096

// BeginMirror starts copying the keys of an upcoming split from the partition's table to the
// child's. It returns nil if the mirror for an earlier split still exists, which can happen on a
// lagging replica.
func (p *Parent) BeginMirror(split command.Split, g *statemachine.Group, table, child *store.Table) *Mirror {
	if p.mirror != nil {
		return nil
	}
	p.mirror = &Mirror{split, table.Mirror(child, MovingKeys(split.At, g))}
	return p.mirror
}

// Mirrors reports whether m is still tracking the table. A split, FLUSHDB or SWAPDB invalidates the
// mirror.
func (p *Parent) Mirrors(m *Mirror) bool { return p.mirror == m && !m.Broken() }

// AbortMirror deletes the copies that m has made. It does nothing if the split entry has already
// consumed m.
func (p *Parent) AbortMirror(m *Mirror) {
	if p.mirror == m {
		m.Abort()
		p.mirror = nil
	}
}

// AfterApply must be called after g has applied an entry to the table. It returns the child if the
// entry split the partition, and nil otherwise. usage is the node's memory accounting.
func (p *Parent) AfterApply(g *statemachine.Group, table *store.Table, usage *store.Memory, entry []byte) *Fork {
	m := p.mirror
	// Fork returns nil unless the entry just applied was a split.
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
	default:
		// Either the mirror did not finish in time, or it belongs to a later split whose key set
		// this split has just changed.
		m.Abort()
	}
	p.mirror = nil
	return f
}

// begin records that the table now contains the moved keys of one more split.
func (p *Parent) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	// No other split is in progress, so discard any counts left from earlier ones.
	if p.splitting.Add(1) == 1 {
		p.moved = nil
		p.uncounted = 0
	}
	p.uncounted++
}

// HasMovedKeys reports whether the table may still contain keys that a split has moved to a child.
func (p *Parent) HasMovedKeys() bool { return p.splitting.Load() > 0 }

// EndSplit records that one split's moved keys have been deleted, and that snapshots may now omit
// them.
func (p *Parent) EndSplit() { p.splitting.Add(-1) }

// Reset marks all splits as finished. It is called when the table is emptied, or when the moved
// keys of all splits are deleted together.
func (p *Parent) Reset() { p.splitting.Store(0) }

// AddUnsaved adjusts the number of children that are running without a snapshot. See LogNeeded.
func (p *Parent) AddUnsaved(children int32) { p.unsaved.Add(children) }

// LogNeeded reports whether a restart would have to rebuild a child from this partition's snapshot
// and log. While it is true, neither may be replaced or removed.
func (p *Parent) LogNeeded() bool { return p.unsaved.Load() > 0 }
