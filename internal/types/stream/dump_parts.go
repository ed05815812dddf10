package stream

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// dumpParts implements Type.DumpParts, which serializes a stream without loading all of it into
// memory. The iterator elements yields the stream's entries and then its side records, which hold
// all other state (see stream.go). It can be run more than once.
//
// dumpParts builds only an outline of the stream in a temporary store, consisting of its groups,
// consumers, producers and released entries. The entries and pending entries are read from elements
// on demand while the value is being encoded. The caller must call release when it has finished.
func dumpParts(elements store.Elements) (v rdb.Value, release func()) {
	table := store.New(store.Options{Stripes: 1})
	stripe, hash := table.LockKey(nil)
	outline := new(store.Collection)
	outline.Open(stripe, hash, nil, store.KindStream, false)
	counts := readOutline(outline, elements)
	s := streamOf(outline)
	out := s.dump()
	out.EntrySource = func(yield func(rdb.StreamEntry) bool) {
		for e, side := range elements {
			// The encoder buffers several entries, so each value must be copied.
			if side || !yield(s.dumpEntry(e.Key, bytes.Clone(e.Value))) {
				return
			}
		}
	}

	// Each pending (delivered but unacknowledged) entry has two records. A sidePending record,
	// keyed by group and ID, holds its delivery state, and a sideOwned record, keyed by group,
	// consumer and ID, assigns it to its consumer. The RDB format lists a group's pending entries
	// and then those of each of its consumers, so the encoder alternates between the two kinds, and
	// each needs its own cursor.
	//
	// A cursor can only move forward, so groups and consumers must be encoded in the order in which
	// their records are stored, which is by the number that identifies them in keys.
	nextPending, stopPending := iter.Pull2(elements)
	nextOwned, stopOwned := iter.Pull2(elements)
	slices.SortFunc(out.Groups, func(a, b rdb.Group) int {
		return cmp.Compare(s.group(a.Name).number, s.group(b.Name).number)
	})
	for i := range out.Groups {
		group := &out.Groups[i]
		g := s.group(group.Name)
		group.PendingSource = records(nextPending, g.groupKey(sidePending), counts, dumpPendingRecord)
		slices.SortFunc(group.Consumers, func(a, b rdb.Consumer) int {
			return cmp.Compare(g.consumer(a.Name).number, g.consumer(b.Name).number)
		})
		for j := range group.Consumers {
			c := &group.Consumers[j]
			number := g.consumer(c.Name).number
			c.PendingSource = records(nextOwned, g.groupKey(sideOwned, number), counts, dumpOwnedRecord)
		}
	}
	return rdb.Value{Type: rdb.StreamType, Stream: out}, func() {
		stopPending()
		stopOwned()
		outline.Discard()
		stripe.Unlock()
		table.Close()
	}
}

// idBytes is the size of the entry ID at the end of a sidePending or sideOwned key.
const idBytes = 16

// readOutline copies the elements that dumpParts needs in memory into outline. It also counts the
// sidePending and sideOwned records, and returns the counts indexed by key prefix (the key without
// its ID).
func readOutline(outline *store.Collection, elements store.Elements) (counts map[string]int) {
	counts = map[string]int{}
	for e, side := range elements {
		if !side {
			if outline.Len() == 0 { // the RDB format includes the first entry's ID
				outline.Set(e.Key, e.Value)
			}
			continue
		}
		keep := true
		switch e.Key[0] {
		case sidePending:
			counts[string(e.Key[:len(e.Key)-idBytes])]++
			p := decodePending(streamID{}, e.Value)
			// Keep the entries that show signs of XNACK, which releases an entry from its consumer
			// and, with FATAL, sets the maximum delivery count. rdb.Group.UsesRelease needs to see
			// them.
			keep = p.consumer == noConsumer || p.deliveries == math.MaxInt64
		case sideOwned:
			counts[string(e.Key[:len(e.Key)-idBytes])]++
			keep = false
		// These records are only indexes over other records, and are not serialized.
		case sideDelivered, sideRequest, sideExpiring:
			keep = false
		}
		if keep {
			outline.Side().Set(e.Key, e.Value)
		}
	}
	return counts
}

// records returns the series of records whose keys consist of prefix followed by an ID. The records
// are read lazily from the cursor next and passed through convert.
func records[T any](
	next func() (e store.Element, side, ok bool), prefix []byte, counts map[string]int,
	convert func(id streamID, value []byte) T,
) rdb.Series[T] {
	prefix = bytes.Clone(prefix)
	count := counts[string(prefix)]
	return rdb.Series[T]{Len: count, All: func(yield func(T) bool) {
		for remaining := count; remaining > 0; {
			e, side, ok := next()
			if !ok {
				return
			}
			if !side || !bytes.HasPrefix(e.Key, prefix) {
				continue
			}
			if !yield(convert(streamIDOf(e.Key[len(prefix):]), e.Value)) {
				return
			}
			remaining--
		}
	}}
}

func dumpPendingRecord(id streamID, value []byte) rdb.Pending { return decodePending(id, value).dump() }

func dumpOwnedRecord(id streamID, _ []byte) rdb.StreamID { return rdb.StreamID(id) }
