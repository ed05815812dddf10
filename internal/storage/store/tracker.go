package store

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A Tracker records which keys in a table change, so that a structure derived from the table, such
// as a Mirror or a search index, can be kept up to date. Every write, expiry and eviction notifies
// the trackers before it changes a key.
//
// The owner periodically takes a cut, which collects the changed keys and can also fix the point in
// time as of which Read returns their values:
//
//	tracker := table.Track(options)
//	…                              // scan the table once
//	keys := Cut(true, tracker)     // the keys changed since Track or the previous cut
//	pinned := tracker.Read(key)    // the value as of the cut, regardless of later writes
//	if tracker.Broken() { … }      // discard the results, call Stop and start over
//
// Writers never wait for the tracker's owner. If the owner falls too far behind, the tracker
// becomes broken instead, which means that it stops recording and its results are invalid.
//
// Cut and Stop must not run concurrently with each other or with Read. All other methods are safe
// for concurrent use.
type Tracker struct {
	TrackOptions
	table *Table

	// changed holds one map of changed keys per stripe, guarded by that stripe's lock. If pins is
	// set, each key maps to its collection as of the last cut, or to nil if it did not hold one.
	changed []map[string]*Pinned
	pins    bool // written only while all stripes are locked

	pending atomic.Int64 // number of keys in changed
	bytes   atomic.Int64 // memory used by changed, including pinned values
	broken  atomic.Bool
}

// TrackOptions selects the keys that a Tracker follows. Prefixes and Kind cheaply rule out most
// keys, and Wanted makes the final decision.
type TrackOptions struct {
	// Database is the database that contains the wanted keys, or database.All. Flushing or swapping
	// other databases does not break the tracker.
	Database int
	// Prefixes lists the prefixes of the wanted keys. The empty prefix matches every key.
	Prefixes []string
	// Kind is the kind that a key must have either before or after the write. The zero value,
	// KindString, selects all kinds. It is never needed as a filter, because only collections can
	// be read as of a cut.
	Kind uint8
	// Wanted reports whether a key should be tracked. It is called before each write to a key that
	// may match, with the key's stripe locked, and must not block.
	Wanted func(key []byte) bool
	// MaxBytes limits the memory used for changed keys and pinned values. The tracker breaks if it
	// exceeds the limit. Zero means no limit.
	MaxBytes int64
	// Wake, if not nil, is signaled with a non-blocking send when the tracker records a key or
	// breaks.
	Wake chan<- struct{}
	// OnSplit, if not nil, is called by Table.AnnounceSplit with all stripes locked.
	OnSplit func(child int)
}

// changedKeyOverhead is the approximate size of a map entry in Tracker.changed, excluding the bytes
// of the key.
const changedKeyOverhead = 48

// Track starts recording changes to the keys selected by o. The caller must call Stop on the
// result.
func (t *Table) Track(o TrackOptions) *Tracker {
	k := &Tracker{TrackOptions: o, table: t, changed: make([]map[string]*Pinned, len(t.stripes))}
	t.LockAll()
	defer t.UnlockAll()
	t.trackers = append(t.trackers, k)
	t.updateTrie(k, (*prefixNode).add)
	return k
}

// AnnounceSplit notifies the trackers that a partition split has moved some keys to the partition
// whose ID is child. That partition's table must not have been written since the split.
func (t *Table) AnnounceSplit(child int) {
	t.LockAll()
	defer t.UnlockAll()
	for _, k := range t.trackers {
		if k.OnSplit != nil {
			k.OnSplit(child)
		}
	}
}

// Sibling starts a second tracker with the same options, except that it uses the given Wanted
// function and has no Wake or OnSplit. The caller must stop it.
func (k *Tracker) Sibling(wanted func(key []byte) bool) *Tracker {
	options := k.TrackOptions
	options.Wanted = wanted
	options.Wake = nil
	options.OnSplit = nil
	return k.table.Track(options)
}

// Fork returns a Sibling that continues to show k's most recent cut even after k is cut again. That
// cut must have been taken with pin set. Fork has the same concurrency restrictions as k.Read.
func (k *Tracker) Fork(wanted func(key []byte) bool) *Tracker {
	fork := k.Sibling(wanted)
	Cut(true, fork)
	for i := range k.changed {
		stripe := &k.table.stripes[i]
		stripe.Lock()
		tooNew := fork.changed[i] // k has recorded these keys as well
		fork.changed[i] = maps.Clone(k.changed[i])
		for key, old := range k.changed[i] {
			fork.pending.Add(1)
			if old != nil {
				// The fork needs its own pin, because k releases its pins at the next cut.
				fork.changed[i][key] = PinCollection(&old.Entry)
			}
		}
		stripe.Unlock()
		releaseAll(tooNew)
	}
	fork.bytes.Add(k.bytes.Load())
	if k.Broken() {
		fork.broken.Store(true)
	}
	return fork
}

// Stop breaks the tracker and removes it from its table. It may be called more than once.
func (k *Tracker) Stop() {
	t := k.table
	t.LockAll()
	k.broken.Store(true)
	t.trackers = slices.DeleteFunc(t.trackers, k.is)
	t.updateTrie(k, (*prefixNode).remove)
	t.UnlockAll()
	if k.pins {
		Cut(false, k)
	}
}

func (k *Tracker) is(other *Tracker) bool { return k == other }

// Broken reports whether the tracker may have missed a change. A tracker breaks when it is stopped,
// when it exceeds MaxBytes, and when its database is flushed, swapped or replaced by a snapshot. A
// broken tracker never recovers.
func (k *Tracker) Broken() bool { return k.broken.Load() }

// Pending returns the number of keys that have changed since the last cut.
func (k *Tracker) Pending() int { return int(k.pending.Load()) }

// ChangedKeys returns the keys that have changed since the last cut. It has the same concurrency
// restrictions as Read.
func (k *Tracker) ChangedKeys() (keys []string) {
	for i := range k.changed {
		stripe := &k.table.stripes[i]
		stripe.Lock()
		keys = slices.AppendSeq(keys, maps.Keys(k.changed[i]))
		stripe.Unlock()
	}
	return keys
}

// Bytes returns the amount of memory that counts against MaxBytes.
func (k *Tracker) Bytes() int64 { return k.bytes.Load() }

// Cut returns the keys that the trackers have recorded since the previous cut, and resets the
// trackers. If pin is true, Read shows the tables as of this moment until the next cut, because the
// first write to each key pins its old value.
//
// The cut is atomic across all trackers, because Cut locks all of their tables together, in the
// order given. The time for which it holds the locks does not depend on the number of keys.
func Cut(pin bool, trackers ...*Tracker) (keys []string) {
	var taken []map[string]*Pinned
	for _, k := range trackers {
		k.table.LockAll()
	}
	for _, k := range trackers {
		if k.Pending() > 0 {
			taken = append(taken, k.changed...)
			clear(k.changed)
		}
		k.pins = pin
		k.pending.Store(0)
		k.bytes.Store(0)
		k.table.UnlockAll()
	}
	for _, changed := range taken {
		keys = slices.AppendSeq(keys, maps.Keys(changed))
		releaseAll(changed)
	}
	return keys
}

func releaseAll(changed map[string]*Pinned) {
	for _, old := range changed {
		if old != nil {
			old.Release()
		}
	}
}

// Read returns the collection that a wanted key held at the last cut, or its current collection if
// that cut did not pin. It returns nil if the value is not of the tracker's Kind. Read returns
// expired entries too, and does not count as a use for eviction. The caller must release the
// result.
func (k *Tracker) Read(key []byte) *Pinned {
	s, h := k.table.LockKey(key)
	defer s.Unlock()
	if old, changed := k.changed[k.table.StripeIndex(h)][string(key)]; changed && k.pins {
		if old == nil {
			return nil
		}
		return PinCollection(&old.Entry)
	}
	return k.pin(s.shard, s.shard.blockOf(h, key))
}

// pin pins the entry in block b. It returns nil if there is no entry or the entry is not of the
// tracker's kind.
func (k *Tracker) pin(d *shard, b block) *Pinned {
	if !b.hasKind(k.Kind) {
		return nil
	}
	var e Entry
	d.entry(b, &e)
	d.layout.translateEntry(&e)
	return PinCollection(&e)
}

// hasKind reports whether b is a non-nil block whose entry has the given kind.
func (b block) hasKind(kind uint8) bool { return b.p != nil && b.kind() == kind }

// notifyTrackers notifies the matching trackers that a key is about to change. old is the key's
// current block, or zero if the key does not exist, and kind is the kind of the new value.
func (s *Stripe) notifyTrackers(h uint64, key []byte, old block, kind uint8) {
	// Follow the key's bytes down the trie. Each node on the way lists the trackers whose prefix
	// matches.
	for node, depth := s.trackers, 0; node != nil; depth++ {
		for _, k := range node.trackers {
			if k.Kind == KindString || k.Kind == kind || old.hasKind(k.Kind) {
				k.record(h, key, old)
			}
		}
		if depth == len(key) {
			return
		}
		node = node.child(key[depth])
	}
}

// record adds a key to the changed set if it is wanted and not yet in it. If the last cut pinned,
// record also pins the key's old value.
func (k *Tracker) record(h uint64, key []byte, old block) {
	if k.Broken() || !k.Wanted(key) {
		return
	}
	stripe := k.table.StripeIndex(h)
	if _, seen := k.changed[stripe][string(key)]; seen {
		return
	}
	bytes := changedKeyOverhead + len(key)
	var pinned *Pinned
	if k.pins {
		pinned = k.pin(k.table.stripes[stripe].shard, old)
	}
	if pinned != nil {
		bytes += pinned.Copied
	}
	if k.changed[stripe] == nil {
		k.changed[stripe] = map[string]*Pinned{}
	}
	k.changed[stripe][string(key)] = pinned
	k.pending.Add(1)
	if k.MaxBytes > 0 && k.bytes.Add(int64(bytes)) > k.MaxBytes {
		k.broken.Store(true)
	}
	timeutil.Signal(k.Wake)
}

// recordReset breaks the trackers that are affected by a change to all keys in the given databases.
// database.All stands for every database. It must be called before the change, with all stripes
// locked.
func (t *Table) recordReset(databases ...int) {
	t.resets++
	for _, k := range t.trackers {
		if k.Database == database.All || databases[0] == database.All || slices.Contains(databases, k.Database) {
			k.broken.Store(true)
			timeutil.Signal(k.Wake)
		}
	}
}

// Resets returns the number of database flushes and swaps so far. These operations change keys
// without calling Observer.KeyChanged. The caller must hold a stripe lock.
func (t *Table) Resets() uint64 { return t.resets }

// prefixNode is a node in the trie of all trackers' prefixes. Thanks to the trie, a write that
// matches no tracker usually examines only one or two bytes of the key, no matter how many trackers
// there are.
type prefixNode struct {
	trackers []*Tracker // trackers with a prefix that ends at this node
	labels   []byte     // labels[i] is the byte that leads to children[i]
	children []*prefixNode
	// starts is used only in the root. It has a bit for each byte that a matching key can start with.
	starts [256 / 64]uint64
}

// mayMatch reports whether any tracker in the trie rooted at n may match key. n may be nil. Every
// node has trackers for its own hidden keys, and this test spares other writes a walk of the trie.
func (n *prefixNode) mayMatch(key []byte) bool {
	return n != nil && (len(key) == 0 || n.starts[key[0]/64]>>(key[0]%64)&1 != 0)
}

// updateStarts recomputes n.starts.
func (n *prefixNode) updateStarts() {
	n.starts = [len(n.starts)]uint64{}
	for label := range 256 {
		if len(n.trackers) > 0 || n.child(byte(label)) != nil {
			n.starts[label/64] |= 1 << (label % 64)
		}
	}
}

// maxTrieNodes limits the number of trie nodes per tracker, which bounds how long Track and Stop
// block writers. Longer prefixes are truncated, leaving TrackOptions.Wanted to check the rest.
const maxTrieNodes = 128

func (n *prefixNode) child(label byte) *prefixNode {
	if i := slices.Index(n.labels, label); i >= 0 {
		return n.children[i]
	}
	return nil
}

func (n *prefixNode) add(prefix string, k *Tracker) {
	for _, label := range []byte(prefix) {
		if n.child(label) == nil {
			n.labels = append(n.labels, label)
			n.children = append(n.children, new(prefixNode))
		}
		n = n.child(label)
	}
	if !slices.Contains(n.trackers, k) {
		n.trackers = append(n.trackers, k)
	}
}

// remove undoes add. It also removes the nodes that have become empty.
func (n *prefixNode) remove(prefix string, k *Tracker) {
	if prefix == "" {
		n.trackers = slices.DeleteFunc(n.trackers, k.is)
		return
	}
	i := slices.Index(n.labels, prefix[0])
	if i < 0 {
		return
	}
	child := n.children[i]
	child.remove(prefix[1:], k)
	if len(child.trackers)+len(child.children) == 0 {
		n.labels = slices.Delete(n.labels, i, i+1)
		n.children = slices.Delete(n.children, i, i+1)
	}
}

// updateTrie adds or removes a tracker's prefixes after Table.trackers has changed. All stripes
// must be locked.
func (t *Table) updateTrie(k *Tracker, update func(*prefixNode, string, *Tracker)) {
	root := cmp.Or(t.stripes[0].trackers, new(prefixNode))
	for _, prefix := range k.Prefixes {
		depth := min(len(prefix), maxTrieNodes/len(k.Prefixes))
		update(root, prefix[:depth], k)
	}
	root.updateStarts()
	if len(t.trackers) == 0 {
		root = nil
	}
	for i := range t.stripes {
		t.stripes[i].trackers = root
	}
}
