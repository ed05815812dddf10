package command

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file contains the methods with which a command reads and changes its keys.

// manyKeys is the number of open collections beyond which Open indexes them in a map and counts
// their memory against the limits.
const manyKeys = 32

// findOpen returns the open collection for key, or nil if there is none.
func (c *Call) findOpen(key []byte) *openKey {
	if c.numOpen > manyKeys {
		if i, ok := c.openIndex[string(key)]; ok && !c.open[i].deleted {
			return c.open[i]
		}
	}
	for _, k := range c.open[:min(c.numOpen, manyKeys)] {
		if bytes.Equal(k.key, key) && !k.deleted {
			return k
		}
	}
	return nil
}

// Open returns the collection stored at key, or an empty collection if the key does not exist. If
// the key holds a different type, Open writes a WRONGTYPE error as the reply and returns nil. It
// also returns nil if opening the key exceeds a limit. Opening the same key again returns the same
// collection. Changes to the collection are stored when Do returns.
//
// others lists additional kinds that the key may hold. Use it instead of calling Peek before Open,
// because every lookup is counted as a keyspace hit or miss.
func (c *Call) Open(key []byte, kind uint8, others ...uint8) *store.Collection {
	if c.numOpen > 0 {
		if k := c.findOpen(key); k != nil {
			return &k.Collection
		}
		// Beyond manyKeys, each open key counts against the scratch memory and work limits.
		if c.numOpen >= manyKeys && !(c.MayBorrow(openKeyBytes) && c.MayWork(openKeySteps)) {
			return nil
		}
	}
	s, h, found := c.data.Find(key, &c.entry)
	if found && c.entry.Kind != kind {
		kind = c.entry.Kind
		if !slices.Contains(others, kind) {
			c.W.Error(ErrWrongType)
			return nil
		}
	}
	// Opening a packed value may create a decompressed copy. Every replica must count that memory,
	// whether or not it uses compression, so that all of them reach the same decision.
	countsValue := found && c.numOpen >= manyKeys && !c.entry.Large() && c.Enforces(FixPackedSortedSets)
	if countsValue && !c.MayBorrow(int(c.entry.Bytes())) {
		return nil
	}
	k := c.newKey(key, kind, found)
	switch {
	// There is no stripe when reading a pinned entry (see Data.Find), so the collection is a
	// read-only view.
	case s == nil && found:
		k.View(&c.entry)
	case s == nil:
		k.View(&store.Entry{Kind: kind})
	case found:
		k.expireAt = c.entry.ExpireAt
		k.Collection.OpenEntry(s, h, key, &c.entry)
	default:
		k.Collection.Open(s, h, key, kind, false)
	}
	return &k.Collection
}

// Replace returns an empty collection that replaces the value of key, whatever its type, when Do
// returns. If the collection is still empty at that point, the key is deleted. A collection that
// Open previously returned for the same key remains readable until then, so a command can store its
// result in one of its source keys.
func (c *Call) Replace(key []byte, kind uint8) *store.Collection {
	for _, k := range c.open[:c.numOpen] {
		k.deleted = k.deleted || bytes.Equal(k.key, key) // discarded by end
	}
	s, h, found := c.data.Find(key, &c.entry)
	k := c.newKey(key, kind, found)
	k.replaces = true
	k.events.own = c.spec.OtherEvent // use the destination's event even if it is also the first key
	k.events.overwritten = oldValue{found, c.entry.Kind}
	k.Collection.Open(s, h, key, kind, false)
	return &k.Collection
}

// newKey adds key to the open collections, reusing an openKey from an earlier command if possible.
func (c *Call) newKey(key []byte, kind uint8, existed bool) *openKey {
	if c.numOpen >= min(len(c.open), manyKeys) {
		c.extendOpen(key)
	}
	k := c.open[c.numOpen]
	k.key = key
	k.events = collectionEvents{}
	k.kind = kind
	k.expireAt = 0
	k.deleted = false
	k.replaces = false
	k.existed = existed
	k.PackLargerSortedSets = c.packLarger
	c.numOpen++
	return k
}

// extendOpen makes space for another open collection, and indexes its key if there are many.
func (c *Call) extendOpen(key []byte) {
	if c.numOpen == len(c.open) {
		c.open = append(c.open, new(openKey))
	}
	if c.numOpen == manyKeys {
		c.openIndex = map[string]int{}
	}
	if c.numOpen >= manyKeys {
		c.openIndex[string(key)] = c.numOpen
	}
}

// Peek returns the table entry for key, whatever its type, or nil if the key does not exist. The
// entry is valid until the next method call on c, and does not reflect changes to an open
// collection. For a blob (a value stored as plain bytes, such as a string, rather than as a
// collection), the entry's Value may not be loaded; use store.Entry.Blob to read it.
func (c *Call) Peek(key []byte) *store.Entry {
	if _, _, found := c.data.Find(key, &c.entry); !found {
		return nil
	}
	return &c.entry
}

// Entry is like Peek, but also loads the entire value of a blob, which may require copying it. Use
// it only in commands that need every byte. If there is not enough memory for the copy, Entry
// returns nil and the whole request fails.
func (c *Call) Entry(key []byte) *store.Entry {
	if e := c.Peek(key); e != nil && (!store.IsBlob(e.Kind) || e.Load()) {
		return e
	}
	return nil
}

// String is like Blob for a string, but returns the entire value, which may require copying it. Use
// it only in commands that need every byte.
func (c *Call) String(key []byte) (value []byte, exists, ok bool) {
	blob, exists, ok := c.Blob(key, KindString)
	return blob.Read(0, blob.Len()), exists, ok
}

// Blob returns the blob stored at key, which is valid until the key is modified. exists is false if
// the key does not exist. If the key holds a different kind, Blob writes a WRONGTYPE error as the
// reply and ok is false.
func (c *Call) Blob(key []byte, kind uint8) (blob store.Blob, exists, ok bool) {
	e := c.Peek(key)
	switch {
	case e == nil:
		return blob, false, true
	case e.Kind != kind:
		c.W.Error(ErrWrongType)
		return blob, true, false
	}
	return e.Blob(), true, true
}

// View makes dst a read-only view of the collection stored at key, and reports whether the key
// exists and has the given kind. Unlike Open, it retains no state, which makes it suitable for
// commands that visit an unbounded number of keys.
func (c *Call) View(key []byte, kind uint8, dst *store.Collection) bool {
	e := c.Peek(key)
	if e == nil || e.Kind != kind {
		return false
	}
	dst.View(e)
	return true
}

// State returns a location in which a data type can cache buffers for the open collection at key.
// Later commands may find the same buffers there.
func (c *Call) State(key []byte) *any { return &c.findOpen(key).state }

// Abandon discards the changes to all open collections. It is for writes that can fail partway
// through. Such a write must call Collection.Detach on each collection before first modifying it.
func Abandon(c *Call) {
	for _, k := range c.open[:c.numOpen] {
		k.deleted = true // discarded by end
	}
}

// ExpiryOf returns key's expiry time in Unix milliseconds, or 0 if the key has no expiry or does
// not exist.
func (c *Call) ExpiryOf(key []byte) int64 {
	if e := c.Peek(key); e != nil {
		return e.ExpireAt
	}
	return 0
}

// Put sets key to a string value. expireAt is in Unix milliseconds, or 0 for no expiry. value must
// not alias the memory of another table entry.
func (c *Call) Put(key, value []byte, expireAt int64) { c.PutBlob(key, KindString, value, expireAt) }

// PutBlob is like Put, but stores a blob of any kind.
func (c *Call) PutBlob(key []byte, kind uint8, value []byte, expireAt int64) {
	c.PutWithEvent(key, kind, value, expireAt, "")
}

// PutWithEvent is like PutBlob, but emits the given keyspace event, which is interpreted as in
// Notify.
func (c *Call) PutWithEvent(key []byte, kind uint8, value []byte, expireAt int64, event string) {
	c.discardOpen(key)
	s, h, found := c.data.Find(key, &c.entry)
	if Expired(expireAt, c.Now) {
		s.Remove(h, key, c.versionOf(key))
		c.wrote = true
		if found {
			c.Notify(key, kind, "del", true)
		}
		return
	}
	s.Put(h, key, value, metaFor(c, key, kind, expireAt))
	secondaryEventsOf(c, key).created(!found)
	c.Notify(key, kind, event, false)
}

// WriteAt overwrites the string at key with b, starting at offset, and preserves the key's expiry.
// It creates the key if necessary, and pads a string that is too short with zeros. The command must
// already have checked the key's type and the length limit, and must call NotifyWritten after its
// last WriteAt.
func (c *Call) WriteAt(key []byte, offset int, b []byte) {
	s, h, found := c.data.Find(key, &c.entry)
	c.wrote = true
	if found {
		s.WriteAt(h, key, offset, b, metaFor(c, key, KindString, c.entry.ExpireAt))
		return
	}
	s.Put(h, key, append(make([]byte, offset, offset+len(b)), b...), metaFor(c, key, KindString, 0))
	secondaryEventsOf(c, key).created(true)
}

// EditBlob returns the blob at key so that it can be modified with store.Blob.Write. The blob is
// valid until the next method call on c. If it is shorter than length, it is padded with zeros. The
// command must already have checked that the blob exists, has the right type, and stays within the
// length limit. See store.Stripe.Edit for the meaning of changes.
func (c *Call) EditBlob(key []byte, length, changes int) store.Blob {
	s, h, _ := c.data.Find(key, &c.entry)
	m := metaFor(c, key, c.entry.Kind, c.entry.ExpireAt)
	blob := s.Edit(h, key, length, changes, m)
	c.Notify(key, m.Kind, "", false)
	return blob
}

// Copy copies the value at src, whatever its type, to dst, and gives the copy the expiry expireAt.
// It returns false if src does not exist.
func (c *Call) Copy(src, dst []byte, expireAt int64) bool {
	return c.transfer(src, dst, expireAt, false)
}

// Move is like Copy, but also deletes src.
func (c *Call) Move(src, dst []byte, expireAt int64) bool {
	return c.transfer(src, dst, expireAt, true)
}

// transfer implements Copy and Move.
func (c *Call) transfer(src, dst []byte, expireAt int64, remove bool) bool {
	var e store.Entry
	from, fromHash, found := c.data.Find(src, &e)
	if !found {
		return false
	}
	movesBlock := remove && e.Long() && !bytes.Equal(src, dst)
	if e.Overlaid() && !e.Load() {
		return false
	}
	s, h, existed := c.data.Find(dst, &c.entry)
	old := oldValue{existed, c.entry.Kind}
	m := metaFor(c, dst, e.Kind, expireAt)
	var retained store.RetainedBlob
	if movesBlock {
		retained = from.Retain(fromHash, src)
	} else {
		s.PutCopy(h, dst, &e, m)
	}
	// The destination always gets the "new" event, because Redis deletes the old key first.
	secondaryEventsOf(c, dst).created(true)
	if remove {
		c.remove(src, "")
	}
	if movesBlock {
		s.PutRetained(h, dst, retained, m)
	}
	c.Notify(dst, e.Kind, "", false)
	secondaryEventsOf(c, dst).overwritten(old, e.Kind)
	return true
}

// Delete deletes key, whatever its type, and reports whether it existed.
func (c *Call) Delete(key []byte) bool { return c.remove(key, "del") }

// remove is like Delete, but emits the given keyspace event, which is interpreted as in Notify.
func (c *Call) remove(key []byte, event string) bool {
	c.discardOpen(key)
	s, h, found := c.data.Find(key, &c.entry)
	s.Remove(h, key, c.versionOf(key)) // also removes an expired entry
	if found {
		c.Notify(key, c.entry.Kind, event, true)
	}
	return found
}

// Expire sets key's expiry time to expireAt, in Unix milliseconds, or removes the expiry if
// expireAt is 0. If the time has already passed, it deletes the key. It returns false if the key
// does not exist.
func (c *Call) Expire(key []byte, expireAt int64) bool {
	for _, k := range c.open[:c.numOpen] {
		if bytes.Equal(k.key, key) {
			k.expireAt = expireAt
		}
	}
	s, h, found := c.data.Find(key, &c.entry)
	switch {
	case !found:
		return false
	case Expired(expireAt, c.Now):
		return c.Delete(key)
	}
	s.SetMeta(h, key, metaFor(c, key, c.entry.Kind, expireAt))
	if expireAt == 0 {
		c.Notify(key, c.entry.Kind, "persist", false)
	} else {
		c.Notify(key, c.entry.Kind, "expire", false)
	}
	return true
}

// discardOpen discards any changes to the open collection at key.
func (c *Call) discardOpen(key []byte) {
	for _, k := range c.open[:c.numOpen] {
		if bytes.Equal(k.key, key) {
			k.deleted = true
			k.Detach()
		}
	}
}
