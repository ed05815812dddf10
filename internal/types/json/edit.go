package json

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
)

// This file implements atomic edits of a JSON document. A document is stored as records: a root
// record, plus separate records for each "long" string, array or object, whose body exceeds
// inlineBytes (2 KiB). The parent of a long value holds only a reference to it.
//
// An edit descends along a path, replaces the value at its end, and rebuilds each parent on the way
// back up. For example, setting $.a[0] builds a new array a, then a new root object that contains
// it. Along the way the edit maintains the document's size (see adopt and discard) and moves values
// that have outgrown their record into records of their own (see fit). d.write only buffers a
// write, and d.flush stores the writes once the edit is known to succeed.

// dumpOverhead is the number of bytes that rdb.ModuleValue.Bytes adds to the length of the JSON
// text. RESTORE applies max-value-bytes to the sum, so edits must do the same.
const dumpOverhead = 8

// edit replaces the value at the path given by steps with the result of change, and reports whether
// the document was modified. If the path does not exist, change is not called.
//
// change returns the new value, or nil to leave the document unchanged. It must call discard for
// each value that it removes and adopt for each value that it adds.
//
// An edit is atomic, and rewrites only the records along its path.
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

// replace replaces the entire document with v, a value produced by the parser. The document need
// not exist.
func (d *document) replace(v value) (changed bool) {
	d.root = nil
	d.size = 0
	d.nextID = 0
	changed = d.prepare(d.adopt(v), 0)
	// If the old and new documents are each a single record, the put overwrites everything and
	// there is no need to clear.
	if n := d.records.Len(); changed && n > 0 && n+len(d.writes) > 2 {
		d.clear()
	}
	if changed {
		d.flush()
	}
	d.endEdit()
	return changed
}

// endEdit resets the per-edit state. It reloads the root record only for a detached document (see
// execution.transact), because no other document may be edited twice by one command.
func (d *document) endEdit() {
	d.reset()
	d.root = nil
	if d.detached {
		d.load(d.records)
	}
}

// clear removes all records, which deletes the key.
func (d *document) clear() { d.records.Cut(0, d.records.Len()) }

// prepare checks the size limit, buffers the write of the root record, and reports whether the edit
// may be flushed. An edit that shrinks the document is allowed even if the result is still too
// large, because the limit may have been lowered since the document was written.
func (d *document) prepare(root value, oldSize int64) bool {
	if d.size > oldSize && d.size+dumpOverhead > d.call.MaxValue {
		return d.fail(errTooLarge)
	}
	d.writeRoot(root)
	return d.ok()
}

// rewrite applies change to the value at steps below v, and returns the updated v. It returns nil
// if nothing changed.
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

// adopt prepares a value produced by the parser for storage in the document. It adds the value to
// the document's size and moves any large parts into records of their own.
func (d *document) adopt(v value) value {
	d.size += d.measure(v, false)
	d.work(command.StepsOf(len(v)))
	return d.fit(v)
}

// adoptAll is like adopt, but for a sequence of values.
func (d *document) adoptAll(values []byte) []byte {
	for rest := values; len(rest) > 0; {
		var v value
		v, rest = cut(rest)
		d.size += d.measure(v, false)
	}
	return d.fitAll(values, false)
}

// discard accounts for a value that an edit removes. It subtracts the value from the document's
// size and deletes its records.
func (d *document) discard(v value) { d.size -= d.measure(v, true) }

// exchange discards old, if it is non-nil, and adopts v in its place.
func (d *document) exchange(old, v value) value {
	if old != nil {
		d.discard(old)
	}
	return d.adopt(v)
}

// nameSize returns the number of bytes that a member's name adds to the document's size.
func nameSize(name []byte) int64 { return int64(len(name) + len(`"":`)) }

// emptyContainerSize is the size that measure returns for [] and {}.
const emptyContainerSize = int64(len("[],"))

// measure returns the size of v, defined as the length of its compact JSON text if v and every
// value nested in it were followed by a comma. If remove is true, measure also deletes the records
// of v and its nested values.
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

// deleteRecords deletes v's own records, but not the records of values nested in it.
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

// fit makes v small enough to be stored inside a record, by moving its large parts into records of
// their own. Unlike adopt, it does not update the document's size.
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

// fitAll is like fit, but for a sequence of values. If named is true, each value is preceded by a
// member name.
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
	d.scratch.charge(len(fitted) + len(values) - copied)
	return append(fitted, values[copied:]...)
}

// equal reports whether two values are equal, ignoring the order of object members. If exactType is
// true, 1 and 1.0 are considered different. a must come from a document, whereas b may also come
// from the parser.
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
