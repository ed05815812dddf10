package stream

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

func rdbID(id streamID) rdb.StreamID { return rdb.StreamID{Ms: id.ms, Seq: id.seq} }

func idOfDump(id rdb.StreamID) streamID { return streamID{id.Ms, id.Seq} }

// dump returns the stream with its groups.
func (s *stream) dump() *rdb.Stream {
	out := &rdb.Stream{
		First:      rdbID(s.first()),
		Last:       rdbID(s.last),
		MaxDeleted: rdbID(s.deleted),
		Added:      uint64(s.added),
	}
	for _, e := range s.From(0) {
		entry := rdb.StreamEntry{ID: rdbID(s.idOf(e.Key))}
		for r := s.readEntry(e.Value); r.left > 0; {
			entry.Fields = append(entry.Fields, r.next(nil))
		}
		out.Entries = append(out.Entries, entry)
	}
	for _, g := range s.groups() {
		group := rdb.Group{Name: g.name, Last: rdbID(g.last), Read: g.read}
		places := map[uint32]int{}
		for i, c := range g.consumers() {
			places[c.number] = i
			group.Consumers = append(group.Consumers, rdb.Consumer{Name: c.name, Seen: c.seen, Active: c.active})
		}
		from, to := g.places(nil, streamID{}, maxStreamID)
		for i := from; i < to; i++ {
			p := g.pendingAt(i)
			group.Pending = append(group.Pending, rdb.Pending{
				ID:        rdbID(p.id),
				Consumer:  places[p.consumer],
				Delivered: p.at,
				Count:     uint64(p.times),
			})
		}
		out.Groups = append(out.Groups, group)
	}
	return out
}

// restore fills an empty stream. room is for its elements.
func (s *stream) restore(from *rdb.Stream, room *store.StreamElements) {
	s.restored = room
	for _, e := range from.Entries {
		s.add(idOfDump(e.ID), e.Fields)
	}
	s.last = idOfDump(from.Last)
	s.deleted = idOfDump(from.MaxDeleted)
	s.added = int64(from.Added)
	s.save()
	for _, group := range from.Groups {
		g := s.create(group.Name, idOfDump(group.Last), group.Read)
		numbers := make([]uint32, len(group.Consumers))
		for i, consumer := range group.Consumers {
			c := g.addConsumer(consumer.Name)
			c.seen, c.active = consumer.Seen, consumer.Active
			c.save()
			numbers[i] = c.number
		}
		for _, p := range group.Pending {
			g.assign(pending{
				id:       idOfDump(p.ID),
				consumer: numbers[p.Consumer],
				at:       p.Delivered,
				times:    int64(p.Count),
			}, 0)
		}
	}
	s.FillStream(room)
	s.restored = nil
	room.Reset()
}

// bytesOfEntries returns the size of a stream's entries. A payload has the names of fields once for
// many entries. A stream stores them with each entry, unless they have a shape: see entryFormat.
func bytesOfEntries(entries []rdb.StreamEntry) (size int) {
	format := entryFormat{compact: true}
	scratch := make([]byte, 0, 2*maxShapeBytes)
	for _, e := range entries {
		_, shaped := format.shapeOf(scratch, e.Fields)
		size += command.ElementOverhead
		for i, field := range e.Fields {
			if !shaped || i%2 == 1 {
				size += len(field)
			}
		}
	}
	return size
}
