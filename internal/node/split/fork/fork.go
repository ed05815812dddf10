package fork

import (
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Fork is a new partition from the entry of its split until its replica starts. One goroutine owns it at a time.
type Fork struct {
	command.Split
	First statemachine.State  // the position of the split's entry, at which the child's log begins
	Group *statemachine.Group // the child's replicated state
	View  *store.TableView    // of the parent's table at the split; the owner of the fork closes it

	Filled   bool // a mirror has put all keys into the child's table, so Fill is not needed
	Restored bool // recovery has found the child's replica, or made it from this fork, and has closed View

	parent         *Parent
	table          *store.Table                     // of the parent
	generations    [database.Count]store.Generation // of the parent's table at the split
	usage          *store.Memory
	duplicateBytes int64
}

// NewFork returns the fork that takes the slots of a split from the parent's table, as it is now. usage is the memory
// of the node.
func (p *Parent) NewFork(
	split command.Split, child *statemachine.Group, table *store.Table, usage *store.Memory,
) *Fork {
	return &Fork{
		Split: split, First: child.State(), Group: child, View: table.NewView(),
		parent: p, table: table, generations: table.Generations(), usage: usage,
	}
}

// MovingKeys returns a function that reports whether a split at a slot moves a key of a group. Keys that an
// earlier split has moved may still be in the table, but do not move again.
func MovingKeys(at uint16, g *statemachine.Group) func(key []byte) bool {
	moved := g.Moved()
	return func(key []byte) bool { return ring.Slot(key) >= at && !moved(key) }
}

// IsHuge reports whether an entry is a collection with a substantial part of its table's bytes. Both tables of a split
// normally share a large collection. A huge one does not count against the memory limit, because it cannot be divided,
// and could otherwise prevent every split.
func IsHuge(e *store.Entry, tableBytes int64) bool {
	return e.Large() && e.StoredBytes() >= tableBytes/64
}

// errViewLost means that the old values of a view could not be read back from its temporary file.
var errViewLost = errors.New("cannot read the temporary file with the keys of the split; check the disk")

// Fill moves the child's keys to its table, which is empty. It reads them from View, and deletes each batch from the
// parent's table, so it needs little memory beyond a second copy of the largest value. It calls pause regularly, and
// ends with its error.
//
// A SWAPDB since the split can leave some of the keys in the parent's table, for Parent.DropMoved.
func (f *Fork) Fill(t *store.Table, pause func() error) error {
	t.SetTime(f.First.Timestamp)
	moves := MovingKeys(f.At, f.Group)
	compactedAt := f.usage.Taken()
	var some []store.Entry
	var keys [][]byte
	for some = f.View.Next(some); len(some) > 0; some = f.View.Next(some) {
		some = slices.DeleteFunc(some, func(e store.Entry) bool { return !moves(e.Key) })
		if err := t.LoadAll(some); err != nil {
			return err
		}
		keys = keys[:0]
		for i := range some {
			keys = append(keys, some[i].Key)
		}
		f.parent.delete(f.table, keys)
		if f.usage.Taken()-compactedAt > f.usage.Budget().Headroom()/compactionsPerHeadroom {
			f.CompactParent()
			compactedAt = f.usage.Taken()
		}
		if err := pause(); err != nil {
			return err
		}
	}
	if f.View.Cancelled() {
		return errViewLost
	}
	return nil
}

// compactionsPerHeadroom limits how far the child's table grows before the parent's table shrinks.
const compactionsPerHeadroom = 16

// CompactParent returns the memory of the deleted keys to the system, if the budget needs it. The child's table cannot
// reuse that memory.
func (f *Fork) CompactParent() {
	if f.usage.Budget().Level() >= footprint.Low {
		f.table.Compact()
	}
}

// IsMoved reports whether a key is beyond the slots that the parent keeps.
func (f *Fork) IsMoved(key []byte) bool { return ring.Slot(key) >= f.At }

// SetDuplicateBytes sets the size of the entries that both tables have. They count only once for the memory
// limit: otherwise a split of a full cache would evict as many keys as it moves. The last call must pass 0.
func (f *Fork) SetDuplicateBytes(bytes int64) {
	f.usage.Discount(bytes - f.duplicateBytes)
	f.duplicateBytes = bytes
}

// DuplicateBytes returns the last value of SetDuplicateBytes.
func (f *Fork) DuplicateBytes() int64 { return f.duplicateBytes }
