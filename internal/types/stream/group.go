package stream

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// group is a consumer group of a stream.
type group struct {
	*stream
	name   []byte
	number uint32
	last   streamID // ID of the last delivered entry
	read   int64    // entries read, counted from the first one ever added; or unknownRead
	newest uint32   // number of the newest consumer
	// indexed means that the pending entries can be found by their times: see release.go.
	indexed  bool
	releases int64 // entries that XNACK has ever released
}

// unknownRead is group.read when entries before the last delivered one were deleted, so that they
// cannot be counted.
const unknownRead = -1

// consumer is a consumer of a group.
type consumer struct {
	group  *group
	name   []byte
	number uint32
	seen   int64 // last attempt to read or claim, unix ms
	active int64 // last successful read or claim, unix ms; -1: never
}

// pending is an entry that a group has delivered and that was not acknowledged yet.
type pending struct {
	id       streamID
	consumer uint32 // or noConsumer
	at       int64  // time of the last delivery, unix ms; without a consumer: see firstRelease
	times    int64  // number of deliveries
}

// groupOf decodes a group's record. stream.go shows the layout of all records.
func groupOf(s *stream, name, v []byte) *group {
	g := &group{
		stream: s, name: name, number: be.Uint32(v), last: streamIDOf(v[4:]),
		read: int64(be.Uint64(v[20:])), newest: be.Uint32(v[28:]),
	}
	if len(v) > 32 {
		g.indexed = true
		g.releases = int64(be.Uint64(v[32:]))
	}
	return g
}

// group finds a group by its name. It returns nil if there is none.
func (s *stream) group(name []byte) *group {
	e, ok := s.side.Get(append(s.key(sideGroup), name...))
	if !ok {
		return nil
	}
	return groupOf(s, name, e.Value)
}

// groups returns all groups in the order of their names.
func (s *stream) groups() (all []*group) {
	from, to := s.span([]byte{sideGroup})
	s.addWork(to - from)
	for e := range collection.Range(s.side, from, to, false) {
		all = append(all, groupOf(s, e.Key[1:], e.Value))
	}
	return all
}

// create adds a group, which must not exist, and saves the stream.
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

// destroy removes a group with its consumers and pending entries.
func (g *group) destroy() {
	g.side.Delete(append(g.key(sideGroup), g.name...))
	for _, kind := range []byte{sideConsumer, sideName, sidePending, sideOwned, sideDelivered} {
		g.side.Cut(g.span(g.groupKey(kind)))
	}
}

// consumerOf decodes a consumer's record.
func consumerOf(g *group, name, v []byte) *consumer {
	return &consumer{
		group: g, name: name, number: be.Uint32(v),
		seen: int64(be.Uint64(v[4:])), active: int64(be.Uint64(v[12:])),
	}
}

// consumer finds a consumer by its name. It returns nil if there is none.
func (g *group) consumer(name []byte) *consumer {
	e, ok := g.side.Get(append(g.groupKey(sideConsumer), name...))
	if !ok {
		return nil
	}
	return consumerOf(g, name, e.Value)
}

// consumers returns all consumers in the order of their names.
func (g *group) consumers() (all []*consumer) {
	from, to := g.span(g.groupKey(sideConsumer))
	g.addWork(to - from)
	for e := range collection.Range(g.side, from, to, false) {
		all = append(all, consumerOf(g, e.Key[5:], e.Value)) // the name follows the kind and the group
	}
	return all
}

// touchConsumer returns the consumer with this name, which it creates if there is none, and records
// when it was seen.
func (g *group) touchConsumer(name []byte, now int64) *consumer {
	c := g.consumer(name)
	if c == nil {
		c = g.addConsumer(name)
	}
	c.seen = now
	c.save()
	return c
}

// readingConsumer is touchConsumer for commands that create a consumer implicitly, such as XREADGROUP. If
// the consumer is new, it adds a keyspace event for key, the key of the stream.
func readingConsumer(c *command.Call, key []byte, g *group, name []byte) *consumer {
	before := g.newest
	r := g.touchConsumer(name, c.Now)
	if g.newest != before {
		c.AddEvent(key, "xgroup-createconsumer")
	}
	return r
}

// addConsumer creates a consumer.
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

// pending returns the number of the consumer's pending entries.
func (r *consumer) pending() int64 {
	return r.group.count(r.group.groupKey(sideOwned, r.number))
}

// remove removes a consumer with its pending entries.
func (r *consumer) remove() {
	g := r.group
	from, to := g.span(g.groupKey(sideOwned, r.number))
	ids := make([]streamID, 0, to-from)
	for e := range collection.Range(g.side, from, to, false) {
		ids = append(ids, streamIDOf(e.Key[9:])) // the ID follows the kind, the group and the consumer
	}
	g.side.Cut(from, to)
	for _, id := range ids {
		g.unindex(id)
		g.side.Delete(id.append(g.groupKey(sidePending)))
	}
	g.side.Delete(g.groupKey(sideName, r.number))
	g.side.Delete(append(g.groupKey(sideConsumer), r.name...))
}

// nameOf returns the name of a consumer by its number; nil for noConsumer.
func (g *group) nameOf(number uint32) []byte {
	e, _ := g.side.Get(g.groupKey(sideName, number))
	return e.Value
}

// pendingOf decodes the record of a pending entry.
func pendingOf(id streamID, v []byte) pending {
	return pending{id, be.Uint32(v), int64(be.Uint64(v[4:])), int64(be.Uint64(v[12:]))}
}

// places returns the range [from, to) of positions in the Side that hold the pending entries with IDs from
// first to last. The range covers the entries of owner, or of the whole group if owner is nil.
func (g *group) places(owner *consumer, first, last streamID) (from, to int) {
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

// pendingAt returns the pending entry at a position in a range that places has returned.
func (g *group) pendingAt(i int) pending {
	e := g.side.At(i)
	id := streamIDOf(e.Key[len(e.Key)-16:])
	if e.Key[0] == sideOwned {
		p, _ := g.pending(id)
		return p
	}
	return pendingOf(id, e.Value)
}

// pending finds a pending entry.
func (g *group) pending(id streamID) (p pending, ok bool) {
	e, ok := g.side.Get(id.append(g.groupKey(sidePending)))
	if !ok {
		return p, false
	}
	return pendingOf(id, e.Value), true
}

// assign makes p a pending entry of its consumer. before is its previous consumer, or 0 if it was not pending.
func (g *group) assign(p pending, before uint32) {
	var scratch [20]byte
	v := be.AppendUint32(scratch[:0], p.consumer)
	v = be.AppendUint64(be.AppendUint64(v, uint64(p.at)), uint64(p.times))
	if g.indexed {
		g.unindex(p.id)
		g.put(g.deliveredKey(p), nil)
	}
	g.put(p.id.append(g.groupKey(sidePending)), v)
	if before == p.consumer {
		return
	}
	if before != 0 {
		g.side.Delete(p.id.append(g.groupKey(sideOwned, before)))
	}
	g.put(p.id.append(g.groupKey(sideOwned, p.consumer)), nil)
}

// acknowledge removes a pending entry, and reports whether it existed.
func (g *group) acknowledge(id streamID) bool {
	p, ok := g.pending(id)
	if ok {
		g.unindex(id)
		g.side.Delete(id.append(g.groupKey(sidePending)))
		g.side.Delete(id.append(g.groupKey(sideOwned, p.consumer)))
	}
	return ok
}

// advance records that the group has read id, the entry after g.last. first is the stream's first ID.
func (g *group) advance(id, first streamID) {
	switch {
	case g.read != unknownRead && !g.last.less(first) && !g.hasGapAfter(g.last):
		g.read++
	case g.added != 0:
		g.read = g.distance(id, first)
	}
	g.last = id
}

// hasGapAfter reports whether an entry at or after id may have been deleted.
func (s *stream) hasGapAfter(id streamID) bool {
	return s.Len() > 0 && !s.deleted.isZero() && !s.deleted.less(id)
}

// distance returns how many entries were added up to id, or unknownRead if deletions make that
// uncertain. first is s.first().
func (s *stream) distance(id, first streamID) int64 {
	length := int64(s.Len())
	switch {
	case s.added == 0:
		return 0
	case length == 0 && !s.last.less(id), id == s.last: // no entry follows id
		return s.added
	case !id.isZero() && id.less(s.deleted), s.last.less(id): // before a deleted entry, or in the future
		return unknownRead
	case !s.deleted.isZero() && !s.deleted.less(first): // a gap may follow
		return unknownRead
	case id.less(first): // all missing entries were trimmed from the start
		return s.added - length
	case id == first:
		return s.added - length + 1
	}
	return unknownRead
}

// lag returns how many entries the group has not read yet, for a reply: nil if that is unknown.
func (g *group) lag() any {
	first := g.first()
	length := int64(g.Len())
	switch {
	case length == 0 || (g.last.less(first) && g.deleted.less(first)):
		return length // the stream is empty, or the group has read none of it and it has no gaps
	case g.read != unknownRead && !g.hasGapAfter(g.last):
		return g.added - g.read
	}
	if read := g.distance(g.last, first); read != unknownRead {
		return g.added - read
	}
	return nil
}

// groupKey returns the key of a record of this group. Like key, it reuses the scratch buffer.
func (g *group) groupKey(kind byte, consumer ...uint32) []byte {
	key := g.key(kind, g.number)
	for _, n := range consumer {
		key = be.AppendUint32(key, n)
	}
	return key
}
