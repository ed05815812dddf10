package loader

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file reads a Redis stream that is too large for a single DUMP. It reconstructs the stream
// from the replies to XINFO, XRANGE and XPENDING, while other clients may still be modifying it.
//
// A remoteKey runs commands against one key: k.read(command, args...) inserts the key after the
// command name, and k.do(true, args) sends a complete read-only command. Both record the first
// error in k.err instead of returning it, and k.ignore clears an expected error.

// stream reads a stream in pieces. It returns nil if the key does not exist.
//
// The stream's counters and the consumer groups' positions all come from the first request. This
// ensures that a group never skips an entry. Instead, entries that it read while the dump was
// running are delivered again after the dump is loaded.
func (k *remoteKey) stream() *rdb.Stream {
	info := k.do(true, resp.Args("XINFO", "STREAM", string(k.key), "FULL", "COUNT", "1"))
	if k.ignore("ERR no such key") {
		return nil
	}
	added := info.Field("entries-added")
	s := &rdb.Stream{
		Last:      k.streamID(info.Field("last-generated-id")),
		Added:     uint64(added.N),
		Uncounted: added.Kind == 0,
	}
	if !s.Uncounted {
		s.MaxDeleted = k.streamID(info.Field("max-deleted-entry-id"))
	}
	for _, groupInfo := range info.Field("groups").Elements {
		g := k.group(groupInfo)
		if pending := groupInfo.Field("pending").Elements; len(pending) > 0 {
			k.readPending(&g, pending[0], s.Last)
		}
		s.Groups = append(s.Groups, g)
	}
	if k.call == nil { // only VegaDB can list the requests
		s.Producers = k.producers(info, s.Last)
	}
	s.Entries = k.entries(s.Last)
	if len(s.Entries) > 0 {
		s.First = s.Entries[0].ID
	}
	return s
}

// producers reads the requests that the stream retains to deduplicate idempotent writes (XADD
// IDMP), for entries up to the ID last. info is the reply to XINFO STREAM.
func (k *remoteKey) producers(info resp.Value, last rdb.StreamID) *rdb.Producers {
	number := func(name string) uint64 { return uint64(info.Field(name).N) }
	p := &rdb.Producers{
		Seconds: number("idmp-duration"), MaxRequests: number("idmp-maxsize"),
		Added: number("iids-added"), Duplicates: number("iids-duplicates"),
	}
	if p.Seconds == 0 { // the node runs an older version
		return nil
	}
	if number("iids-tracked") == 0 {
		return p
	}
	indexByName := map[string]int{}
	for _, r := range k.do(true, resp.Args("XINFO", "STREAM", string(k.key), "REQUESTS")).Elements {
		// Each request is the array [producer, idempotency key, entry ID].
		name := nth(r, 0).Bulk
		id := k.streamID(nth(r, 2))
		if cmp.Or(cmp.Compare(id.Ms, last.Ms), cmp.Compare(id.Seq, last.Seq)) > 0 {
			break // not in the dump, so a retry must add the entry again
		}
		idx, known := indexByName[string(name)]
		if !known {
			idx = len(p.List)
			indexByName[string(name)] = idx
			p.List = append(p.List, rdb.Producer{Name: name})
		}
		p.List[idx].Requests = append(p.List[idx].Requests, rdb.Request{Key: nth(r, 1).Bulk, Entry: id})
	}
	k.ignore("ERR no such key") // the key was deleted concurrently
	return p
}

// group converts one consumer group from an XINFO STREAM FULL reply, excluding its pending entries.
func (k *remoteKey) group(info resp.Value) rdb.Group {
	// Read stays -1, meaning unknown, unless the server reports a count.
	g := rdb.Group{Name: info.Field("name").Bulk, Last: k.streamID(info.Field("last-delivered-id")), Read: -1}
	if read := info.Field("entries-read"); read.Kind == ':' {
		g.Read = read.N
	}
	for _, c := range info.Field("consumers").Elements {
		g.Consumers = append(g.Consumers, rdb.Consumer{
			Name:   c.Field("name").Bulk,
			Seen:   c.Field("seen-time").N,
			Active: c.Field("active-time").N,
		})
	}
	return g
}

// entries reads the stream's entries up to and including the ID last.
func (k *remoteKey) entries(last rdb.StreamID) (all []rdb.StreamEntry) {
	for from, count := []byte("-"), 1; ; {
		page := k.read("XRANGE", from, []byte(last.String()), []byte("COUNT"), decimal(count)).Elements
		for _, e := range page {
			entry := rdb.StreamEntry{ID: k.streamID(nth(e, 0))}
			for _, part := range nth(e, 1).Elements {
				entry.Fields = append(entry.Fields, part.Bulk)
			}
			all = append(all, entry)
		}
		if len(page) < count || all[len(all)-1].ID == last {
			return all
		}
		// A leading "(" makes the start of the range exclusive.
		from = []byte("(" + all[len(all)-1].ID.String())
		count = nextCount(count, page)
	}
}

// readPending adds the group's pending entries, up to the ID last, to g. first is the group's first
// pending entry as reported by XINFO STREAM FULL.
//
// A dump needs each entry's delivery time, but XPENDING returns only idle times. To convert them,
// each page starts at an anchor, an entry whose delivery time is already known. For example, if the
// anchor was delivered at time 1000 and has been idle for 500 ms, the server's time is 1500, and an
// entry on the same page that has been idle for 200 ms was delivered at 1300.
//
// If the anchor has since been acknowledged or released (returned to the group with XNACK), the
// most recent known server time is used instead. Released entries are listed in ID order.
func (k *remoteKey) readPending(g *rdb.Group, first resp.Value, last rdb.StreamID) {
	const released = -1 // idle time reported for an entry after XNACK
	// first is the array [ID, consumer, delivery time, delivery count].
	anchor := rdb.Pending{ID: k.streamID(nth(first, 0)), Delivered: nth(first, 2).N}
	now := int64(0)
	for _, c := range g.Consumers {
		now = max(now, c.Seen)
	}
	for {
		page := k.read("XPENDING", g.Name, []byte(anchor.ID.String()),
			[]byte(last.String()), decimal(pieceElements)).Elements
		k.ignore("NOGROUP") // the group was deleted concurrently
		for _, p := range page {
			// Each entry is the array [ID, consumer, idle time, delivery count].
			id := k.streamID(nth(p, 0))
			idle := nth(p, 2).N
			if id == anchor.ID && anchor.Delivered != 0 && idle != released {
				now = max(now, anchor.Delivered+idle)
			}
			switch {
			// Consecutive pages overlap by one entry, which has already been added.
			case id == anchor.ID && len(g.Pending) > 0:
			case idle == released:
				g.Pending = append(g.Pending, rdb.Pending{ID: id, Consumer: rdb.NoConsumer, Count: uint64(nth(p, 3).N)})
				g.Released = append(g.Released, id)
			default:
				g.Pending = append(g.Pending, rdb.Pending{
					ID:        id,
					Consumer:  consumerIndex(g, nth(p, 1).Bulk, now),
					Delivered: now - idle,
					Count:     uint64(nth(p, 3).N),
				})
			}
		}
		if len(page) < pieceElements {
			return
		}
		anchor = g.Pending[len(g.Pending)-1]
	}
}

// consumerIndex returns the index of the named consumer in g, adding the consumer if it joined
// during the dump.
func consumerIndex(g *rdb.Group, name []byte, seen int64) int {
	if i := slices.IndexFunc(g.Consumers, func(c rdb.Consumer) bool { return bytes.Equal(c.Name, name) }); i >= 0 {
		return i
	}
	g.Consumers = append(g.Consumers, rdb.Consumer{Name: name, Seen: seen, Active: seen})
	return len(g.Consumers) - 1
}

// streamID parses the ID in a reply.
func (k *remoteKey) streamID(v resp.Value) rdb.StreamID {
	id, err := parseStreamID(v.Bulk)
	k.err = cmp.Or(k.err, err)
	return id
}

// parseStreamID parses an ID such as 1700000000000-0.
func parseStreamID(text []byte) (id rdb.StreamID, err error) {
	ms, seq, _ := bytes.Cut(text, []byte("-"))
	id.Ms, err = strconv.ParseUint(string(ms), 10, 64)
	if err == nil {
		id.Seq, err = strconv.ParseUint(string(seq), 10, 64)
	}
	return id, err
}

// nth returns element i of array, or the zero Value if the array is too short.
func nth(array resp.Value, i int) resp.Value {
	if i >= len(array.Elements) {
		return resp.Value{}
	}
	return array.Elements[i]
}
