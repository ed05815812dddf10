package stream

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// This file converts streams to and from package rdb's representation of Redis's RDB format, which
// DUMP and RESTORE use. Besides the entries, it covers consumer groups, their pending entries
// (delivered but not acknowledged), released entries (see release.go) and the idempotent requests
// of producers (see producers.go).

// dump converts the stream, including its groups and producers, to its RDB representation.
func (s *stream) dump() *rdb.Stream {
	out := &rdb.Stream{
		First:      rdb.StreamID(s.first()),
		Last:       rdb.StreamID(s.last),
		MaxDeleted: rdb.StreamID(s.deleted),
		Added:      uint64(s.added),
	}
	for _, e := range s.From(0) {
		out.Entries = append(out.Entries, s.dumpEntry(e.Key, e.Value))
	}
	for _, g := range s.groups() {
		group := rdb.Group{Name: g.name, Last: rdb.StreamID(g.last), Read: g.read}
		// The stream identifies a consumer by its number, whereas package rdb uses its index in the
		// list.
		consumerIndex := map[uint32]int{}
		for i, c := range g.consumers() {
			consumerIndex[c.number] = i
			group.Consumers = append(group.Consumers, rdb.Consumer{Name: c.name, Seen: c.seen, Active: c.active})
		}
		consumerIndex[noConsumer] = rdb.NoConsumer
		var released []pending
		from, to := g.positions(nil, streamID{}, maxStreamID)
		for i := from; i < to; i++ {
			p := g.pendingAt(i)
			dumped := p.dump()
			dumped.Consumer = consumerIndex[p.consumer]
			group.Pending = append(group.Pending, dumped)
			if p.consumer == noConsumer {
				released = append(released, p)
			}
		}
		slices.SortFunc(released, byTime)
		for _, p := range released {
			group.Released = append(group.Released, rdb.StreamID(p.id))
		}
		out.Groups = append(out.Groups, group)
	}
	// The time does not matter here, because dump includes expired requests.
	out.Producers = s.producers(0).dump()
	return out
}

// dumpEntry converts a stored entry to its RDB representation. The result aliases value.
func (s *stream) dumpEntry(key, value []byte) rdb.StreamEntry {
	entry := rdb.StreamEntry{ID: rdb.StreamID(s.idOf(key))}
	for r := s.readEntry(value); r.remaining > 0; {
		entry.Fields = append(entry.Fields, r.next(nil))
	}
	return entry
}

// dump converts a pending entry to its RDB representation. The caller must fill in the consumer.
func (p pending) dump() rdb.Pending {
	return rdb.Pending{ID: rdb.StreamID(p.id), Delivered: p.delivered(), Count: uint64(p.deliveries)}
}

// dump returns the producers with all of their requests, or nil if the stream has never used
// idempotent requests.
func (p *producers) dump() *rdb.Producers {
	from, to := p.span(p.key(sideProduced))
	for e := range collection.Range(p.side, from, to, false) {
		// After the kind byte, the key holds the producer's name, a 16-byte entry ID and the
		// idempotency key. Records of the same producer are adjacent.
		name, rest, _ := command.CutBytes(e.Key[1:])
		if n := len(p.List); n == 0 || !bytes.Equal(p.List[n-1].Name, name) {
			p.List = append(p.List, rdb.Producer{Name: name})
		}
		last := &p.List[len(p.List)-1]
		last.Requests = append(last.Requests, rdb.Request{Key: rest[16:], Entry: rdb.StreamID(streamIDOf(rest))})
	}
	if p.Unused() {
		return nil
	}
	return &p.Producers
}

// restore adds the entries and groups in src to the stream, which must either be new or have no
// groups. For a new stream, the elements are collected in scratch and then stored in bulk.
func (s *stream) restore(src *rdb.Stream, scratch *store.StreamElements) {
	if !s.exists {
		s.restored = scratch
	}
	for _, e := range src.Entries {
		s.add(streamID(e.ID), e.Fields)
	}
	s.last = streamID(src.Last)
	s.deleted = streamID(src.MaxDeleted)
	s.added = int64(src.Added)
	s.save()
	for _, group := range src.Groups {
		g := s.create(group.Name, streamID(group.Last), group.Read)
		numbers := make([]uint32, len(group.Consumers))
		for i, consumer := range group.Consumers {
			c := g.addConsumer(consumer.Name)
			c.seen = consumer.Seen
			c.active = consumer.Active
			c.save()
			numbers[i] = c.number
		}
		for _, p := range group.Pending {
			owner := uint32(noConsumer)
			if p.Consumer != rdb.NoConsumer {
				owner = numbers[p.Consumer]
			}
			g.assign(pending{
				id: streamID(p.ID), consumer: owner, deliveredAt: p.Delivered, deliveries: int64(p.Count),
			}, 0)
		}
	}
	if s.restored != nil {
		s.FillStream(scratch)
	}
	s.restored = nil
	scratch.Reset()
}

// restoreRecent restores the state that only Redis 8.6 and later serialize, namely released entries
// and idempotent requests. It is called after restore. now is in Unix milliseconds.
func (s *stream) restoreRecent(src *rdb.Stream, now int64) {
	for i := range src.Groups {
		if group := &src.Groups[i]; group.UsesRelease() {
			s.group(group.Name).restoreReleased(group.Released)
		}
	}
	if src.Producers.Unused() {
		return
	}
	p := s.producers(now)
	p.Seconds = min(max(src.Producers.Seconds, 1), rdb.MaxSeconds)
	p.MaxRequests = min(max(src.Producers.MaxRequests, 1), rdb.MaxRequests)
	p.Added = src.Producers.Added
	p.Duplicates = src.Producers.Duplicates
	p.save()
	p = s.producers(now) // reload, because the settings determine which requests have expired
	for _, producer := range src.Producers.List {
		for _, r := range producer.Requests {
			if id := streamID(r.Entry); !id.less(p.oldest) {
				p.insert(request{producer.Name, r.Key}, id)
			}
		}
	}
}

// restoreReleased marks the given pending entries as released, preserving their order.
func (g *group) restoreReleased(released []rdb.StreamID) {
	g.index()
	for _, id := range released {
		if p, ok := g.pending(streamID(id)); ok { // missing only if a corrupt payload lists the group twice
			g.release(p)
		}
	}
	g.save()
}

// bytesOfRequests estimates the memory that the producers' requests will use once restored. This
// can be much more than their size in the payload, which contains each producer's name only once,
// whereas a stream stores the name three times per request.
func bytesOfRequests(p *rdb.Producers) (size int) {
	if p == nil {
		return 0
	}
	for _, producer := range p.List {
		for _, r := range producer.Requests {
			size += 3 * (len(producer.Name) + len(r.Key) + command.ElementOverhead)
		}
	}
	return size
}

// bytesOfEntries estimates the memory that the entries will use once restored. A payload shares
// field names among many entries, but a stream stores them in every entry that does not have a
// shape; see entryFormat.
func bytesOfEntries(entries []rdb.StreamEntry) (size int) {
	format := entryFormat{hasBase: true}
	scratch := make([]byte, 0, 2*maxShapeBytes)
	for _, e := range entries {
		_, shaped := format.shapeOf(scratch, e.Fields)
		size += command.ElementOverhead
		for i, field := range e.Fields {
			// Values, which are at the odd positions, are always stored in the entry.
			if !shaped || i%2 == 1 {
				size += len(field)
			}
		}
	}
	return size
}
