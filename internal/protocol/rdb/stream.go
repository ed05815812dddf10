package rdb

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"sort"
	"strconv"
)

// Stream is a Redis stream, including its consumer groups.
type Stream struct {
	Entries                 []StreamEntry // in ascending ID order
	First, Last, MaxDeleted StreamID
	Added                   uint64 // number of entries ever added
	Groups                  []Group
	// Producers is nil if the stream is in a format older than Redis 8.6, or has never had
	// idempotent producers.
	Producers *Producers
	// Uncounted reports that the value comes from Redis 5 or 6, which do not store MaxDeleted,
	// Added or Group.Read. Those fields are then estimates.
	Uncounted bool

	// EntrySource, if set, is encoded instead of Entries, so that the stream does not have to be in
	// memory. It is iterated twice.
	EntrySource iter.Seq[StreamEntry]

	fixedCode uint8 // if not 0, the type code to encode the stream with
}

// StreamID is the ID of a stream entry.
type StreamID struct{ Ms, Seq uint64 }

// String formats id as commands do, for example as 1700000000000-0.
func (id StreamID) String() string { return fmt.Sprintf("%d-%d", id.Ms, id.Seq) }

func (id StreamID) compare(other StreamID) int {
	return cmp.Or(cmp.Compare(id.Ms, other.Ms), cmp.Compare(id.Seq, other.Seq))
}

// StreamEntry is one entry in a stream.
type StreamEntry struct {
	ID     StreamID
	Fields [][]byte // alternating names and values
}

// Group is a consumer group.
type Group struct {
	Name      []byte
	Last      StreamID
	Read      int64 // number of entries that the group has read, or -1 if unknown
	Consumers []Consumer
	Pending   []Pending // in ascending ID order
	// Released lists the pending entries that have no consumer, in the order in which XNACK
	// released them.
	Released []StreamID

	// PendingSource, if set, is encoded instead of Pending, in which case each consumer must have
	// its own PendingSource too. Each series is iterated once, in the order of the groups and
	// consumers. UsesRelease still looks only at Pending and Released.
	PendingSource Series[Pending]
}

// Consumer is a member of a consumer group.
type Consumer struct {
	Name []byte

	// Seen and Active are in Unix milliseconds. Active is -1 if the consumer has never read
	// anything. Only Redis 7.2 and later store Active, and Dump writes it only when it uses a Redis
	// 8 format.
	Seen, Active int64

	PendingSource Series[StreamID] // see Group.PendingSource
}

// Pending is an entry that has been delivered to a consumer but not yet acknowledged.
type Pending struct {
	ID        StreamID
	Consumer  int   // index into Group.Consumers, or NoConsumer
	Delivered int64 // Unix milliseconds
	Count     uint64
}

// Special values of Pending.Consumer.
const (
	NoConsumer = -1 // the entry is in Group.Released
	unassigned = -2 // used only while a group is being decoded
)

// Flags of an entry in a stream's listpack.
const (
	entryDeleted    = 1
	entrySameFields = 2
)

// An entryRun summarizes the entries of a stream, for checking its counters.
type entryRun struct {
	count       uint64
	first, last StreamID
}

// add appends an entry to the run, and reports whether its ID is the highest so far.
func (r *entryRun) add(id StreamID) bool {
	ascending := r.count == 0 || id.compare(r.last) > 0
	if r.count == 0 {
		r.first = id
	}
	r.last = id
	r.count++
	return ascending
}

// stream decodes a stream from Redis's RDB format: its entries, in blocks that are each keyed by
// their first ID, followed by its counters and its consumer groups. code is the type code that
// precedes the value, and later codes add fields. codeStream2 adds most of the counters,
// codeStream3 each consumer's active time, codeStream4 the producers, and codeStream5 the released
// entries.
//
// Ranging over d.items reads a count and loops that many times. d.length reads a variable-length
// integer, and d.text reads a string. Errors are recorded in d.err, after which every read returns
// a zero value.
func (d *decoder) stream(code uint8) *Stream {
	s := d.spare
	if s == nil {
		s = &Stream{}
	}
	*s = Stream{Entries: s.Entries[:0], Uncounted: code == codeStream}
	for range d.items {
		first := d.rawID(d.text())
		d.streamBlock(s, first, d.text())
	}
	if d.partial && len(d.b) == 0 { // every part but the last contains only entries
		return s
	}
	size := d.length()
	s.Last = d.id()
	s.Added = size
	if code != codeStream {
		s.First = d.id()
		s.MaxDeleted = d.id()
		s.Added = d.length()
	} else if len(s.Entries) > 0 {
		s.First = s.Entries[0].ID
	}
	d.require(size == d.earlier.count)
	d.verify(s.Added >= size && s.Last.compare(d.earlier.last) >= 0)
	// Servers copy First from file to file without checking it, so accept the ID of an entry that
	// has since been deleted. MaxDeleted and Group.Read cannot be checked at all, because commands
	// can set them freely.
	d.verify(size == 0 || s.First.compare(d.earlier.first) <= 0)
	for range d.items {
		g := d.group(code)
		// Redis 6 has no read counter, so count from the first entry that is still in the stream.
		if code == codeStream {
			g.Read = int64(sort.Search(len(s.Entries), func(i int) bool { return s.Entries[i].ID.compare(g.Last) > 0 }))
		}
		s.Groups = append(s.Groups, g)
	}
	d.verifyDistinct(len(s.Groups), func(i int) []byte { return s.Groups[i].Name })
	if code >= codeStream4 {
		s.Producers = d.producers()
	}
	return s
}

// rawID decodes a 16-byte big-endian stream ID.
func (d *decoder) rawID(b []byte) (id StreamID) {
	if len(b) != 16 {
		d.fail(ErrBadValue)
		return id
	}
	return StreamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

func (d *decoder) id() StreamID { return StreamID{d.length(), d.length()} }

// streamBlock decodes the stream entries in one listpack, Redis's compact encoding for a sequence
// of strings and integers. The listpack starts with a header that holds the number of live entries,
// the number of deleted entries, and the field names that most entries share. Entry IDs are stored
// as differences from first. For example, the entries 5-0 {f: a} and 7-0 {g: b} are stored as these
// elements:
//
//	2 0 1 f 0         2 live, 0 deleted, 1 shared name, the name, end of header
//	2 0 0 a 4         entrySameFields, ID +0 +0, the value, 4 elements
//	0 2 0 1 g b 6     no flags, ID +2 +0, 1 field, its name and value, 6 elements
func (d *decoder) streamBlock(s *Stream, first StreamID, b []byte) {
	l := d.listpack(b)
	live := l.length()
	deleted := l.length()
	// Deleted entries are still stored, so both kinds have to be read.
	count := live + deleted
	names := d.parts[:0]
	for n := l.length(); n > 0 && d.err == nil; n-- {
		names = append(names, l.next())
	}
	d.verify(l.number() == 0) // terminates the header
	// Limit the preallocation to what the input can hold, in case count is corrupt.
	capacity := int(max(min(count, int64(len(l.b)/minEntryBytes)), 0))
	s.Entries = slices.Grow(s.Entries, capacity)
	fields := d.fields
	if need := 2 * min(capacity*len(names), len(l.b)/2); cap(fields)-len(fields) < need {
		// Earlier entries continue to refer to the old slice, so nothing is copied.
		fields = make([][]byte, 0, max(need, min(2*cap(fields), keptElements)))
	}
	for ; count > 0 && d.err == nil; count-- {
		before := l.read
		flags := l.number()
		d.verify(flags&^(entryDeleted|entrySameFields) == 0)
		id := StreamID{first.Ms + uint64(l.number()), first.Seq + uint64(l.number())}
		start := len(fields)
		if flags&entrySameFields != 0 {
			for _, name := range names {
				fields = append(fields, name, l.next())
			}
		} else {
			for n := l.length(); n > 0 && d.err == nil; n-- {
				fields = append(fields, l.next(), l.next())
			}
		}
		// The entry ends with the number of its elements, for reading backward.
		elements := int64(l.read - before)
		d.verify(l.number() == elements && len(fields) > start)
		if flags&entryDeleted == 0 && d.err == nil {
			live--
			d.verify(d.earlier.add(id))
			s.Entries = append(s.Entries, StreamEntry{id, fields[start:len(fields):len(fields)]})
		}
	}
	d.verify(live == 0)
	l.end()
	d.parts = names[:0]
	d.fields = fields
}

// group decodes a consumer group. The encoding lists all pending entries first, and then the IDs
// that each consumer owns. Every pending entry must end up owned or released.
func (d *decoder) group(code uint8) (g Group) {
	g.Name = d.text()
	g.Last = d.id()
	g.Read = -1
	if code != codeStream {
		g.Read = int64(d.length())
	}
	for range d.items {
		g.Pending = append(g.Pending, Pending{
			ID:        d.rawID(d.take(16)),
			Consumer:  unassigned,
			Delivered: int64(d.u64()),
			Count:     d.length(),
		})
	}
	for range d.items {
		c := Consumer{Name: d.text(), Seen: int64(d.u64())}
		c.Active = c.Seen
		if code >= codeStream3 {
			c.Active = int64(d.u64())
		}
		for range d.items {
			d.assign(&g, len(g.Consumers))
		}
		g.Consumers = append(g.Consumers, c)
	}
	if code >= codeStream5 {
		for range d.items {
			g.Released = append(g.Released, d.assign(&g, NoConsumer))
		}
	}
	for i, p := range g.Pending {
		d.require(p.Consumer != unassigned)
		d.verify(i == 0 || p.ID.compare(g.Pending[i-1].ID) > 0)
	}
	d.verifyDistinct(len(g.Consumers), func(i int) []byte { return g.Consumers[i].Name })
	return g
}

// assign reads the ID of a pending entry, assigns that entry to the given consumer, and returns the
// ID.
func (d *decoder) assign(g *Group, consumer int) StreamID {
	id := d.rawID(d.take(16))
	i, found := slices.BinarySearchFunc(g.Pending, id, func(p Pending, id StreamID) int {
		return p.ID.compare(id)
	})
	if !found {
		d.fail(ErrBadValue)
		return id
	}
	d.verify(g.Pending[i].Consumer == unassigned)
	g.Pending[i].Consumer = consumer
	return id
}

// minEntryBytes is the minimum size of an entry in a stream's listpack. An entry has at least four
// elements of two bytes each: the flags, the two halves of the ID, and the element count.
const minEntryBytes = 4 * 2

// These limits on the size of one listpack in a stream match Redis's.
const (
	blockEntries = 100
	blockBytes   = 4096
)

// blocks groups the entries into blocks, one for each listpack. A block is valid only until the
// next one is yielded.
func (s *Stream) blocks(yield func([]StreamEntry) bool) {
	entries := s.EntrySource
	if entries == nil {
		entries = slices.Values(s.Entries)
	}
	var block []StreamEntry
	size := 0
	for entry := range entries {
		block = append(block, entry)
		for _, f := range entry.Fields {
			size += len(f)
		}
		if len(block) == blockEntries || size > blockBytes {
			if !yield(block) {
				return
			}
			block = block[:0]
			size = 0
		}
	}
	if len(block) > 0 {
		yield(block)
	}
}

// encode encodes s in the oldest format that can represent it. It iterates over the entries twice,
// because the number of blocks precedes them.
func (s *Stream) encode(e *encoder) {
	var blocks, entries uint64
	for block := range s.blocks {
		blocks++
		entries += uint64(len(block))
	}
	code := s.code()
	e.begin(code)
	e.buf = appendLength(e.buf, blocks)
	for block := range s.blocks {
		e.text(appendID(nil, block[0].ID))
		e.text(appendPacked(nil, blockParts(block), e.form))
	}
	e.buf = appendLengths(e.buf, entries, s.Last.Ms, s.Last.Seq, s.First.Ms, s.First.Seq,
		s.MaxDeleted.Ms, s.MaxDeleted.Seq, s.Added, uint64(len(s.Groups)))
	for _, g := range s.Groups {
		g.encode(e, code)
	}
	if code >= codeStream4 {
		e.buf = cmp.Or(s.Producers, NewProducers()).append(e.buf)
	}
}

func appendID(dst []byte, id StreamID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

// ids encodes a count followed by that many IDs.
func (e *encoder) ids(ids Series[StreamID]) {
	e.buf = appendLength(e.buf, uint64(ids.Len))
	for id := range ids.All {
		e.buf = appendID(e.buf, id)
		e.flushIfFull()
	}
}

func appendLengths(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = appendLength(dst, n)
	}
	return dst
}

// blockParts returns the listpack elements for a block of entries. It is the inverse of
// streamBlock.
func blockParts(entries []StreamEntry) (parts [][]byte) {
	number := func(n uint64) { parts = append(parts, strconv.AppendInt(nil, int64(n), 10)) }
	first := &entries[0]
	// The header holds the live count, the deleted count (0), the first entry's field names, and a
	// terminating 0.
	number(uint64(len(entries)))
	number(0)
	number(uint64(len(first.Fields) / 2))
	for i := 0; i < len(first.Fields); i += 2 {
		parts = append(parts, first.Fields[i])
	}
	number(0)
	for _, e := range entries {
		same := len(e.Fields) == len(first.Fields)
		for i := 0; i < len(e.Fields) && same; i += 2 {
			same = string(e.Fields[i]) == string(first.Fields[i])
		}
		before := len(parts)
		if same {
			number(entrySameFields)
		} else {
			number(0)
		}
		number(e.ID.Ms - first.ID.Ms)
		number(e.ID.Seq - first.ID.Seq)
		if !same {
			number(uint64(len(e.Fields) / 2))
		}
		for i, f := range e.Fields {
			// If the names match the header's, only the values are stored.
			if !same || i%2 == 1 {
				parts = append(parts, f)
			}
		}
		number(uint64(len(parts) - before))
	}
	return parts
}

func (g *Group) encode(e *encoder, code uint8) {
	pending := g.PendingSource.orSlice(g.Pending)
	e.text(g.Name)
	e.buf = appendLengths(e.buf, g.Last.Ms, g.Last.Seq, uint64(g.Read), uint64(pending.Len))
	for p := range pending.All {
		e.buf = appendLength(le.AppendUint64(appendID(e.buf, p.ID), uint64(p.Delivered)), p.Count)
		e.flushIfFull()
	}
	owned := map[int][]StreamID{} // keyed by consumer index
	for _, p := range g.Pending {
		owned[p.Consumer] = append(owned[p.Consumer], p.ID)
	}
	e.buf = appendLength(e.buf, uint64(len(g.Consumers)))
	for i, c := range g.Consumers {
		e.text(c.Name)
		e.buf = le.AppendUint64(e.buf, uint64(c.Seen))
		if code >= codeStream3 {
			e.buf = le.AppendUint64(e.buf, uint64(c.Active))
		}
		e.ids(c.PendingSource.orSlice(owned[i]))
	}
	if code >= codeStream5 {
		e.ids(Series[StreamID]{}.orSlice(g.Released))
	}
}
