package fork

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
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

	generations    [database.Count]store.Generation // of the parent's table at the split
	usage          *store.Memory
	duplicateBytes int64
}

// MovingKeys returns a function that reports whether a split at a slot moves a key of a group. Keys that an
// earlier split has moved may still be in the table, but do not move again.
func MovingKeys(at uint16, g *statemachine.Group) func(key []byte) bool {
	moved := g.Moved()
	return func(key []byte) bool { return ring.Slot(key) >= at && !moved(key) }
}

// Fill copies the child's keys from View to its table, which is empty. It calls pause regularly, and ends
// with its error.
func (f *Fork) Fill(t *store.Table, pause func() error) error {
	t.SetTime(f.First.Timestamp)
	moves := MovingKeys(f.At, f.Group)
	var some []store.Entry
	for some = f.View.Next(some); len(some) > 0; some = f.View.Next(some) {
		err := t.LoadAll(slices.DeleteFunc(some, func(e store.Entry) bool { return !moves(e.Key) }))
		if err != nil {
			return err
		}
		if err := pause(); err != nil {
			return err
		}
	}
	return nil
}

// SetDuplicateBytes sets the size of the entries that both tables have. They count only once for the memory
// limit: otherwise a split of a full cache would evict as many keys as it moves. The last call must pass 0.
func (f *Fork) SetDuplicateBytes(bytes int64) {
	f.usage.Discount(bytes - f.duplicateBytes)
	f.duplicateBytes = bytes
}

// DuplicateBytes returns the last value of SetDuplicateBytes.
func (f *Fork) DuplicateBytes() int64 { return f.duplicateBytes }
