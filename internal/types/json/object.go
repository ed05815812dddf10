package json

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// This file reads and edits JSON objects, which have two representations. Every encoded value
// consists of a head (a type tag and a length) and a body. An inline object stores alternating
// names and values in its body. Once that body would exceed inlineBytes (2 KiB), the object becomes
// a long object, which stores each member in a separate record, keyed by the object's ID and the
// member's name. One member can then be read or changed without touching the others.
//
// span returns the offsets of a value's body, and cut splits the first value off a sequence.
// d.work, d.scan and d.borrow charge CPU time and temporary memory to the command's limits.

// longObject is the decoded reference to a long object. The records of its members are sorted by
// name, so each one starts with a sequence number that preserves the order of the members. members
// is their count, and nextOrder is the sequence number for the next new member.
type longObject struct{ id, members, nextOrder uint64 }

func decodeLongObject(v value) (o longObject) {
	rest := v.body()
	o.id, rest = cutUvarint(rest)
	o.members, rest = cutUvarint(rest)
	o.nextOrder, _ = cutUvarint(rest)
	return o
}

func (d *document) encodeLongObject(o longObject) value {
	if o.members == 0 {
		return value(emptyObject)
	}
	return d.scratch.buildNumbers(tagLongObject, o.id, o.members, o.nextOrder)
}

// findMember looks up a member in the body of an inline object. It returns the offsets of the
// member's start, its value and its end. If there is no such member, all three are len(body).
func findMember(body, name []byte) (at, valueAt, end int) {
	for ; ; at = end {
		if at = skipOtherMembers(body, at, name); at == len(body) {
			return at, at, at
		}
		var nameAt int
		nameAt, valueAt = span(body, at)
		_, end = span(body, valueAt)
		if string(body[nameAt:valueAt]) == string(name) {
			return at, valueAt, end
		}
	}
}

// skipOtherMembers is the fast path of findMember. It returns the offset of the next member whose
// name might equal name, or len(body) if there is none. Names often share a prefix, so it compares
// the length and the last byte. The loop avoids function calls, so that its variables stay in
// registers.
func skipOtherMembers(body []byte, at int, name []byte) int {
	if len(name) == 0 {
		return at
	}
	last := name[len(name)-1]
	for uint(at) < uint(len(body)) {
		// The low bits of a value's first byte hold its length if that is below length8. Longer
		// names are left to findMember.
		n := int(body[at] & lengthMask)
		if n >= length8 || (body[at+n] == last && n == len(name)) {
			break
		}
		at += 1 + n
		if n = int(body[at] & lengthMask); n < length8 {
			at += 1 + n
		} else {
			_, at = span(body, at)
		}
	}
	return at
}

// member returns the value of the named member, or nil if v is not an object or has no such member.
func (d *document) member(v value, name []byte) value {
	switch v.tag() {
	case tagObject:
		body := v.body()
		_, valueAt, end := findMember(body, name)
		if d.scan(end); valueAt < end {
			return body[valueAt:end]
		}
	case tagLongObject:
		_, found := cutUvarint(d.get(recordOfMember, decodeLongObject(v).id, name))
		return found
	}
	return nil
}

// eachMember calls f for each member of an object, in order.
func (d *document) eachMember(v value, f func(name []byte, v value) bool) bool {
	if v.tag() == tagObject {
		return d.eachMemberUnordered(v, func(_ uint64, name []byte, v value) bool { return f(name, v) })
	}
	type member struct {
		order       uint64
		name, value []byte
	}
	// These are the scratch memory (the size of the struct above) and the work charged per member.
	const memberBytes, sortSteps = 56, 4
	n := int(decodeLongObject(v).members)
	defer d.release(n * memberBytes)
	if !d.borrow(n*memberBytes) || !d.work(n*sortSteps) {
		return false
	}
	members := make([]member, 0, n)
	d.eachMemberUnordered(v, func(order uint64, name []byte, v value) bool {
		members = append(members, member{order, name, v})
		return true
	})
	slices.SortFunc(members, func(a, b member) int { return cmp.Compare(a.order, b.order) })
	for i := range members {
		if !d.ok() || !f(members[i].name, members[i].value) {
			return false
		}
	}
	return d.ok()
}

// eachMemberUnordered is like eachMember, but avoids a sort by visiting a long object's members in
// name order. It passes each member's sequence number to f.
func (d *document) eachMemberUnordered(v value, f func(order uint64, name []byte, v value) bool) bool {
	if v.tag() == tagObject {
		for rest := v.body(); len(rest) > 0; {
			var name, child value
			name, rest = cut(rest)
			child, rest = cut(rest)
			if !d.work(1) || !f(0, name.body(), child) {
				return false
			}
		}
		return true
	}
	o := decodeLongObject(v)
	d.work(lookupSteps)
	prefix := d.keyOf(recordOfMember, o.id, nil)
	first := d.records.BelowKey(prefix, false)
	nameAt := len(prefix)
	for i, record := range d.records.From(first) {
		if i == first+int(o.members) {
			break
		}
		order, child := cutUvarint(record.Value)
		if !d.work(1) || !f(order, record.Key[nameAt:], child) {
			return false
		}
	}
	return true
}

// changeMember replaces the named member of the object v with the result of change, and returns the
// updated object. If the member does not exist, change is called with nil and may return a value to
// add it. changeMember returns nil if change returns nil or v is not an object.
func (d *document) changeMember(v value, name []byte, change func(old value) value) value {
	switch v.tag() {
	case tagObject:
		return d.changeInlineMember(v, name, change)
	case tagLongObject:
		return d.changeLongMember(v, name, change)
	}
	return nil
}

func (d *document) changeInlineMember(v value, name []byte, change func(old value) value) value {
	body := v.body()
	_, valueAt, end := findMember(body, name)
	d.scan(end)
	var old value
	if valueAt < end {
		old = body[valueAt:end]
	}
	switch changed := change(old); {
	case changed == nil:
		return nil
	case old == nil:
		d.size += nameSize(name)
		return d.fitObject(d.scratch.build(tagObject, body, d.scratch.build(tagString, name, nil, nil), changed))
	case bytes.Equal(changed, old):
		return v
	default:
		return d.fitObject(d.scratch.build(tagObject, body[:valueAt], changed, body[end:]))
	}
}

func (d *document) changeLongMember(v value, name []byte, change func(old value) value) value {
	o := decodeLongObject(v)
	order, old := cutUvarint(d.get(recordOfMember, o.id, name))
	switch changed := change(old); {
	case changed == nil:
		return nil
	case old == nil:
		d.size += nameSize(name)
		d.addMember(&o, name, changed)
		return d.encodeLongObject(o)
	case !bytes.Equal(changed, old):
		d.putMember(o.id, order, name, changed)
	}
	return v
}

func (d *document) addMember(o *longObject, name []byte, v value) {
	d.putMember(o.id, o.nextOrder, name, v)
	o.members++
	o.nextOrder++
}

func (d *document) putMember(id, order uint64, name []byte, v value) {
	var scratch [binary.MaxVarintLen64]byte
	record := d.scratch.concat(binary.AppendUvarint(scratch[:0], order), v, nil)
	d.write(putRecord, d.keyOf(recordOfMember, id, name), record)
}

// fitObject converts an inline object to a long object if it is too large, and otherwise returns it
// unchanged. Any large value in it must already have been moved into its own records by
// document.fit.
func (d *document) fitObject(v value) value {
	if len(v.body()) <= inlineBytes {
		return v
	}
	o := longObject{id: d.newID()}
	d.eachMember(v, func(name []byte, child value) bool {
		d.addMember(&o, name, child)
		return true
	})
	return d.encodeLongObject(o)
}

// removeMember returns the object v without the named member, or nil if there is no such member.
//
// Redis moves the last member into the position of the removed one, and the test suites of its
// clients depend on that order, so inline objects do the same. A long object cannot look up its
// last member, so it preserves the order instead.
func (d *document) removeMember(v value, name []byte) value {
	old := d.member(v, name)
	if old == nil {
		return nil
	}
	d.discard(old)
	d.size -= nameSize(name)
	if v.tag() == tagLongObject {
		o := decodeLongObject(v)
		o.members--
		d.write(deleteRecord, d.keyOf(recordOfMember, o.id, name), nil)
		return d.encodeLongObject(o)
	}
	body := v.body()
	at, _, end := findMember(body, name)
	// Find the last member, which consists of two values: its name and its value.
	last := skip(body, end, max(count(body[end:])-2, 0))
	return d.scratch.build(tagObject, body[:at], body[last:], body[end:last])
}
