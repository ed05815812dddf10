package stream

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// group is a decoded consumer group, which distributes a stream's entries among its consumers and
// tracks each delivered entry until it is acknowledged. Changes to a group's fields are not stored
// until save is called.
//
// Groups, consumers and pending entries are stored as records in the stream's side collection, a
// second ordered collection next to the entries. A key starts with a byte that gives the kind of
// record, and refers to groups and consumers by 4-byte numbers:
//
//	sideGroup      name                   the group's state
//	sideConsumer   group, name            the consumer's state
//	sideName       group [, consumer]     the name that belongs to a number
//	sidePending    group, ID              a pending entry
//	sideOwned      group, consumer, ID    index of pending entries by consumer
//	sideDelivered  group, time, ID        index of pending entries by delivery time
//
// Related records are thus adjacent, and span returns the positions of all records with a given key
// prefix.
type group struct {
	*stream
	name   []byte
	number uint32
	last   streamID // ID of the last delivered entry
	read   int64    // entries read since the stream was created, or unknownRead
	newest uint32   // number of the most recently created consumer
	// indexed is true if the group's pending entries are indexed by delivery time; see release.go.
	indexed  bool
	releases int64 // total number of entries released by XNACK
}

// unknownRead is the value of group.read when the number of entries read cannot be determined,
// because entries before the last delivered one were deleted.
const unknownRead = -1

// consumer is a decoded member of a consumer group. Changes to its fields are not stored until save
// is called.
type consumer struct {
	group  *group
	name   []byte
	number uint32
	seen   int64 // last attempt to read or claim, in Unix ms
	active int64 // last successful read or claim, in Unix ms, or -1 if none
}

// pending describes an entry that a group has delivered but that has not been acknowledged yet.
type pending struct {
	id          streamID
	consumer    uint32 // the owner's number, or noConsumer
	deliveredAt int64  // last delivery, in Unix ms; for released entries, see firstRelease
	deliveries  int64  // number of deliveries
}

// decodeGroup decodes a group's record. See stream.go for the layout of all records.
func decodeGroup(s *stream, name, v []byte) *group {
	g := &group{
		stream: s, name: name, number: be.Uint32(v), last: streamIDOf(v[4:]),
		read: int64(be.Uint64(v[20:])), newest: be.Uint32(v[28:]),
	}
	// Only an indexed group stores the release counter after the 32 fixed bytes.
	if len(v) > 32 {
		g.indexed = true
		g.releases = int64(be.Uint64(v[32:]))
	}
	return g
}

// group returns the group with the given name, or nil if it does not exist.
func (s *stream) group(name []byte) *group {
	e, ok := s.side.Get(append(s.key(sideGroup), name...))
	if !ok {
		return nil
	}
	return decodeGroup(s, name, e.Value)
}

// groups returns all groups, sorted by name.
func (s *stream) groups() (all []*group) {
	from, to := s.span([]byte{sideGroup})
	s.addWork(to - from)
	for e := range collection.Range(s.side, from, to, false) {
		all = append(all, decodeGroup(s, e.Key[1:], e.Value))
	}
	return all
}

// create adds a new group and saves the stream. The name must not be in use.
func (s *stream) create(name []byte, last streamID, read int64) *group {
	s.newest = s.newNumber(s.newest)
	s.save()
	g := &group{stream: s, name: name, number: s.newest, last: last, read: read}
	g.save()
	s.put(s.key(sideName, g.number), name)
	return g
}

// save writes the group's record.
func (g *group) save() {
	var scratch [40]byte
	v := g.last.append(be.AppendUint32(scratch[:0], g.number))
	v = be.AppendUint64(v, uint64(g.read))
	v = be.AppendUint32(v, g.newest)
	if g.indexed {
		v = be.AppendUint64(v, uint64(g.releases))
	}
	g.put(append(g.key(sideGroup), g.name...), v)
}

// destroy removes the group along with its consumers and pending entries.
func (g *group) destroy() {
	g.side.Delete(append(g.key(sideGroup), g.name...))
	for _, kind := range []byte{sideConsumer, sideName, sidePending, sideOwned, sideDelivered} {
		g.side.Cut(g.span(g.groupKey(kind)))
	}
}

// decodeConsumer decodes a consumer's record.
func decodeConsumer(g *group, name, v []byte) *consumer {
	return &consumer{
		group: g, name: name, number: be.Uint32(v),
		seen: int64(be.Uint64(v[4:])), active: int64(be.Uint64(v[12:])),
	}
}

// consumer returns the consumer with the given name, or nil if it does not exist.
func (g *group) consumer(name []byte) *consumer {
	e, ok := g.side.Get(append(g.groupKey(sideConsumer), name...))
	if !ok {
		return nil
	}
	return decodeConsumer(g, name, e.Value)
}

// consumers returns the group's consumers, sorted by name.
func (g *group) consumers() (all []*consumer) {
	from, to := g.span(g.groupKey(sideConsumer))
	g.addWork(to - from)
	for e := range collection.Range(g.side, from, to, false) {
		all = append(all, decodeConsumer(g, e.Key[5:], e.Value)) // skip the kind and group number
	}
	return all
}

// touchConsumer returns the named consumer, creating it if necessary, and sets its last-seen time
// to now.
func (g *group) touchConsumer(name []byte, now int64) *consumer {
	c := g.consumer(name)
	if c == nil {
		c = g.addConsumer(name)
	}
	c.seen = now
	c.save()
	return c
}

// readingConsumer calls touchConsumer on behalf of a command that creates consumers implicitly,
// such as XREADGROUP. If the consumer is new, it also adds a keyspace event for the stream's key.
func readingConsumer(c *command.Call, key []byte, g *group, name []byte) *consumer {
	before := g.newest
	r := g.touchConsumer(name, c.Now)
	if g.newest != before {
		c.AddEvent(key, "xgroup-createconsumer")
	}
	return r
}

// addConsumer assigns a number to a new consumer and returns the consumer. The caller must save it.
func (g *group) addConsumer(name []byte) *consumer {
	g.newest = g.newNumber(g.newest, g.number)
	g.save()
	g.put(g.groupKey(sideName, g.newest), name)
	return &consumer{group: g, name: name, number: g.newest, active: -1}
}

// save writes the consumer's record.
func (r *consumer) save() {
	var scratch [20]byte
	v := be.AppendUint32(scratch[:0], r.number)
	v = be.AppendUint64(be.AppendUint64(v, uint64(r.seen)), uint64(r.active))
	g := r.group
	g.put(append(g.groupKey(sideConsumer), r.name...), v)
}

// pending returns the number of pending entries that the consumer owns.
func (r *consumer) pending() int64 {
	return r.group.count(r.group.groupKey(sideOwned, r.number))
}

// remove deletes the consumer and its pending entries.
func (r *consumer) remove() {
	g := r.group
	from, to := g.span(g.groupKey(sideOwned, r.number))
	ids := make([]streamID, 0, to-from)
	for e := range collection.Range(g.side, from, to, false) {
		ids = append(ids, streamIDOf(e.Key[9:])) // skip the kind, group number and consumer number
	}
	g.side.Cut(from, to)
	for _, id := range ids {
		g.unindex(id)
		g.side.Delete(id.append(g.groupKey(sidePending)))
	}
	g.side.Delete(g.groupKey(sideName, r.number))
	g.side.Delete(append(g.groupKey(sideConsumer), r.name...))
}

// nameOf returns the name of the consumer with the given number, or nil for noConsumer.
func (g *group) nameOf(number uint32) []byte {
	e, _ := g.side.Get(g.groupKey(sideName, number))
	return e.Value
}

// decodePending decodes a pending entry's record.
func decodePending(id streamID, v []byte) pending {
	return pending{id, be.Uint32(v), int64(be.Uint64(v[4:])), int64(be.Uint64(v[12:]))}
}

// positions returns the range [from, to) of side collection records for the pending entries with
// IDs from first through last. It covers only the entries of owner, or the entries of the whole
// group if owner is nil.
func (g *group) positions(owner *consumer, first, last streamID) (from, to int) {
	if last.less(first) {
		return 0, 0
	}
	prefix := func() []byte {
		if owner == nil {
			return g.groupKey(sidePending)
		}
		return g.groupKey(sideOwned, owner.number)
	}
	from = g.side.BelowKey(first.append(prefix()), false)
	return from, g.side.BelowKey(last.append(prefix()), true)
}

// pendingAt returns the pending entry at position i, which must be in a range returned by
// positions.
func (g *group) pendingAt(i int) pending {
	e := g.side.At(i)
	// Both kinds of key end with the 16-byte ID, but a sideOwned record has no value and needs a
	// second lookup.
	id := streamIDOf(e.Key[len(e.Key)-16:])
	if e.Key[0] == sideOwned {
		p, _ := g.pending(id)
		return p
	}
	return decodePending(id, e.Value)
}

// pending looks up a pending entry by ID.
func (g *group) pending(id streamID) (p pending, ok bool) {
	e, ok := g.side.Get(id.append(g.groupKey(sidePending)))
	if !ok {
		return p, false
	}
	return decodePending(id, e.Value), true
}

// assign stores p as a pending entry owned by p.consumer, and updates the indexes. prevOwner is the
// number of the previous owner, or 0 if the entry was not pending.
func (g *group) assign(p pending, prevOwner uint32) {
	var scratch [20]byte
	v := be.AppendUint32(scratch[:0], p.consumer)
	v = be.AppendUint64(be.AppendUint64(v, uint64(p.deliveredAt)), uint64(p.deliveries))
	if g.indexed {
		g.unindex(p.id)
		g.put(g.deliveredKey(p), nil)
	}
	g.put(p.id.append(g.groupKey(sidePending)), v)
	if prevOwner == p.consumer {
		return
	}
	if prevOwner != 0 {
		g.side.Delete(p.id.append(g.groupKey(sideOwned, prevOwner)))
	}
	g.put(p.id.append(g.groupKey(sideOwned, p.consumer)), nil)
}

// acknowledge removes an entry from the group's pending entries and reports whether it was pending.
func (g *group) acknowledge(id streamID) bool {
	p, ok := g.pending(id)
	if ok {
		g.unindex(id)
		g.side.Delete(id.append(g.groupKey(sidePending)))
		g.side.Delete(id.append(g.groupKey(sideOwned, p.consumer)))
	}
	return ok
}

// advance records that the group has read the entry id, which must be the next entry after g.last,
// and updates the count of entries read. first is the ID of the stream's first entry.
func (g *group) advance(id, first streamID) {
	switch {
	// Incrementing is correct only if no entry after g.last was trimmed or deleted. Otherwise the
	// group may have skipped entries, and the count must be derived again.
	case g.read != unknownRead && !g.last.less(first) && !g.hasGapAfter(g.last):
		g.read++
	case g.added != 0:
		g.read = g.entriesUpTo(id, first)
	}
	g.last = id
}

// hasGapAfter reports whether an entry at or after id may have been deleted.
func (s *stream) hasGapAfter(id streamID) bool {
	return s.Len() > 0 && !s.deleted.isZero() && !s.deleted.less(id)
}

// entriesUpTo returns the number of entries that have ever been added to the stream up to and
// including id, or unknownRead if it cannot be determined. first must be s.first(), the ID of the
// oldest remaining entry.
//
// Entries do not store their ordinal, so it has to be derived from the total ever added (s.added)
// and the current length. For example, if 10 entries were added and 6 remain after trimming, the
// oldest remaining entry is the 5th. This reasoning fails if XDEL may have left a gap, which is
// detected from the highest deleted ID (s.deleted).
func (s *stream) entriesUpTo(id, first streamID) int64 {
	length := int64(s.Len())
	switch {
	case s.added == 0:
		return 0
	case length == 0 && !s.last.less(id), id == s.last: // no entry follows id
		return s.added
	case !id.isZero() && id.less(s.deleted), s.last.less(id): // id precedes a deletion or is in the future
		return unknownRead
	case !s.deleted.isZero() && !s.deleted.less(first): // the remaining entries may have gaps
		return unknownRead
	case id.less(first): // all removed entries were trimmed from the front
		return s.added - length
	case id == first:
		return s.added - length + 1
	}
	return unknownRead
}

// lag returns the number of entries that the group has not read yet, as a reply value. It returns
// nil if the number cannot be determined.
func (g *group) lag() any {
	first := g.first()
	length := int64(g.Len())
	switch {
	case length == 0 || (g.last.less(first) && g.deleted.less(first)):
		return length // the stream is empty, or is entirely unread and has no gaps
	case g.read != unknownRead && !g.hasGapAfter(g.last):
		return g.added - g.read
	}
	if read := g.entriesUpTo(g.last, first); read != unknownRead {
		return g.added - read
	}
	return nil
}

// groupKey returns the side collection key, or key prefix, for one of this group's records. As with
// key, the result is valid only until the next key is built.
func (g *group) groupKey(kind byte, consumer ...uint32) []byte {
	key := g.key(kind, g.number)
	for _, n := range consumer {
		key = be.AppendUint32(key, n)
	}
	return key
}
