package store

import "github.com/prakashpandey/vegadb/internal/base/database"

// A KeyView iterates over the keys that one database had at one point in time. It is a TableView
// that saves only keys and expiry times, so its cost does not depend on the size of the values. It
// omits index definitions, and the keys that had expired according to log time.
//
// A KeyView must be used by only one goroutine at a time.
type KeyView struct {
	view     *TableView
	database int
	time     int64  // the table's log time when the view was opened
	unread   []byte // the records that remain in view.current
	entry    Entry  // passed to the callback of Visit
}

// A record in the buffer of a KeyView consists of the expiry time (8 bytes), the length of the key
// (4 bytes), and the stored key.
const keyHeaderLen = 12

// NewKeyViews opens a view of database db in each table, all at the same point in time. It briefly
// locks all of their stripes, in the order given. The caller must close the views.
func NewKeyViews(db int, tables ...*Table) (views []*KeyView) {
	for _, t := range tables {
		t.LockAll()
	}
	for _, t := range tables {
		k := &KeyView{view: t.newViewLocked(), database: db, time: t.time.Load()}
		k.view.keys = k
		views = append(views, k)
		t.UnlockAll()
	}
	return views
}

// Visit calls fn for up to n more keys, and returns false once it has reached the end of the view.
// Like Table.ScanOnly, it limits its work, and adds the work that found nothing to f.Skipped.
//
// fn runs without any lock. Only the Key and ExpireAt of e are set, and only until fn returns.
func (k *KeyView) Visit(f *Filter, n int, fn func(e *Entry)) (more bool) {
	i := k.view
	skipLimit := f.Skipped + MaxSkipped
	for keyBytes := 0; n > 0 && keyBytes < MaxScannedKeyBytes && f.Skipped < skipLimit; {
		if len(k.unread) > 0 {
			k.readKey()
			n--
			keyBytes += len(k.entry.Key)
			fn(&k.entry)
			continue
		}
		i.freeLastBuffer()
		switch stripe := i.stripeIndex; {
		case len(i.ready) > 0:
			i.current = i.ready[0]
			i.ready = i.ready[1:]
			k.unread = i.current.bytes()
		case !i.fetch():
			return false
		case len(i.ready) == 0 && i.stripeIndex == stripe:
			f.Skipped += i.table.shape.walk * len(bucket{}.refs)
		}
	}
	return true
}

// Close closes the view and frees its memory. It may be called before the end of the view.
func (k *KeyView) Close() { k.view.Close() }

// readKey moves the next record from k.unread to k.entry.
func (k *KeyView) readKey() {
	end := keyHeaderLen + int(le.Uint32(k.unread[8:]))
	k.entry.ExpireAt = int64(le.Uint64(k.unread))
	k.entry.Key = k.view.from.layout.callerKey(k.unread[keyHeaderLen:end])
	k.unread = k.unread[end:]
}

// putKey is the variant of put for a KeyView.
func (v *stripeView) putKey(b block) int {
	k := v.view.keys
	key := b.key()
	if prefix, _ := prefixOf(key); prefix != v.layout.prefixFor(k.database) {
		return 0
	}
	expireAt := b.header().ExpireAt
	hasExpired := expireAt != 0 && expireAt <= k.time
	if hasExpired || (database.IsIndexKey(key) && v.holdsDefinitions(b)) {
		return 0
	}
	w := v.extend(keyHeaderLen + len(key))
	le.PutUint64(w, uint64(expireAt))
	le.PutUint32(w[8:], uint32(len(key)))
	copy(w[keyHeaderLen:], key)
	return len(w)
}

// holdsDefinitions reports whether b is the hidden entry that stores index definitions.
func (v *stripeView) holdsDefinitions(b block) bool {
	var e Entry
	v.shard.entry(b, &e)
	v.layout.translateEntry(&e)
	return e.Definitions() != nil
}

// walkSparse is the variant of walk for a KeyView of a database that is empty or has a list of its
// hashes (see sparse.go). It visits only the ranges that contain one of the database's current keys.
// That misses nothing, because deleting a key has saved its range. It returns false if it cannot be
// used. The stripe must be locked.
func (v *stripeView) walkSparse() bool {
	d := v.shard
	if d != v.stripe.shard || d.flushes != v.flushes {
		return false // a flush removes keys from the list without saving them
	}
	prefix := v.layout.prefixFor(v.view.keys.database)
	t := d.findTally(prefix)
	if t == nil || t.Entries == 0 {
		v.pos = v.end
		return true
	}
	d.extendList(t, prefix, v.pos)
	if t.list == nil || t.list.until < cells {
		return false
	}
	for ranges, bytesLeft := d.walk, walkBytes; v.pos < v.end && ranges > 0 && bytesLeft > 0; ranges-- {
		next := t.list.search(v.pos << hashRest)
		if next == len(t.list.hashes) {
			v.pos = v.end
			break
		}
		cell := cellOf(t.list.hashes[next])
		g, at, _ := d.segmentAt(cell)
		rangeIndex := rangeOf(cell, at.shift, d.ranges)
		if g.bucket(rangeIndex).savedForView() < v.number {
			bytesLeft -= v.take(g, at, rangeIndex)
		}
		v.pos = at.rangeStart(rangeIndex+1, d.ranges)
	}
	return true
}
