package node

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Splits make new partitions from the upper slots of others.
//
// The new partition, the child, is born on the nodes of the old one, the parent, by one entry of the parent's
// log (statemachine.Group.Fork). No key passes through the log or the network.
//
//  1. When the meta group has reserved the split, each replica copies the moving keys to the child's table,
//     and keeps the copies up to date (split_copy.go). The parent serves them meanwhile.
//  2. When all replicas are ready, the parent's leader proposes the entry.
//  3. A replica that applies it copies the keys that have changed last, refuses the moved slots from now
//     on, and starts the child's replica. That has the id of the parent's replica, and its first index is
//     that of the split. The leader's node starts the election, and requests wait for its end.
//  4. In the background, the node writes the child's first snapshot. Until then a restart gets the child's
//     first data from the parent's snapshot and log (raftgroup.RecordFork, replayer.addFork).
//  5. When the child has applied a later entry, a majority has it. The parent deletes the moved keys.
//
// A replica may meet the entry without a copy: after a restart, or if it lags.
// Then it copies from an image (fork.fill), and writes the first snapshot before the child's replica starts.
//
// Invariants:
//
//   - Whatever a replica of the child has voted for or acknowledged, a restart finds the data before it: in
//     a snapshot of the child, or in the parent's snapshot and log. So while the child has no snapshot
//     (Partition.unsaved), the parent neither writes nor accepts one, and is not removed.
//   - The parent writes and sends no snapshot between the split and step 5 (Partition.splitting). So a
//     replica of the parent that skips the split, because it gets a snapshot, can get the child's entries
//     from a majority.
//   - After the split, only FLUSHDB and SWAPDB change a moved key of the parent, and this node knows the
//     child by then. So a read that has found the parent before the split may return the key, but not
//     after the child has it: see Engine.endRead.

// fork is a new partition until its replica begins.
type fork struct {
	command.Split
	First statemachine.State  // the position of the split, with which it begins
	Group *statemachine.Group // its state
	Image *store.TableView    // of the parent's table at the split; the owner of the fork closes it
	// filled is set if the child's table has its first data, and restored if recovery has started the child too.
	filled, restored bool
	copies           duplicates
	generations      [database.Count]store.Generation // of the parent's table at the split
}

// movingKeys returns a function that reports whether a key of a group has a slot from at on.
func movingKeys(at uint16, g *statemachine.Group) func(key []byte) bool {
	moved := g.Moved()
	return func(key []byte) bool { return ring.Slot(key) >= at && !moved(key) }
}

// applyAndFork is statemachine.Group.Apply. f is the partition that begins with the entry; nil: none.
func (p *Partition) applyAndFork(index, term uint64, entry []byte, sink command.Sink) (f *fork, err error) {
	err = p.applyAndRecord(index, term, entry, sink)
	if group := p.group.Fork(); group != nil {
		split, _ := command.SplitOf(entry)
		f = &fork{Split: split, First: group.State(), Group: group, Image: p.Table.NewView()}
		f.generations = p.Table.Generations()
	}
	return f, err
}

// fill copies the entries of the new partition to its table, which is empty. It calls pause
// regularly, and ends with its error.
func (f *fork) fill(t *store.Table, pause func() error) error {
	t.SetTime(f.First.Stamp)
	moves := movingKeys(f.At, f.Group)
	var some []store.Entry
	for some = f.Image.Next(some); len(some) > 0; some = f.Image.Next(some) {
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

// complete reports whether the split is complete here. applied is the index that the new
// partition's replica has applied: an entry after its first index is committed only if a majority
// has begun.
func (f *fork) complete(applied uint64) bool {
	return applied > f.First.Index
}
