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

// tables is the place from which an index, or a query that has left it, reads documents.
type tables struct {
	data     *dataset.Dataset
	database int
	schema   *schema.Schema
	slots    *ring.Table
	replicas []*replica // by partition
}

// replica is the state of one partition in a localIndex. The partition itself may or may not be on this node.
type replica struct {
	*partition.Partition
	tracker *store.Tracker      // nil: the index does not follow the partition, and may have outdated documents of it
	grant   partition.ReadGrant // ends when the table is replaced or dropped
	absent  bool                // the partition is on other nodes, so refresh drops its documents

	// mark is the last log index at which a transaction across partitions may have changed a document.
	mark      atomic.Uint64
	markAtCut uint64

	charged int64 // see chargePins

	scanning bool
	cursor   uint64

	// See split.go.
	isScanned atomic.Bool
	child     atomic.Pointer[replica]

	now       int64 // the time by which expiry is judged, in unix ms. Only searches advance it
	deadlines deadlines
}

const (
	// maxNotedBytes limits the memory of all trackers of an index: noted keys, and values that are pinned for a
	// query. Beyond it, the index scans the table again instead of slowing writers down.
	maxNotedBytes = 64 << 20
	// scanEnd is the limit of the cursors of store.Table.Scan.
	scanEnd = 1 << 48

	// replicaBytes is the approximate memory of a replica and its tracker, without noted keys.
	replicaBytes = 4 << 10
	// keyBytes is the approximate memory of a deadline or a postponed document, with a key of ordinary length.
	keyBytes = 128
)

// follows reports whether the index has missed no change of a partition's table.
func (x *tables) follows(r *replica) bool {
	return r.tracker != nil && !r.tracker.Broken() && x.data.Leadership.EndRead(r.Partition, r.grant) == nil
}

// needsAttach reports whether attach would change anything for a partition.
func (x *localIndex) needsAttach(r *replica) bool {
	switch {
	case r.tracker != nil:
		return !x.follows(r)
	case r.Mode() == partition.ModeAbsent:
		return !r.absent
	}
	return r.IsStandalone() || r.Raft().Readable()
}

// attachAll makes the index follow exactly the replicas that this node can read now.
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

// attach starts to follow a partition from scratch. It keeps the documents that the index already has, because
// most of them are usually unchanged, and their vectors are expensive to link again.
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
	// A scan cannot find the documents that are gone.
	known := x.index.Keys(func(slot int) bool { return x.slots.OfSlot(uint16(slot)) == r.Number })
	for _, key := range known {
		x.backlog = append(x.backlog, string(x.storedKey(key)))
	}
	if r.absent {
		return
	}
	r.grant = grant
	r.tracker = r.Table.Track(x.trackOptions(r))
	r.mark.CompareAndSwap(0, r.Raft().Visible()) // the scan may find any transaction so far
	r.scanning = true
	// Every search waits for the backlog. So if the known documents must be read again, all partitions are affected.
	x.startBuild(x.isEstablished && len(known) == 0)
}

func (x *localIndex) trackOptions(r *replica) store.TrackOptions {
	o := store.TrackOptions{
		Database: x.database,
		Kind:     store.KindHash,
		MaxBytes: maxNotedBytes / int64(x.data.Slots.Load().Len()),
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

// covers reports whether a key in a partition's table belongs to the index. After a split, the table of the parent
// still has the moved keys for a while.
func (x *tables) covers(r *replica, stored []byte) bool {
	db, key := database.Split(stored)
	return db == x.database && x.schema.Covers(string(key)) && x.data.Slots.Load().Of(stored) == r.Number
}

// scanSome takes one step of a partition's scan, and returns the stored keys of the documents that the index lacks.
// The others were refreshed after attach, or are still in the backlog.
func (x *localIndex) scanSome(r *replica) (keys []string) {
	r.cursor = r.Table.ScanOnly(&store.Filter{Database: x.database}, r.cursor, keysPerStep, func(e *store.Entry) {
		_, key := database.Split(e.Key)
		if e.Kind == r.tracker.Kind && x.covers(r, e.Key) && !x.index.Has(string(key)) {
			keys = append(keys, string(e.Key))
		}
	})
	x.pinned = false // the scan misses the documents that were deleted since the last cut
	x.advancedAt = time.Now()
	r.scanning = r.cursor != 0 || prolongScan(x.buildingSince)
	r.isScanned.Store(!r.scanning)
	return keys
}

// storedKey returns the key under which the tables have a document.
func (x *tables) storedKey(key string) []byte {
	return database.AppendKey(make([]byte, 0, len(key)+8), x.database, []byte(key))
}

// ownerOf returns the partition that has a stored key now, and the key's slot.
func (x *tables) ownerOf(stored []byte) (*replica, int) {
	slot := ring.Slot(stored)
	return x.replicas[x.slots.OfSlot(slot)], int(slot)
}

// deadlines has the times at which documents change without a write, because their key or a field expires.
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

// set replaces the deadline of a key; 0 removes it.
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

// due returns a key whose deadline has passed at a time, if there is one.
func (d *deadlines) due(now int64) (key string, ok bool) {
	if len(d.byKey) == 0 {
		return "", false
	}
	first, _ := d.byTime.Min()
	return first.key, first.at <= now
}

// firstDue returns up to n keys whose deadlines have passed at a time.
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
