package loader

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// stream reads a stream in pieces, or returns nil if the key does not exist. The counters and the
// positions of the groups are those of the first request. So a group never skips an entry: after a
// load, it gets the entries again that it has read during the dump.
func (k *remoteKey) stream() *rdb.Stream {
	info := k.do(true, resp.Args("XINFO", "STREAM", string(k.key), "FULL", "COUNT", "1"))
	if k.ignore("ERR no such key") {
		return nil
	}
	s := &rdb.Stream{
		Last:       k.streamID(info.Field("last-generated-id")),
		MaxDeleted: k.streamID(info.Field("max-deleted-entry-id")),
		Added:      uint64(info.Field("entries-added").N),
	}
	for _, about := range info.Field("groups").Elements {
		g := k.group(about)
		if pending := about.Field("pending").Elements; len(pending) > 0 {
			k.readPending(&g, pending[0], s.Last)
		}
		s.Groups = append(s.Groups, g)
	}
	s.Producers = k.producers(info, s.Last)
	s.Entries = k.entries(s.Last)
	if len(s.Entries) > 0 {
		s.First = s.Entries[0].ID
	}
	return s
}

// producers reads the idempotent requests of the entries up to an ID. info is the reply of XINFO STREAM.
func (k *remoteKey) producers(info resp.Value, last rdb.StreamID) *rdb.Producers {
	number := func(name string) uint64 { return uint64(info.Field(name).N) }
	p := &rdb.Producers{
		Seconds: number("idmp-duration"), MaxRequests: number("idmp-maxsize"),
		Added: number("iids-added"), Duplicates: number("iids-duplicates"),
	}
	if p.Seconds == 0 { // the node has an older version
		return nil
	}
	if number("iids-tracked") == 0 {
		return p
	}
	places := map[string]int{}
	for _, r := range k.do(true, resp.Args("XINFO", "STREAM", string(k.key), "REQUESTS")).Elements {
		name := nth(r, 0).Bulk
		id := k.streamID(nth(r, 2))
		if cmp.Or(cmp.Compare(id.Ms, last.Ms), cmp.Compare(id.Seq, last.Seq)) > 0 {
			break // the dump lacks this entry, so a retry must add it
		}
		at, known := places[string(name)]
		if !known {
			at = len(p.List)
			places[string(name)] = at
			p.List = append(p.List, rdb.Producer{Name: name})
		}
		p.List[at].Requests = append(p.List[at].Requests, rdb.Request{Key: nth(r, 1).Bulk, Entry: id})
	}
	k.ignore("ERR no such key") // deleted meanwhile
	return p
}

// group converts a group of XINFO STREAM FULL, without its pending entries.
func (k *remoteKey) group(about resp.Value) rdb.Group {
	g := rdb.Group{Name: about.Field("name").Bulk, Last: k.streamID(about.Field("last-delivered-id")), Read: -1}
	if read := about.Field("entries-read"); read.Kind == ':' {
		g.Read = read.N
	}
	for _, c := range about.Field("consumers").Elements {
		g.Consumers = append(g.Consumers, rdb.Consumer{
			Name:   c.Field("name").Bulk,
			Seen:   c.Field("seen-time").N,
			Active: c.Field("active-time").N,
		})
	}
	return g
}

// entries reads the entries up to an ID.
func (k *remoteKey) entries(last rdb.StreamID) (all []rdb.StreamEntry) {
	for from, count := []byte("-"), 1; ; {
		page := k.read("XRANGE", from, appendStreamID(nil, last), []byte("COUNT"), decimal(count)).Elements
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
		from = appendStreamID([]byte("("), all[len(all)-1].ID)
		count = nextCount(count, page)
	}
}

// readPending adds the pending entries up to an ID to a group. first is the first one, from XINFO STREAM FULL.
//
// XPENDING returns idle times, but a dump needs the times of delivery. So each page begins with an
// entry whose time of delivery is known: the sum of both times is the server's time. If that entry
// is acknowledged or released, the latest known time of the server is used. Released entries get the
// order of their IDs.
func (k *remoteKey) readPending(g *rdb.Group, first resp.Value, last rdb.StreamID) {
	const released = -1 // the idle time of an entry after XNACK
	known := rdb.Pending{ID: k.streamID(nth(first, 0)), Delivered: nth(first, 2).N}
	now := int64(0)
	for _, c := range g.Consumers {
		now = max(now, c.Seen)
	}
	for {
		page := k.read("XPENDING", g.Name, appendStreamID(nil, known.ID),
			appendStreamID(nil, last), decimal(pieceElements)).Elements
		k.ignore("NOGROUP") // deleted meanwhile
		for _, p := range page {
			id := k.streamID(nth(p, 0))
			idle := nth(p, 2).N
			if id == known.ID && known.Delivered != 0 && idle != released {
				now = max(now, known.Delivered+idle)
			}
			switch {
			case id == known.ID && len(g.Pending) > 0:
			case idle == released:
				g.Pending = append(g.Pending, rdb.Pending{ID: id, Consumer: rdb.NoConsumer, Count: uint64(nth(p, 3).N)})
				g.Released = append(g.Released, id)
			default:
				g.Pending = append(g.Pending, rdb.Pending{
					ID:        id,
					Consumer:  consumerOf(g, nth(p, 1).Bulk, now),
					Delivered: now - idle,
					Count:     uint64(nth(p, 3).N),
				})
			}
		}
		if len(page) < pieceElements {
			return
		}
		known = g.Pending[len(g.Pending)-1]
	}
}

// consumerOf returns the index of a consumer. It adds a consumer that has joined during the dump.
func consumerOf(g *rdb.Group, name []byte, seen int64) int {
	if i := slices.IndexFunc(g.Consumers, func(c rdb.Consumer) bool { return bytes.Equal(c.Name, name) }); i >= 0 {
		return i
	}
	g.Consumers = append(g.Consumers, rdb.Consumer{Name: name, Seen: seen, Active: seen})
	return len(g.Consumers) - 1
}

// streamID parses an ID such as 1700000000000-0.
func (k *remoteKey) streamID(v resp.Value) (id rdb.StreamID) {
	ms, seq, _ := bytes.Cut(v.Bulk, []byte("-"))
	if k.err == nil {
		id.Ms, k.err = strconv.ParseUint(string(ms), 10, 64)
	}
	if k.err == nil {
		id.Seq, k.err = strconv.ParseUint(string(seq), 10, 64)
	}
	return id
}

func appendStreamID(dst []byte, id rdb.StreamID) []byte {
	return fmt.Appendf(dst, "%d-%d", id.Ms, id.Seq)
}

// nth returns an element of an array, or an empty value if the array is shorter.
func nth(array resp.Value, i int) resp.Value {
	if i >= len(array.Elements) {
		return resp.Value{}
	}
	return array.Elements[i]
}
