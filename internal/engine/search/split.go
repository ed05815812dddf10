package search

import (
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file lets a search index survive a partition split without a rebuild. The index follows each
// partition through a tracker, which records the keys of changed documents. A split moves documents
// but does not modify them, so the index does not have to scan the new (child) partition, provided
// that it has followed the parent up to the split and follows the child from then on.
//
// The handover has two steps. trackChild starts the child's tracker during the split, and inherit
// later adds the child to the index.

// trackChild starts tracking a new partition before its first write. It runs on the Raft loop and
// does not hold the index's locks.
func (x *localIndex) trackChild(parent *replica, number int) {
	// If the node learned of the split before its replica applied it, the parent's tracker has been
	// ignoring the moved keys, and the child must be scanned after all.
	isNext := x.data.Slots.Load().Len() == number
	if !isNext || !parent.isScanned.Load() || parent.child.Load() != nil {
		return
	}
	child := &replica{Partition: x.data.Partitions[number]}
	child.tracker = child.Table.Track(x.trackOptions(child))
	parent.child.Store(child)
}

// inherit returns the state for a partition that is new to the index. If trackChild has been
// following the partition, inherit takes over that tracker and the expiry deadlines that the parent
// recorded for the moved keys. Otherwise the result has no tracker, and the partition must be
// scanned.
//
// For example, suppose that doc:1 is written, and then moves to the child before it has been
// reindexed. Only the parent's tracker knows of that write. inherit therefore empties the tracker
// (store.Cut) into the backlog of keys to reindex, and doc:1 is then read from its new partition.
func (x *localIndex) inherit(p *partition.Partition) *replica {
	for _, parent := range x.replicas {
		child := parent.child.Load()
		if child == nil || child.Partition != p {
			continue
		}
		parent.child.Store(nil)
		x.backlog = append(x.backlog, store.Cut(false, parent.tracker)...) // some of these keys have moved
		x.pinned = false
		// The grant lets the index detect later that the child's table has been replaced. If the
		// child is unreadable or the parent's tracker has missed changes, fall back to a scan.
		grant, err := x.data.Leadership.BeginRead(p, wire.Local, 0, nil)
		if err != nil || !x.follows(parent) {
			child.stop()
			break
		}
		child.grant = grant
		child.now = parent.now
		// The mark is the latest log index at which a cross-partition transaction may have changed
		// a document. If the tracker has not seen one, assume the latest possible index.
		child.mark.CompareAndSwap(0, p.Raft().Visible())
		child.isScanned.Store(true)
		for key, at := range parent.deadlines.byKey {
			if x.slots.Of([]byte(key)) == p.Number {
				parent.deadlines.set(key, 0)
				child.deadlines.set(key, at)
			}
		}
		return child
	}
	return &replica{Partition: p}
}
