package store

import "encoding/binary"

// Individual hash fields can expire (see HEXPIRE). The element for such a field is prefixed with
// the marker byte 254 and its expiry time. Other elements begin with a length byte, which is never
// 254, so fields that do not expire have no overhead:
//
//	254 │ expires at u64, unix ms │ field length, field, value
//
// A small hash is a single byte string, c.packed, which is searched linearly. A large hash keeps
// its fields in the B+tree c.main, and indexes the expiring ones in a second tree, c.members. Each
// element of that tree is an 8-byte big-endian time followed by the field name, so the fields that
// expire first sort first. c.q is the cursor into c.members.
//
// Expired fields remain in the hash until RemoveExpired is called, and until then the caller must
// treat them as absent.
const (
	expiryMarker    = 254
	expiryHeaderLen = 9 // size of the marker and the time, in bytes
)

// expiryOf returns the expiry time of an encoded hash element, or 0 if it does not expire.
func expiryOf(e []byte) int64 {
	if e[0] != expiryMarker {
		return 0
	}
	return int64(le.Uint64(e[1:]))
}

// SetExpiry sets the expiry time of a hash field, in Unix milliseconds. Zero means that the field
// never expires. SetExpiry returns false if the field does not exist. A later call to Set clears
// the expiry time.
func (c *Collection) SetExpiry(field []byte, at int64) bool {
	e, ok := c.Get(field)
	if !ok || e.ExpireAt == at {
		return ok
	}
	c.recordFieldExpiry(at)
	if !c.large || e.ExpireAt == 0 || at == 0 {
		c.add(field, c.encodeElement(field, e.Value, uint64(at)), &c.p)
		return true
	}
	// The element keeps its length, so overwrite the time instead of copying the value.
	c.takeTrees()
	x := byField.targetOf(field, 0)
	c.main.find(&x, &c.p, false)
	c.removeTime(field, e.ExpireAt)
	c.main.own(&c.p)
	le.PutUint64(c.main.elem(&c.p)[1:], uint64(at))
	c.addTime(c.main.elem(&c.p))
	return true
}

// mayExpire is a cheap check that reports whether the collection could contain expiring fields. A
// collection opened with View has no stripe to consult, so any such hash might.
func (c *Collection) mayExpire() bool {
	return c.kind == KindHash && (c.stripe == nil || c.stripe.table.fields.used.Load())
}

// HasExpiringFields reports whether e, an entry in t, is a hash in which at least one field has an
// expiry time.
func (t *Table) HasExpiringFields(e *Entry) bool {
	return t.fields.used.Load() && e.firstFieldExpiry() != 0
}

// NextFieldExpiry returns the earliest time after now at which a field of e, an entry in t, expires.
// It returns 0 if there is none.
func (t *Table) NextFieldExpiry(e *Entry, now int64) (next int64) {
	if !t.fields.used.Load() {
		return 0
	}
	if first := e.firstFieldExpiry(); first == 0 || first > now {
		return first
	}
	var c Collection
	c.View(e)
	if c.large {
		if expired := c.Expired(now); expired < int(c.members.count) {
			c.members.seek(expired, &c.q)
			next = int64(binary.BigEndian.Uint64(c.members.elem(&c.q)))
		}
		return next
	}
	for i := range c.packed.len() {
		if at := expiryOf(c.packed.elem(i)); at > now {
			next = earlier(next, at)
		}
	}
	return next
}

// Expired returns the number of hash fields that have expired as of now. It returns 0 for other
// kinds of collections.
func (c *Collection) Expired(now int64) (n int) {
	if !c.mayExpire() {
		return 0
	}
	if c.large {
		if c.members.root != 0 {
			// The index of the first field that expires after now is the number of expired fields.
			c.members.find(&target{key: uint64(now) + 1}, &c.q, true)
			n = c.members.indexOf(&c.q)
		}
		return n
	}
	for i := range c.packed.len() {
		if at := expiryOf(c.packed.elem(i)); at != 0 && at <= now {
			n++
		}
	}
	return n
}

// RemoveExpired removes the hash fields that have expired as of now, and reports whether it removed
// all of them. It removes at most limit fields from a large hash. It calls onRemove with the name
// of each field, which is valid only during that call.
func (c *Collection) RemoveExpired(now int64, limit int, onRemove func(field []byte)) (all bool) {
	if !c.mayExpire() {
		return true
	}
	if !c.large {
		// Iterate backward, so that a removal does not shift the elements that are still to be
		// visited.
		for i := c.packed.len() - 1; i >= 0; i-- {
			if at := expiryOf(c.packed.elem(i)); at != 0 && at <= now {
				onRemove(byField.keyOf(c.packed.elem(i)))
				c.splice(i, i+1)
			}
		}
		return true
	}
	for ; c.members.root != 0; limit-- {
		c.members.seek(0, &c.q)
		e := c.members.elem(&c.q)
		if int64(binary.BigEndian.Uint64(e)) > now {
			return true
		}
		if limit == 0 {
			return false
		}
		// An element of the members tree is an 8-byte time followed by the field name. Delete
		// removes the field from both trees.
		onRemove(e[8:])
		c.Delete(e[8:])
	}
	return true
}

// addTime adds e, an element of the main tree, to the tree of expiring fields.
func (c *Collection) addTime(e []byte) {
	c.recordFieldExpiry(expiryOf(e))
	x := target{uint64(expiryOf(e)), byField.keyOf(e)}
	c.member = append(binary.BigEndian.AppendUint64(c.member[:0], x.key), x.rest...)
	c.members.find(&x, &c.q, true)
	c.members.insert(&c.q, c.member, 0)
}

// removeTime removes a field with the expiry time at from the tree of expiring fields. It does
// nothing if at is 0.
func (c *Collection) removeTime(field []byte, at int64) {
	if at != 0 {
		c.members.find(&target{uint64(at), field}, &c.q, false)
		c.members.remove(&c.q)
	}
}

// addToIndex is called after e has been inserted into the main tree. If e is an expiring hash
// field, it adds e to the tree of expiring fields.
func (c *Collection) addToIndex(e []byte) {
	if c.kind == KindHash && e[0] == expiryMarker {
		c.addTime(e)
	}
}
