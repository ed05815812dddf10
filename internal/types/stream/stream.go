package stream

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// A stream is a store.Collection with the entries by ID, and a Side with everything else. The first
// byte of a key in the Side is its kind. Numbers are big-endian:
//
//	key                               value
//	0                                 the stream: last ID 16, greatest deleted ID 16, entries ever
//	                                  added 8, newest group 4; if it is compact: base 8, shapes
//	1 | name                          a group: number 4, last delivered ID 16, entries read 8
//	                                  (-1: unknown), newest consumer 4; if it is indexed: releases 8
//	2 | group 4 | name                a consumer: number 4, last seen at 8, last active at 8 (-1: never)
//	3 | group 4                       the group's name
//	3 | group 4 | consumer 4          the consumer's name
//	4 | group 4 | ID 16               a pending entry: consumer 4, delivered at 8, deliveries 8
//	5 | group 4 | consumer 4 | ID 16  nothing: the same entry, found by its consumer
//	6 | group 4 | at 8 | ID 16        nothing: the same entry, found by its time (release.go)
//	7 …, 8 …, 9 …, 10 …               the requests of idempotent producers (producers.go)
//
// Because the Side can count keys below another, there are no counters for groups, consumers and
// pending entries. So each operation on an entry takes logarithmic time. Times are in unix ms.
//
// entry.go describes the entries.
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

// be is the byte order of the records next to the entries: their keys sort like the numbers in them.
var be = binary.BigEndian

// streamBytes is the size of the value of sideStream, if the stream is not compact.
const streamBytes = 44

type stream struct {
	*store.Collection
	side         *store.Collection
	call         *command.Call // nil outside of a command
	exists       bool
	last         streamID              // generated or set last
	deleted      streamID              // the greatest one that XDEL has deleted
	added        int64                 // entries ever added
	newest       uint32                // number of the newest group
	scratch      []byte                // for keys; at first keyScratch
	restored     *store.StreamElements // collects all elements of a new stream; nil: they are stored immediately
	keyScratch   [32]byte
	valueScratch [streamBytes + 8 + maxShapeBytes]byte
	entryFormat

	// counter only counts the bytes of a reply, because its limit is 0.
	counter      resp.Writer
	counterLimit resp.Limit
}

// openStream opens the stream at key. If the key holds another type, it replies with that error and
// returns nil.
func openStream(c *command.Call, key []byte) *stream {
	col := c.Open(key, store.KindStream)
	if col == nil {
		return nil
	}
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

// recordSteps is the work on one group, consumer or pending entry, which takes several lookups.
const recordSteps = 8

// addWork counts the work on so many of them.
func (s *stream) addWork(records int) {
	if s.call != nil {
		s.call.AddWork(recordSteps * records)
	}
}

// streamOf returns the stream in a collection.
func streamOf(col *store.Collection) *stream { return new(stream).open(col) }

func (s *stream) open(col *store.Collection) *stream {
	shapes := s.shapes[:0]
	*s = stream{counter: s.counter}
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

// save stores the stream's own numbers. It creates the stream if it is absent.
func (s *stream) save() {
	v := s.deleted.append(s.last.append(s.valueScratch[:0]))
	v = be.AppendUint64(v, uint64(s.added))
	if v = be.AppendUint32(v, s.newest); s.hasBase {
		v = append(be.AppendUint64(v, s.base), s.shapes...)
	}
	s.put([]byte{sideStream}, v)
	s.exists = true
}

// put stores an element of the Side.
func (s *stream) put(key, value []byte) {
	if s.restored != nil {
		s.restored.Add(true, key, value)
	} else {
		s.side.Set(key, value)
	}
}

// key returns a key of the Side, which is valid until the next call.
func (s *stream) key(kind byte, numbers ...uint32) []byte {
	s.scratch = append(s.scratch[:0], kind)
	for _, n := range numbers {
		s.scratch = be.AppendUint32(s.scratch, n)
	}
	return s.scratch
}

// newNumber returns the number after newest that no group, or no consumer of a group, has.
func (s *stream) newNumber(newest uint32, group ...uint32) uint32 {
	for {
		newest++
		if _, taken := s.side.Get(s.key(sideName, append(group, newest)...)); !taken && newest != noConsumer {
			return newest
		}
	}
}

// span returns the places from … to-1 of the keys in the Side that begin with prefix.
func (s *stream) span(prefix []byte) (from, to int) {
	from = s.side.BelowKey(prefix, false)
	after := append([]byte(nil), prefix...)
	for i := len(after) - 1; i >= 0; i-- {
		after[i]++
		if after[i] != 0 {
			break
		}
	}
	return from, s.side.BelowKey(after, false)
}

// count returns how many keys in the Side begin with prefix.
func (s *stream) count(prefix []byte) int64 {
	from, to := s.span(prefix)
	return int64(to - from)
}

// first returns the lowest ID of the existing entries, or 0-0.
func (s *stream) first() streamID {
	if s.Len() == 0 {
		return streamID{}
	}
	return s.idOf(s.At(0).Key)
}

// lastPresent returns the highest ID of the existing entries, or 0-0.
func (s *stream) lastPresent() streamID {
	if s.Len() == 0 {
		return streamID{}
	}
	return s.idOf(s.At(s.Len() - 1).Key)
}

// has reports whether an entry exists.
func (s *stream) has(id streamID) bool {
	_, ok := s.Get(s.entryKey(id))
	return ok
}

// add appends an entry, whose ID must be above s.last. The caller calls save.
func (s *stream) add(id streamID, fields [][]byte) {
	if !s.hasBase {
		s.hasBase = true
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

// remove deletes an entry as XDEL does. The caller calls save.
func (s *stream) remove(id streamID) bool {
	if !s.Delete(s.entryKey(id)) {
		return false
	}
	if s.deleted.less(id) {
		s.deleted = id
	}
	return true
}

// between returns the places from … to-1 of the entries with IDs from first to last.
func (s *stream) between(first, last streamID) (from, to int) {
	if last.less(first) {
		return 0, 0
	}
	return s.BelowKey(s.entryKey(first), false), s.BelowKey(s.entryKey(last), true)
}

// writeEntries writes an array of entries. limit is the greatest number; -1: all.
func writeEntries(c *command.Call, s *stream, first, last streamID, limit int64, backwards bool) {
	from, to := s.between(first, last)
	if n := endOf(from, to, limit) - from; backwards {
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
