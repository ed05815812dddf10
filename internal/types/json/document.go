package json

import (
	"bytes"
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The possible first bytes of a record's key. The root record's key is recordOfValue alone, so it
// sorts first.
const (
	recordOfValue  = 0 // followed by the ID of a long string or an array page
	recordOfMember = 1 // followed by a long object's ID and a member name
)

// lookupSteps is the work charged for looking up one record.
const lookupSteps = 8

// document reads and modifies the records that make up the JSON document at one key. A small
// document is a single root record. A string, array or object that outgrows 2 KiB is called long,
// and is moved into records of its own, which its parent refers to by ID. The package comment
// describes the layout.
//
// The values that document returns point into those records, and are invalidated by any change to
// them. An edit therefore buffers its writes. If the edit succeeds, flush stores all of them, and
// otherwise they are discarded.
type document struct {
	*budget
	records *store.Collection
	// detached is true while a command edits a private copy of the records (see
	// execution.transact).
	detached bool

	// The contents of the root record. root is nil if the key does not exist.
	root   value
	size   int64 // roughly the length of the JSON text; see measure
	nextID uint64

	writes  []write
	scratch scratch
	key     []byte
}

// write is a buffered change to the records.
type write struct {
	action      action
	key, record []byte
}

type action uint8

const (
	putRecord action = iota
	deleteRecord
	deletePrefix // delete all records whose keys start with write.key
)

// writeBytes is the scratch memory charged for a write in addition to its key and record.
const writeBytes = 96

// load attaches d to a collection of records and decodes the root record.
func (d *document) load(records *store.Collection) {
	d.records = records
	// The matches of a path point into records and may refer to the same record many times, so each
	// record must be decompressed only once.
	records.DecompressOnce()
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

// reset discards the buffered writes and everything allocated from d.scratch.
func (d *document) reset() {
	clear(d.writes)
	d.writes = reuse(d.writes)
	d.scratch.reset()
}

// newID allocates an ID for a long value or an array page.
func (d *document) newID() uint64 {
	d.nextID++
	return d.nextID - 1
}

// keyOf builds the key of a record from its prefix byte, its ID and, for a member of a long object,
// its name. The result is valid until the next call.
func (d *document) keyOf(prefix byte, id uint64, name []byte) []byte {
	d.key = append(binary.AppendUvarint(append(d.key[:0], prefix), id), name...)
	return d.key
}

// get returns a record, or nil if it does not exist. It does not see buffered writes.
func (d *document) get(prefix byte, id uint64, name []byte) []byte {
	d.work(lookupSteps + len(name)/command.BytesPerStep)
	e, _ := d.records.Get(d.keyOf(prefix, id, name))
	return e.Value
}

// write buffers a write. record must not point into the stored records.
func (d *document) write(a action, key, record []byte) {
	if d.scratch.charge(writeBytes) && d.work(lookupSteps+command.StepsOf(len(key)+len(record))) {
		d.writes = append(d.writes, write{a, d.scratch.concat(key, nil, nil), record})
	}
}

// writeRoot buffers a write of the root record. It skips the write if the record is unchanged,
// except when there are no other writes, since the edit must still give the key a new version.
func (d *document) writeRoot(root value) {
	record := append(d.scratch.alloc(len(root)+2*binary.MaxVarintLen64), root...)
	record = appendTotals(record, d.size, d.nextID)
	if len(d.writes) == 0 || d.root == nil || !bytes.Equal(record, d.records.At(0).Value) {
		d.write(putRecord, []byte{recordOfValue}, record)
	}
}

// appendTotals appends the fields that follow the root value in the root record.
func appendTotals(record []byte, size int64, nextID uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(record, uint64(size)), nextID)
}

// flush applies the buffered writes to the records.
func (d *document) flush() {
	if d.root == nil && len(d.writes) > 1 { // for a new document, all writes are puts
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

// afterAllNames sorts after every member name, because this byte never occurs in UTF-8.
const afterAllNames = 0xff

// text returns a string's text in its stored form, which is still escaped.
func (d *document) text(v value) []byte {
	text := v.body()
	if v.tag() == tagLongString {
		id, _ := cutUvarint(text)
		text = d.get(recordOfValue, id, nil)
		d.work(command.StepsOf(len(text)))
	}
	return text
}

// length returns the number of bytes in a string, elements in an array, or members in an object.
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

// A step is one component of a path. It selects an object member by name or an array element by
// index.
type step struct {
	name  []byte // nil for an array element
	index int    // counts from the end if negative
}

// child returns the child of v that s selects, or nil if there is none.
func (d *document) child(v value, s step) value {
	if s.name != nil {
		return d.member(v, s.name)
	}
	if v.tag() == tagArray {
		body := v.body()
		if at, end := d.findElement(body, s.index); at < end {
			return body[at:end]
		}
	} else if i, ok := d.resolveIndex(v, s.index); ok {
		return d.element(v, i)
	}
	return nil
}

// find follows steps from v and returns the value that it reaches, or nil if there is none.
func (d *document) find(v value, steps []step) value {
	for i := 0; i < len(steps) && v != nil; i++ {
		v = d.child(v, steps[i])
	}
	return v
}

// eachChild calls f for each value in a container, in order. Like the other methods whose names
// start with "each", it stops and returns false if f returns false or the command has failed.
func (d *document) eachChild(v value, f func(s step, child value) bool) bool {
	if v.is(Object) {
		return d.eachMember(v, func(name []byte, child value) bool { return f(step{name: name}, child) })
	}
	return d.eachElement(v, 0, func(i int, child value) bool { return f(step{index: i}, child) })
}
