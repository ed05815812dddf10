package fork

import (
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A Fork represents the new partition (the child) that a split creates from the upper slots of an
// existing partition (the parent). It exists from the moment the split entry in the parent's log is
// applied until the child's replica starts, and holds everything needed to build that replica. A
// Fork is owned by one goroutine at a time.
type Fork struct {
	command.Split
	First statemachine.State  // position of the split entry, where the child's log begins
	Group *statemachine.Group // the child's replicated state
	View  *store.TableView    // the parent's table at the split; closed by the Fork's owner

	Filled bool // a mirror has copied all keys, so Fill is not needed
	// Restored reports that recovery has found the child's replica, or created it from this fork,
	// and has closed View.
	Restored bool

	parent      *Parent
	table       *store.Table      // the parent's table
	generations store.Generations // the table's generations at the split
	usage       *store.Memory
	// duplicateBytes is the size of the entries that are in both tables; see SetDuplicateBytes.
	duplicateBytes int64
}

// NewFork returns a Fork that takes over the split's slots from the current contents of the
// parent's table. usage is the node's memory accounting.
func (p *Parent) NewFork(
	split command.Split, child *statemachine.Group, table *store.Table, usage *store.Memory,
) *Fork {
	return &Fork{
		Split: split, First: child.State(), Group: child, View: table.NewView(),
		parent: p, table: table, generations: table.Generations(), usage: usage,
	}
}

// MovingKeys returns a function that reports whether splitting g at the given slot moves a key. It
// returns false for keys that an earlier split has already moved, which may still be in the table.
func MovingKeys(at uint16, g *statemachine.Group) func(key []byte) bool {
	moved := g.Moved()
	return func(key []byte) bool { return ring.Slot(key) >= at && !moved(key) }
}

// IsHuge reports whether e is a large collection that accounts for at least 1/64 of its table's
// size. The parent and child tables normally share large collections. A split's copy of a huge
// collection does not count against the memory limit, because the collection cannot be divided and
// could otherwise block every split.
func IsHuge(e *store.Entry, tableBytes int64) bool {
	return e.Large() && e.StoredBytes() >= tableBytes/64
}

// errViewLost means that a view could not read its old values back from its temporary file.
var errViewLost = errors.New("cannot read the temporary file that holds the keys being split off; check the disk")

// Fill moves the child's keys to t, the child's table, which must be empty. It reads the keys from
// View in batches and deletes each batch from the parent's table, so it needs little memory beyond
// a second copy of the largest value. Fill calls pause after each batch, and stops if pause returns
// an error.
//
// If SWAPDB has run since the split, some of the keys may remain in the parent's table.
// Parent.DropMoved deletes them.
func (f *Fork) Fill(t *store.Table, pause func() error) error {
	t.SetTime(f.First.Timestamp)
	isMoving := MovingKeys(f.At, f.Group)
	usedAtCompaction := f.usage.Taken()
	var batch []store.Entry
	var keys [][]byte
	for batch = f.View.Next(batch); len(batch) > 0; batch = f.View.Next(batch) {
		batch = slices.DeleteFunc(batch, func(e store.Entry) bool { return !isMoving(e.Key) })
		if err := t.LoadAll(batch); err != nil {
			return err
		}
		keys = keys[:0]
		for i := range batch {
			keys = append(keys, batch[i].Key)
		}
		f.parent.delete(f.table, keys)
		if f.usage.Taken()-usedAtCompaction > f.usage.Budget().Headroom()/compactionsPerHeadroom {
			f.CompactParent()
			usedAtCompaction = f.usage.Taken()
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

// compactionsPerHeadroom controls how often Fill compacts the parent's table. It does so whenever
// memory use has grown by the budget's headroom divided by this value.
const compactionsPerHeadroom = 16

// CompactParent returns the deleted keys' memory to the operating system if the memory budget is
// running low. This is necessary because the child's table cannot reuse memory that belongs to the
// parent's table.
func (f *Fork) CompactParent() {
	if f.usage.Budget().Level() >= footprint.Low {
		f.table.Compact()
	}
}

// IsMoved reports whether key's slot is at or above the split point, so that the parent no longer
// owns the key.
func (f *Fork) IsMoved(key []byte) bool { return ring.Slot(key) >= f.At }

// SetDuplicateBytes sets the size of the entries that are in both tables, so that they count only
// once against the memory limit. Otherwise, splitting a full cache would evict as many keys as it
// moves. The last call must pass 0.
func (f *Fork) SetDuplicateBytes(bytes int64) {
	f.usage.Discount(bytes - f.duplicateBytes)
	f.duplicateBytes = bytes
}

// DuplicateBytes returns the value most recently passed to SetDuplicateBytes.
func (f *Fork) DuplicateBytes() int64 { return f.duplicateBytes }
