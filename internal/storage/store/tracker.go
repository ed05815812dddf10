package store

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Tracker notes which keys of a table change, so that something derived from the table, such as a Mirror or a
// search index, can follow it. Every write, expiry and eviction passes a tracker before it changes a key.
//
//	tracker := table.Track(options)
//	…                              // scan the table once
//	keys := Cut(true, tracker)     // the keys that have changed since Track, or since the previous cut
//	pinned := tracker.Read(key)    // the value at the cut, whatever has been written since
//	if tracker.Broken() { … }      // discard the results, call Stop, and start again
//
// A writer never waits for the owner of a tracker. If the owner falls too far behind, the tracker breaks.
//
// Cut and Stop must not run at the same time as each other or as Read. Everything else is safe for concurrent use.
type Tracker struct {
	TrackOptions
	table *Table

	// changed has the noted keys of each stripe, and is guarded by that stripe. While pins is set, each key maps
	// to the collection that it had at the cut, or to nil if it had none.
	changed []map[string]*Pinned
	pins    bool // written while all stripes are locked

	pending atomic.Int64 // the number of noted keys
	bytes   atomic.Int64 // their memory, including pinned values
	broken  atomic.Bool
}

// TrackOptions select the keys of a Tracker. Prefixes and Kind rule out most keys cheaply, and Wanted decides.
type TrackOptions struct {
	// Database has all wanted keys, or is database.All. A flush or swap of other databases does not concern them.
	Database int
	// Prefixes are those of the wanted keys. The empty prefix matches every key.
	Prefixes []string
	// Kind is the kind that a key must have before or after the write. The zero value, KindString, selects all
	// kinds: only collections can be read at a cut.
	Kind uint8
	// Wanted is called before each write to a key that may match, with the key's stripe locked. It must not block.
	Wanted func(key []byte) bool
	// MaxBytes is the memory for noted keys and pinned values above which the tracker breaks; 0: no limit.
	MaxBytes int64
	// Wake receives a signal, without blocking, when the tracker notes a key or breaks. It may be nil.
	Wake chan<- struct{}
	// OnSplit gets the argument of Table.AnnounceSplit, with all stripes locked. It may be nil.
	OnSplit func(child int)
}

// notedKeyBytes is the approximate size of an entry in Tracker.changed, without the bytes of its key.
const notedKeyBytes = 48

// Track starts to note the changes of some keys. The caller must call Stop.
func (t *Table) Track(o TrackOptions) *Tracker {
	k := &Tracker{TrackOptions: o, table: t, changed: make([]map[string]*Pinned, len(t.stripes))}
	t.LockAll()
	defer t.UnlockAll()
	t.trackers = append(t.trackers, k)
	t.updateTrie(k, (*prefixNode).add)
	return k
}

// AnnounceSplit tells the trackers that some keys have moved to the table of a new partition, which has not been
// written since.
func (t *Table) AnnounceSplit(child int) {
	t.LockAll()
	defer t.UnlockAll()
	for _, k := range t.trackers {
		if k.OnSplit != nil {
			k.OnSplit(child)
		}
	}
}

// Sibling starts a second tracker of the same keys, which notifies nobody. The caller must stop it.
func (k *Tracker) Sibling(wanted func(key []byte) bool) *Tracker {
	options := k.TrackOptions
	options.Wanted = wanted
	options.Wake = nil
	options.OnSplit = nil
	return k.table.Track(options)
}

// Fork returns a Sibling that keeps showing the last cut, even after k is cut again. That cut must pin.
// Fork counts as a Read of k.
func (k *Tracker) Fork(wanted func(key []byte) bool) *Tracker {
	fork := k.Sibling(wanted)
	Cut(true, fork)
	for i := range k.changed {
		stripe := &k.table.stripes[i]
		stripe.Lock()
		tooNew := fork.changed[i] // k has these keys too
		fork.changed[i] = maps.Clone(k.changed[i])
		for key, old := range k.changed[i] {
			fork.pending.Add(1)
			if old != nil {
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

// Broken reports whether the tracker has missed a change. That happens after Stop, above MaxBytes, and when its
// database is flushed, swapped or replaced by a snapshot. A tracker never recovers.
func (k *Tracker) Broken() bool { return k.broken.Load() }

// Pending returns the number of keys that have been noted since the last cut.
func (k *Tracker) Pending() int { return int(k.pending.Load()) }

// Noted returns the keys that have been noted since the last cut. It counts as a Read.
func (k *Tracker) Noted() (keys []string) {
	for i := range k.changed {
		stripe := &k.table.stripes[i]
		stripe.Lock()
		keys = slices.AppendSeq(keys, maps.Keys(k.changed[i]))
		stripe.Unlock()
	}
	return keys
}

// Bytes returns the memory that counts against MaxBytes.
func (k *Tracker) Bytes() int64 { return k.bytes.Load() }

// Cut returns the noted keys of some trackers, and forgets them. If pin is set, Read shows the tables as they are
// now until the next cut: the first write to a key pins its old value.
//
// The cut is one moment for all trackers, because it locks their tables together, in the given order. The time for
// which it holds them does not depend on the number of keys.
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

// Read returns the collection that a wanted key had at the last cut, or its current one if that cut does not pin.
// It returns nil unless the value has the tracker's Kind. Read also returns an expired entry, and does not count as
// a use for eviction. The caller must release the result.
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

// pin pins the entry in a block, if there is one of the tracker's kind.
func (k *Tracker) pin(d *shard, b block) *Pinned {
	if !b.hasKind(k.Kind) {
		return nil
	}
	var e Entry
	d.entry(b, &e)
	d.layout.show(&e)
	return PinCollection(&e)
}

// hasKind reports whether there is a block, and its entry has a kind.
func (b block) hasKind(kind uint8) bool { return b.p != nil && b.kind() == kind }

// note is the hook that runs before a key changes, if the table has trackers. old is the key's block, or zero if
// the key is absent. kind is that of the new value.
func (s *Stripe) note(h uint64, key []byte, old block, kind uint8) {
	for node, depth := s.trackers, 0; node != nil; depth++ {
		for _, k := range node.trackers {
			if k.Kind == KindString || k.Kind == kind || old.hasKind(k.Kind) {
				k.note(h, key, old)
			}
		}
		if depth == len(key) {
			return
		}
		node = node.child(key[depth])
	}
}

func (k *Tracker) note(h uint64, key []byte, old block) {
	if k.Broken() || !k.Wanted(key) {
		return
	}
	stripe := k.table.StripeIndex(h)
	if _, noted := k.changed[stripe][string(key)]; noted {
		return
	}
	bytes := notedKeyBytes + len(key)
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

// noteReset is called before all keys of some databases change; database.All stands for all of them. All stripes
// are locked.
func (t *Table) noteReset(databases ...int) {
	t.resets++
	for _, k := range t.trackers {
		if k.Database == database.All || databases[0] == database.All || slices.Contains(databases, k.Database) {
			k.broken.Store(true)
			timeutil.Signal(k.Wake)
		}
	}
}

// Resets counts the flushes and swaps of databases, which change keys without Observer.KeyChanged. The caller has
// locked a stripe.
func (t *Table) Resets() uint64 { return t.resets }

// prefixNode is a node in the trie of all trackers' prefixes. With it, a write that concerns no tracker usually
// costs a look at one or two bytes, however many trackers there are.
type prefixNode struct {
	trackers []*Tracker // those with a prefix that ends here
	labels   []byte     // of the children
	children []*prefixNode
}

// maxTrieNodes limits the nodes for one tracker, and so the time for which Track and Stop hold up writers. Longer
// prefixes are cut, and TrackOptions.Wanted checks the rest.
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

// updateTrie adds or removes the prefixes of a tracker, after Table.trackers has changed. All stripes are locked.
func (t *Table) updateTrie(k *Tracker, update func(*prefixNode, string, *Tracker)) {
	root := cmp.Or(t.stripes[0].trackers, new(prefixNode))
	for _, prefix := range k.Prefixes {
		depth := min(len(prefix), maxTrieNodes/len(k.Prefixes))
		update(root, prefix[:depth], k)
	}
	if len(t.trackers) == 0 {
		root = nil
	}
	for i := range t.stripes {
		t.stripes[i].trackers = root
	}
}
