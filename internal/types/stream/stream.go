package stream

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// A stream is stored as a store.Collection that holds the entries, ordered by ID (see entry.go).
// All other state is stored as records in the side collection, a second ordered collection that is
// attached to the first. The first byte of a record's key is one of the constants below, and
// identifies the kind of record. Groups and consumers are assigned numbers, which represent them in
// keys.
//
// In this table, sizes are in bytes, integers are big-endian, and times are in Unix milliseconds.
// The base and the shapes are used to compress entries (see entryFormat).
//
//	key                                     value
//	0                                       stream: last ID (16), highest deleted ID (16), entries
//	                                        ever added (8), newest group (4); then, once it has had
//	                                        an entry: base (8), shapes
//	1 | name                                group: number (4), last delivered ID (16), entries read
//	                                        (8, -1 if unknown), newest consumer (4); then, if it is
//	                                        indexed: releases (8)
//	2 | group (4) | name                    consumer: number (4), last seen (8), last active (8, -1
//	                                        if never)
//	3 | group (4)                           the group's name
//	3 | group (4) | consumer (4)            the consumer's name
//	4 | group (4) | ID (16)                 pending entry: consumer (4), delivery time (8),
//	                                        delivery count (8)
//	5 | group (4) | consumer (4) | ID (16)  empty; indexes pending entries by consumer
//	6 | group (4) | time (8) | ID (16)      empty; indexes pending entries by time (see release.go)
//	7 to 10                                 idempotent requests (see producers.go)
//
// The side collection can efficiently count the keys in a range, so there is no need to store the
// number of groups, consumers or pending entries. Every operation on a single entry takes
// logarithmic time.
const (
	sideStream = iota
	sideGroup
	sideConsumer
	sideName
	sidePending
	sideOwned
	sideDelivered
	sideProducers
	sideRequest
	sideProduced
	sideExpiring
)

// be is the byte order of the side collection's records. Big-endian keys sort in numeric order.
var be = binary.BigEndian

// streamBytes is the size of the fixed part of the sideStream record, which excludes the base and
// the shapes.
const streamBytes = 44

// stream is an open stream. It wraps the collection of entries and caches the decoded sideStream
// record. Changes to the cached fields are not stored until save is called.
type stream struct {
	streamState
	keyScratch   [32]byte
	valueScratch [streamBytes + 8 + maxShapeBytes]byte

	// counter measures the size of replies. Its limit is 0, so it counts bytes without storing
	// them.
	counter      resp.Writer
	counterLimit resp.Limit
}

// streamState is the part of a stream that open resets. It excludes the buffers, which are large
// and need not be cleared.
type streamState struct {
	*store.Collection
	side     *store.Collection
	call     *command.Call // nil if not opened by a command
	exists   bool
	last     streamID              // last ID generated or set
	deleted  streamID              // highest ID deleted by XDEL
	added    int64                 // total number of entries ever added
	newest   uint32                // number of the most recently created group
	scratch  []byte                // buffer for keys, initially backed by keyScratch
	restored *store.StreamElements // if not nil, buffers writes during a restore
	entryFormat
}

// openStream opens the stream at key, which does not have to exist. If the key holds another type,
// it replies with an error and returns nil. Within a command, opening the same key again returns
// the same *stream.
func openStream(c *command.Call, key []byte) *stream {
	col := c.Open(key, store.KindStream)
	if col == nil {
		return nil
	}
	// The call holds one slot of state per key, which caches the *stream.
	state := c.State(key)
	s, ok := (*state).(*stream)
	if !ok {
		s = new(stream)
		*state = s
	}
	s.open(col)
	s.call = c
	return s
}

// recordSteps is the work charged for processing one group, consumer or pending entry, which takes
// several lookups.
const recordSteps = 8

// addWork charges the command for processing the given number of records.
func (s *stream) addWork(records int) {
	if s.call != nil {
		s.call.AddWork(recordSteps * records)
	}
}

// streamOf opens the stream stored in col, for use outside of a command.
func streamOf(col *store.Collection) *stream { return new(stream).open(col) }

// open resets s to refer to col and decodes the sideStream record. It reuses the buffers of s.
func (s *stream) open(col *store.Collection) *stream {
	shapes := s.shapes[:0]
	s.streamState = streamState{}
	s.Collection = col
	s.side = col.Side()
	s.shapes = shapes
	s.scratch = s.keyScratch[:0]
	if e, ok := s.side.Get([]byte{sideStream}); ok {
		v := e.Value
		s.exists = true
		s.last = streamIDOf(v)
		s.deleted = streamIDOf(v[16:])
		s.added = int64(be.Uint64(v[32:]))
		s.newest = be.Uint32(v[40:])
		if v = v[streamBytes:]; len(v) > 0 {
			s.hasBase = true
			s.base = be.Uint64(v)
			s.shapes = append(shapes, v[8:]...)
		}
	}
	return s
}

// save writes the sideStream record, which creates the stream if it does not exist yet.
func (s *stream) save() {
	v := s.deleted.append(s.last.append(s.valueScratch[:0]))
	v = be.AppendUint64(v, uint64(s.added))
	if v = be.AppendUint32(v, s.newest); s.hasBase {
		v = append(be.AppendUint64(v, s.base), s.shapes...)
	}
	s.put([]byte{sideStream}, v)
	s.exists = true
}

// put writes a record to the side collection.
func (s *stream) put(key, value []byte) {
	if s.restored != nil {
		s.restored.Add(true, key, value)
	} else {
		s.side.Set(key, value)
	}
}

// key builds a side collection key. The result is valid until the next key is built.
func (s *stream) key(kind byte, numbers ...uint32) []byte {
	s.scratch = append(s.scratch[:0], kind)
	for _, n := range numbers {
		s.scratch = be.AppendUint32(s.scratch, n)
	}
	return s.scratch
}

// newNumber returns the first unused number after newest. The number is for a new group or, if a
// group number is given, for a new consumer in that group.
func (s *stream) newNumber(newest uint32, group ...uint32) uint32 {
	for {
		newest++
		if _, taken := s.side.Get(s.key(sideName, append(group, newest)...)); !taken && newest != noConsumer {
			return newest
		}
	}
}

// span returns the range [from, to) of side collection records whose keys start with prefix.
func (s *stream) span(prefix []byte) (from, to int) {
	from = s.side.BelowKey(prefix, false)
	// Increment the prefix to obtain an exclusive upper bound for the keys that start with it.
	after := append([]byte(nil), prefix...)
	for i := len(after) - 1; i >= 0; i-- {
		after[i]++
		if after[i] != 0 {
			break
		}
	}
	return from, s.side.BelowKey(after, false)
}

// count returns the number of side collection records whose keys start with prefix.
func (s *stream) count(prefix []byte) int64 {
	from, to := s.span(prefix)
	return int64(to - from)
}

// first returns the ID of the first entry, or 0-0 if the stream is empty.
func (s *stream) first() streamID {
	if s.Len() == 0 {
		return streamID{}
	}
	return s.idOf(s.At(0).Key)
}

// lastPresent returns the ID of the last entry, or 0-0 if the stream is empty. Unlike s.last, it is
// never the ID of a deleted entry.
func (s *stream) lastPresent() streamID {
	if s.Len() == 0 {
		return streamID{}
	}
	return s.idOf(s.At(s.Len() - 1).Key)
}

// has reports whether the stream contains an entry with the given ID.
func (s *stream) has(id streamID) bool {
	_, ok := s.Get(s.entryKey(id))
	return ok
}

// add appends an entry, whose ID must be greater than s.last. The caller must call save.
func (s *stream) add(id streamID, fields [][]byte) {
	if !s.hasBase {
		s.hasBase = true
		// Put the base just below the first ID, because only times above the base get a short key.
		s.base = max(id.Ms, 1) - 1
	}
	value := s.appendEntry(s.valueScratch[:0], fields)
	if key := s.entryKey(id); s.restored != nil {
		s.restored.Add(false, key, value)
	} else {
		s.Set(key, value)
	}
	s.last = id
	s.added++
}

// remove deletes an entry as XDEL does, and reports whether it existed. The caller must call save.
func (s *stream) remove(id streamID) bool {
	if !s.Delete(s.entryKey(id)) {
		return false
	}
	if s.deleted.less(id) {
		s.deleted = id
	}
	return true
}

// between returns the range [from, to) of the entries with IDs from first through last.
func (s *stream) between(first, last streamID) (from, to int) {
	if last.less(first) {
		return 0, 0
	}
	return s.BelowKey(s.entryKey(first), false), s.BelowKey(s.entryKey(last), true)
}

// writeEntries writes the entries with IDs from first through last as an array. It writes at most
// limit entries, or all of them if limit is -1.
func writeEntries(c *command.Call, s *stream, first, last streamID, limit int64, backwards bool) {
	from, to := s.between(first, last)
	if n := limitEnd(from, to, limit) - from; backwards {
		from = to - n
	} else {
		to = from + n
	}
	c.AddWork(to - from)
	c.W.Array(to - from)
	for e := range collection.Range(s.Collection, from, to, backwards) {
		if c.W.Exceeded() {
			break
		}
		s.writeEntry(c.W, e)
	}
}
