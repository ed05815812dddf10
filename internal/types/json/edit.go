package json

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
)

// dumpOverhead is what rdb.ModuleValue.Bytes adds to the text. RESTORE limits their sum.
const dumpOverhead = 8

// edit changes the value that some steps lead to, and reports whether it has. change is not called
// if there is no such value. It returns the new value, or nil to change nothing. It must discard the
// values that it removes, and adopt those that it adds.
//
// An edit rewrites only the records on its way. It takes effect as a whole, or not at all.
func (d *document) edit(steps []step, change func(old value) value) (changed bool) {
	oldSize := d.size
	root := d.rewrite(d.root, steps, change)
	changed = root != nil && d.prepare(root, oldSize)
	if changed {
		d.flush()
	}
	d.endEdit()
	return changed
}

// replace replaces the whole document, which may be absent, by a value from the parser.
func (d *document) replace(v value) (changed bool) {
	d.root = nil
	d.size = 0
	d.nextID = 0
	changed = d.prepare(d.adopt(v), 0)
	if n := d.records.Len(); changed && n > 0 && n+len(d.writes) > 2 { // else one put replaces all
		d.clear()
	}
	if changed {
		d.flush()
	}
	d.endEdit()
	return changed
}

// endEdit prepares the next edit. Only a detached document can have one.
func (d *document) endEdit() {
	d.reset()
	d.root = nil
	if d.detached {
		d.load(d.records)
	}
}

// clear removes all records, and so the key.
func (d *document) clear() { d.records.Cut(0, d.records.Len()) }

// prepare completes the writes of an edit, and reports whether they may be stored. A document may
// shrink even if it stays too large, because the limit may have been lowered.
func (d *document) prepare(root value, oldSize int64) bool {
	if d.size > oldSize && d.size+dumpOverhead > d.call.MaxValue {
		return d.fail(errTooLarge)
	}
	d.writeRoot(root)
	return d.ok()
}

// rewrite returns v after a change of the value that some steps lead to; nil if nothing changes.
func (d *document) rewrite(v value, steps []step, change func(old value) value) value {
	switch {
	case v == nil:
		return nil
	case len(steps) == 0:
		return change(v)
	}
	next := func(child value) value { return d.rewrite(child, steps[1:], change) }
	if steps[0].name != nil {
		return d.changeMember(v, steps[0].name, next)
	}
	return d.changeElement(v, steps[0].index, next)
}

// adopt returns a value from the parser in the form for a record. Large parts get their own records.
func (d *document) adopt(v value) value {
	d.size += d.measure(v, false)
	d.work(command.StepsOf(len(v)))
	return d.fit(v)
}

// adoptAll is adopt for several values.
func (d *document) adoptAll(values []byte) []byte {
	for rest := values; len(rest) > 0; {
		var v value
		v, rest = cut(rest)
		d.size += d.measure(v, false)
	}
	return d.fitAll(values, false)
}

// discard gives up a value that an edit removes.
func (d *document) discard(v value) { d.size -= d.measure(v, true) }

// exchange discards a value, unless it is nil, and adopts another one.
func (d *document) exchange(old, v value) value {
	if old != nil {
		d.discard(old)
	}
	return d.adopt(v)
}

// nameSize returns what a member adds to the size besides its value.
func nameSize(name []byte) int64 { return int64(len(name) + len(`"":`)) }

// emptyContainerSize is the result of measure for [] and {}.
const emptyContainerSize = int64(len("[],"))

// measure returns the size of a value: the length of its compact text, with a comma after it and
// after each value in it. If remove is true, measure also deletes the records of the value.
func (d *document) measure(v value, remove bool) (size int64) {
	size = emptyContainerSize
	switch v.tag() {
	case tagLiteral:
		return int64(len(v.body()) + len(","))
	case tagString, tagLongString:
		size += int64(len(d.text(v)))
	case tagArray, tagLongArray:
		d.eachElement(v, 0, func(_ int, element value) bool {
			size += d.measure(element, remove)
			return true
		})
	default:
		d.eachMemberUnordered(v, func(_ uint64, name []byte, child value) bool {
			size += nameSize(name) + d.measure(child, remove)
			return true
		})
	}
	if remove {
		d.deleteRecords(v)
	}
	return size
}

// deleteRecords deletes the records of a value, but not those of the values in it.
func (d *document) deleteRecords(v value) {
	id, _ := cutUvarint(v.body())
	switch v.tag() {
	case tagLongString:
		d.write(deleteRecord, d.keyOf(recordOfValue, id, nil), nil)
	case tagLongArray:
		d.deleteAllPages(v.body())
	case tagLongObject:
		d.write(deletePrefix, d.keyOf(recordOfMember, id, nil), nil)
	}
}

// fit is adopt without counting the size.
func (d *document) fit(v value) value {
	body := v.body()
	switch {
	case len(body) <= inlineBytes:
		return v
	case !d.ok():
		return value(nullValue)
	case v.tag() == tagString:
		id := d.newID()
		d.write(putRecord, d.keyOf(recordOfValue, id, nil), body)
		return d.scratch.buildNumbers(tagLongString, id)
	case v.tag() == tagArray:
		return d.fitArray(d.fitAll(body, false))
	}
	if fitted := d.fitAll(body, true); len(fitted) < len(body) {
		v = d.scratch.build(tagObject, fitted, nil, nil)
	}
	return d.fitObject(v)
}

// fitAll is fit for several values. If named is true, a name comes before each.
func (d *document) fitAll(values []byte, named bool) []byte {
	var fitted []byte
	copied := 0
	for at, end := 0, 0; at < len(values); at = end {
		if named {
			at = skip(values, at, 1)
		}
		var start int
		if start, end = span(values, at); end-start > inlineBytes {
			fitted = append(append(fitted, values[copied:at]...), d.fit(values[at:end])...)
			copied = end
		}
	}
	if copied == 0 {
		return values
	}
	d.scratch.hold(len(fitted) + len(values) - copied)
	return append(fitted, values[copied:]...)
}

// equal compares two values. The order of members does not matter. If exactType is true, 1 and 1.0
// differ. Only b may be a value from the parser.
func (d *document) equal(a, b value, exactType bool) bool {
	t := a.valueType()
	switch {
	case !d.work(1), t != b.valueType():
		return false
	case t == Number && (!exactType || (isFloat(a.body()) && isFloat(b.body()))):
		return d.compareNumbers(a, b) == 0
	case !a.isContainer():
		return bytes.Equal(d.text(a), d.text(b))
	}
	return d.length(a) == d.length(b) && d.eachChild(b, func(s step, child value) bool {
		other := d.child(a, s)
		return other != nil && d.equal(other, child, exactType)
	})
}
