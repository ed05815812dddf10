package json

import (
	"bytes"
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The first byte of a record's key. The root record has this byte alone, so it comes first.
const (
	recordOfValue  = 0 // then an ID: a long string, or a page of a long array
	recordOfMember = 1 // then the ID of a long object, and a name
)

// lookupSteps is the work of finding one record.
const lookupSteps = 8

// document reads and changes the records of one key.
//
// The values that it returns are views into these records, and any write makes them invalid. So an
// edit first collects its writes, and flush then stores all of them, or none after an error.
type document struct {
	*budget
	records  *store.Collection
	detached bool // see execution.transact

	// The root record. root is nil if the key is absent.
	root   value
	size   int64 // see measure
	nextID uint64

	writes  []write
	scratch scratch
	key     []byte
}

// write is a change of the records that is not stored yet.
type write struct {
	action      action
	key, record []byte
}

type action uint8

const (
	putRecord action = iota
	deleteRecord
	deletePrefix // all records whose keys begin with write.key
)

// writeBytes is the scratch memory of a write besides its key and record.
const writeBytes = 96

// load reads the root record.
func (d *document) load(records *store.Collection) {
	d.records = records
	records.DecompressOnce() // the matches of a path refer to records, and may repeat them
	if records.Len() == 0 {
		d.root = nil
		d.size = 0
		d.nextID = 0
		return
	}
	root, rest := cut(records.At(0).Value)
	size, rest := cutUvarint(rest)
	d.root = root
	d.size = int64(size)
	d.nextID, _ = cutUvarint(rest)
}

// reset forgets the writes and the results of alloc.
func (d *document) reset() {
	clear(d.writes)
	d.writes = reuse(d.writes)
	d.scratch.reset()
}

func (d *document) newID() uint64 {
	d.nextID++
	return d.nextID - 1
}

// keyOf returns the key of a record. It is valid until the next call.
func (d *document) keyOf(first byte, id uint64, name []byte) []byte {
	d.key = append(binary.AppendUvarint(append(d.key[:0], first), id), name...)
	return d.key
}

// get returns a record, or nil. It does not see the writes that are not stored yet.
func (d *document) get(first byte, id uint64, name []byte) []byte {
	d.work(lookupSteps + len(name)/command.BytesPerStep)
	e, _ := d.records.Get(d.keyOf(first, id, name))
	return e.Value
}

// write adds a write. record must not be a view into the records.
func (d *document) write(a action, key, record []byte) {
	if d.scratch.hold(writeBytes) && d.work(lookupSteps+command.StepsOf(len(key)+len(record))) {
		d.writes = append(d.writes, write{a, d.scratch.concat(key, nil, nil), record})
	}
}

// writeRoot adds the write of the root record. It leaves that out if the record stays as it is,
// unless nothing else would give the key a new version.
func (d *document) writeRoot(root value) {
	record := append(d.scratch.alloc(len(root)+2*binary.MaxVarintLen64), root...)
	record = appendTotals(record, d.size, d.nextID)
	if len(d.writes) == 0 || d.root == nil || !bytes.Equal(record, d.records.At(0).Value) {
		d.write(putRecord, []byte{recordOfValue}, record)
	}
}

// appendTotals appends what follows the value in the root record.
func appendTotals(record []byte, size int64, nextID uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(record, uint64(size)), nextID)
}

// flush stores the writes.
func (d *document) flush() {
	if d.root == nil && len(d.writes) > 1 { // a new document: all writes are puts
		d.records.Fill(len(d.writes), func(i int) store.Element {
			return store.Element{Key: d.writes[i].key, Value: d.writes[i].record}
		})
		return
	}
	for _, w := range d.writes {
		switch w.action {
		case putRecord:
			d.records.Set(w.key, w.record)
		case deleteRecord:
			d.records.Delete(w.key)
		case deletePrefix:
			from := d.records.BelowKey(w.key, false)
			d.records.Cut(from, d.records.BelowKey(append(w.key, afterAllNames), false))
		}
	}
}

// afterAllNames is a byte that UTF-8 does not use.
const afterAllNames = 0xff

// text returns the stored text of a string.
func (d *document) text(v value) []byte {
	text := v.body()
	if v.tag() == tagLongString {
		id, _ := cutUvarint(text)
		text = d.get(recordOfValue, id, nil)
		d.work(command.StepsOf(len(text)))
	}
	return text
}

// length returns the bytes of a string, the elements of an array, or the members of an object.
func (d *document) length(v value) int {
	body := v.body()
	d.scan(len(body))
	switch v.tag() {
	case tagArray:
		return count(body)
	case tagObject:
		return count(body) / 2
	case tagLongArray:
		return countInPages(body)
	case tagLongObject:
		return int(decodeLongObject(v).members)
	}
	return len(unescape(d.text(v)))
}

// step leads from a container to one of its values.
type step struct {
	name  []byte // of a member; nil for an element
	index int    // negative: from the end
}

// child returns the value that a step leads to, or nil.
func (d *document) child(v value, s step) value {
	if s.name != nil {
		return d.member(v, s.name)
	}
	if v.tag() == tagArray {
		body := v.body()
		if at, end := d.findElement(body, s.index); at < end {
			return body[at:end]
		}
	} else if i, ok := d.resolve(v, s.index); ok {
		return d.element(v, i)
	}
	return nil
}

// find returns the value that some steps lead to, or nil.
func (d *document) find(v value, steps []step) value {
	for i := 0; i < len(steps) && v != nil; i++ {
		v = d.child(v, steps[i])
	}
	return v
}

// eachChild calls f for the values in a container, in their order. Like all methods whose names
// begin with each, it stops and returns false if f returns false, or after an error.
func (d *document) eachChild(v value, f func(s step, child value) bool) bool {
	if v.is(Object) {
		return d.eachMember(v, func(name []byte, child value) bool { return f(step{name: name}, child) })
	}
	return d.eachElement(v, 0, func(i int, child value) bool { return f(step{index: i}, child) })
}
