package store

import "encoding/binary"

// Fields of a hash can expire. Such an element begins with 254 and the time, so the others cost nothing:
//
//	254 │ expires at u64, unix ms │ field length, field, value
//
// A large hash with such fields has a second tree in which they are ordered by time: members, with
// elements like those of a sorted set. Expired fields stay until RemoveExpired; the caller must
// treat them as absent.
const (
	expiring     = 254
	expiringHead = 9 // bytes
)

// expiryOf returns when an element of a hash expires; 0: never.
func expiryOf(e []byte) int64 {
	if e[0] != expiring {
		return 0
	}
	return int64(le.Uint64(e[1:]))
}

// SetExpiry sets when a field of a hash expires, in unix ms; 0: never. It returns false if the
// field is absent. Set removes the expiry.
func (c *Collection) SetExpiry(field []byte, at int64) bool {
	e, ok := c.Get(field)
	if ok && e.ExpireAt != at {
		c.noteFieldExpiry(at)
		c.add(field, c.write(field, e.Value, uint64(at)))
	}
	return ok
}

// mayExpire is a quick look whether a collection can have fields that expire. c.stripe is nil in a
// view of an entry.
func (c *Collection) mayExpire() bool {
	return c.kind == KindHash && (c.stripe == nil || c.stripe.table.fields.used.Load())
}

// HasExpiringFields reports whether an entry of t is a hash with a field that has an expiry time.
func (t *Table) HasExpiringFields(e *Entry) bool {
	return t.fields.used.Load() && e.firstFieldExpiry() != 0
}

// Expired returns how many fields of a hash have expired. Other elements do not expire.
func (c *Collection) Expired(now int64) (n int) {
	if !c.mayExpire() {
		return 0
	}
	if c.large {
		if c.members.root != 0 {
			c.members.find(&target{key: uint64(now) + 1}, &c.q, true)
			n = c.members.place(&c.q)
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

// RemoveExpired removes up to most fields of a hash that have expired. It returns false if there are more.
// It calls removing with each field, which is valid only during that call.
func (c *Collection) RemoveExpired(now int64, most int, removing func(field []byte)) (all bool) {
	if !c.mayExpire() {
		return true
	}
	if !c.large {
		for i := c.packed.len() - 1; i >= 0; i-- {
			if at := expiryOf(c.packed.elem(i)); at != 0 && at <= now {
				removing(byField.keyOf(c.packed.elem(i)))
				c.splice(i, i+1)
			}
		}
		return true
	}
	for ; c.members.root != 0; most-- {
		c.members.seek(0, &c.q)
		e := c.members.elem(&c.q)
		if int64(binary.BigEndian.Uint64(e)) > now {
			return true
		}
		if most == 0 {
			return false
		}
		removing(e[8:])
		c.Delete(e[8:])
	}
	return true
}

// addTime adds an element of main to the fields that expire.
func (c *Collection) addTime(e []byte) {
	c.noteFieldExpiry(expiryOf(e))
	x := target{uint64(expiryOf(e)), byField.keyOf(e)}
	c.member = append(binary.BigEndian.AppendUint64(c.member[:0], x.key), x.rest...)
	c.members.find(&x, &c.q, true)
	c.members.insert(&c.q, c.member, 0)
}

// removeTime removes a field from those that expire. Its time is 0 if it is not among them.
func (c *Collection) removeTime(field []byte, at int64) {
	if at != 0 {
		c.members.find(&target{uint64(at), field}, &c.q, false)
		c.members.remove(&c.q)
	}
}

// addToIndex adds an element, which is new in main, to the second tree if it belongs there.
func (c *Collection) addToIndex(e []byte) {
	switch {
	case c.kind == KindSorted:
		c.addMember(e)
	case c.kind == KindHash && e[0] == expiring:
		c.addTime(e)
	}
}
