package search

import (
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file connects a search index to the partitions' tables. The index follows a partition by
// attaching a tracker (store.Tracker), which records the key of every document that changes, and
// then scanning the table for the documents that already exist. Recorded keys wait in the index's
// backlog until they are refreshed (reindexed). If the tracker overflows or the table is replaced,
// the index attaches again and repeats the scan.

// tables is the source from which documents are read. Each index has one, and a query that uses its
// own trackers has a private copy.
type tables struct {
	data     *dataset.Dataset
	database int
	schema   *schema.Schema
	slots    *ring.Table
	replicas []*replica // indexed by partition
}

// replica holds a localIndex's state for one partition, whether or not that partition is stored on
// this node.
type replica struct {
	*partition.Partition
	// tracker is nil if the index is not following the partition, in which case the index may still
	// contain outdated documents from it.
	tracker *store.Tracker
	grant   partition.ReadGrant // invalidated when the table is replaced or removed
	absent  bool                // not on this node, so refresh removes its documents

	// mark is the latest log index at which a cross-partition transaction may have modified a
	// document. markAtCut is its value when the index last took a snapshot (a cut). A search uses
	// it to detect a transaction that only some partitions have applied.
	mark      atomic.Uint64
	markAtCut uint64

	charged int64 // see chargePins

	scanning bool
	scan     *scan   // nil before the first step
	progress float64 // fraction of the table that has been scanned

	// These fields let the index follow a split without a scan. See split.go.
	isScanned atomic.Bool
	child     atomic.Pointer[replica]

	now       int64 // expiry time in Unix ms; advanced only by searches
	deadlines deadlines
}

const (
	// maxTrackedBytes limits the total memory of an index's trackers, which consists of recorded
	// keys and values pinned for queries. If it is exceeded, the index rescans the table instead of
	// slowing down writers.
	maxTrackedBytes = 64 << 20

	// replicaBytes is the approximate memory usage of a replica and its tracker, excluding recorded
	// keys.
	replicaBytes = 4 << 10
	// keyBytes is the approximate memory usage of a deadline or a postponed document, assuming a
	// key of typical length.
	keyBytes = 128
)

// follows reports whether the index has captured every change to a partition's table.
func (x *tables) follows(r *replica) bool {
	return r.tracker != nil && !r.tracker.Broken() && x.data.Leadership.EndRead(r.Partition, r.grant) == nil
}

// needsAttach reports whether calling attach for a partition would have any effect.
func (x *localIndex) needsAttach(r *replica) bool {
	switch {
	case r.tracker != nil:
		return !x.follows(r)
	case r.Mode() == partition.ModeAbsent:
		return !r.absent
	}
	return r.IsStandalone() || r.Raft().Readable()
}

// attachAll makes the index follow exactly the replicas that are currently readable on this node.
func (x *localIndex) attachAll() {
	x.slots = x.data.Slots.Load()
	for _, p := range x.data.Partitions[len(x.replicas):x.slots.Len()] {
		x.replicas = append(x.replicas, x.inherit(p))
	}
	for _, r := range x.replicas {
		if x.needsAttach(r) {
			x.attach(r)
		}
	}
}

// attach starts following a partition from scratch, with a new tracker and a new scan. It retains
// the documents that are already indexed, because most of them are usually unchanged and relinking
// their vectors is expensive.
func (x *localIndex) attach(old *replica) {
	old.stop()
	r := &replica{Partition: old.Partition}
	x.replicas[r.Number] = r
	x.pinned = false
	grant, err := x.data.Leadership.BeginRead(r.Partition, wire.Local, 0, nil)
	r.absent = err != nil && r.Mode() == partition.ModeAbsent
	if err != nil && !r.absent {
		return
	}
	// A scan cannot discover deleted documents, so recheck every document that is already indexed.
	indexed := x.index.Keys(func(slot int) bool { return x.slots.OfSlot(uint16(slot)) == r.Number })
	for _, key := range indexed {
		x.backlog = append(x.backlog, string(x.storedKey(key)))
	}
	if r.absent {
		return
	}
	r.grant = grant
	r.tracker = r.Table.Track(x.trackOptions(r))
	r.mark.CompareAndSwap(0, r.Raft().Visible()) // the scan may see any transaction up to now
	r.scanning = true
	// Every search waits for the backlog, so the build can be partial only if no indexed documents
	// have to be rechecked.
	x.startBuild(x.isEstablished && len(indexed) == 0)
}

// trackOptions returns the options for r's tracker. Its Wanted callback runs during each matching
// write, and also updates r.mark if the write belongs to a cross-partition transaction.
func (x *localIndex) trackOptions(r *replica) store.TrackOptions {
	o := store.TrackOptions{
		Database: x.database,
		Kind:     store.KindHash,
		MaxBytes: maxTrackedBytes / int64(x.data.Slots.Load().Len()),
		Wake:     x.wake,
		OnSplit:  func(child int) { x.trackChild(r, child) },
	}
	if x.schema.JSON {
		o.Kind = store.KindDocument
	}
	for _, prefix := range x.schema.Prefixes {
		o.Prefixes = append(o.Prefixes, database.StoredPrefixes(x.database, prefix)...)
	}
	o.Wanted = func(stored []byte) bool {
		if !x.covers(r, stored) {
			return false
		}
		if x.growth.Outdate() {
			timeutil.Signal(x.wake)
		}
		if locks := r.Locks(); locks != nil && locks.Writes(stored) {
			r.mark.Store(r.Raft().Visible())
		}
		return true
	}
	return o
}

func (r *replica) stop() {
	r.scan.stop()
	if r.tracker != nil {
		r.tracker.Stop()
	}
	if child := r.child.Swap(nil); child != nil {
		child.stop()
	}
}

// stopTrackers stops following the tables.
func (x *tables) stopTrackers() {
	for _, r := range x.replicas {
		r.stop()
	}
	x.replicas = nil
	x.slots = nil
}

// covers reports whether a key in a partition's table belongs in the index. It checks the slot
// table too, because after a split the parent's table still contains the moved keys for a while.
func (x *tables) covers(r *replica, stored []byte) bool {
	db, key := database.Split(stored)
	return db == x.database && x.schema.Covers(string(key)) && x.data.Slots.Load().Of(stored) == r.Number
}

// scanSome performs one step of a partition's scan and returns the stored keys of the documents
// that are not yet indexed. Documents that are indexed have either been refreshed since attach or
// are still in the backlog.
func (x *localIndex) scanSome(r *replica) (keys []string) {
	if r.scan == nil {
		r.scan = x.sweeps.start(sweepID{r.Table, x.database}, r.tracker.Kind, x.schema.Prefixes)
		r.progress = 0
	}
	for _, stored := range r.scan.next(&r.progress) {
		_, key := database.Split([]byte(stored))
		if x.covers(r, []byte(stored)) && !x.index.Has(string(key)) {
			keys = append(keys, stored)
		}
	}
	if r.progress == 1 {
		r.scan = nil // it has left its sweep
	}
	x.pinned = false // the scan misses documents deleted since the last cut
	x.advancedAt = time.Now()
	r.scanning = r.scan != nil || prolongScan(x.buildingSince)
	r.isScanned.Store(!r.scanning)
	return keys
}

// storedKey returns the key under which a document is stored in the tables, which also encodes its
// database.
func (x *tables) storedKey(key string) []byte {
	return database.AppendKey(make([]byte, 0, len(key)+8), x.database, []byte(key))
}

// ownerOf returns the partition that currently owns a stored key, along with the key's slot.
func (x *tables) ownerOf(stored []byte) (*replica, int) {
	slot := ring.Slot(stored)
	return x.replicas[x.slots.OfSlot(slot)], int(slot)
}

// deadlines tracks the times at which documents will change without being written, because the key
// or one of its fields expires.
type deadlines struct {
	byKey  map[string]int64
	byTime *btree.BTreeG[deadline]
}

type deadline struct {
	at  int64
	key string
}

func (a deadline) less(b deadline) bool {
	return a.at < b.at || (a.at == b.at && a.key < b.key)
}

// set replaces the deadline for a key. A time of 0 removes the deadline.
func (d *deadlines) set(key string, at int64) {
	old := d.byKey[key]
	if old == at {
		return
	}
	if d.byKey == nil {
		d.byKey = map[string]int64{}
		d.byTime = btree.NewBTreeGOptions(deadline.less, btree.Options{NoLocks: true})
	}
	d.byTime.Delete(deadline{old, key})
	delete(d.byKey, key)
	if at != 0 {
		d.byKey[key] = at
		d.byTime.Set(deadline{at, key})
	}
}

// due returns a key whose deadline is at or before now, if there is one.
func (d *deadlines) due(now int64) (key string, ok bool) {
	if len(d.byKey) == 0 {
		return "", false
	}
	first, _ := d.byTime.Min()
	return first.key, first.at <= now
}

// firstDue returns up to n keys whose deadlines are at or before now.
func (d *deadlines) firstDue(now int64, n int) (keys []string) {
	if len(d.byKey) == 0 {
		return nil
	}
	d.byTime.Scan(func(next deadline) bool {
		if next.at > now {
			return false
		}
		keys = append(keys, next.key)
		return len(keys) < n
	})
	return keys
}
