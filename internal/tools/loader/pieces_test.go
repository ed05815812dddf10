//go:build integration || long

package loader

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests, against a real node, that values written in chunks (storeStaged) and read back
// with several commands (readInPieces) arrive unchanged.

// openNode starts a node and returns a client that is connected to it.
func openNode(t *testing.T) *client.Client {
	node := vegadbtest.Start(t)
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// largeValue returns a value of the given type with more than twice as many elements as are read in
// one piece. A hash has an expiration time on every other field. A stream has one consumer group
// with one pending entry.
func largeValue(t rdb.Type) *rdb.Value {
	const n = 2*pieceElements + 10
	v := &rdb.Value{Type: t}
	// The stream has the entries 1-0 to n-0, and its counters describe five later entries that were
	// deleted. Group g has read up to 7000-0, which is still pending.
	s := &rdb.Stream{First: rdb.StreamID{Ms: 1}, Last: rdb.StreamID{Ms: n + 5}, MaxDeleted: rdb.StreamID{Ms: n + 5}, Added: n + 5, Groups: []rdb.Group{{
		Name: []byte("g"), Last: rdb.StreamID{Ms: 7000}, Read: 7000, Consumers: []rdb.Consumer{{Name: []byte("c")}}, Pending: []rdb.Pending{{ID: rdb.StreamID{Ms: 7000}, Delivered: 5, Count: 2}},
	}}}
	for i := range n {
		text := fmt.Append(nil, "element ", i)
		switch t {
		case rdb.List:
			v.Elements = append(v.Elements, rdb.Element{Value: text})
		case rdb.Set:
			v.Elements = append(v.Elements, rdb.Element{Key: text})
		case rdb.Sorted:
			// The scores include negative numbers, fractions and, for i = 3, infinity.
			v.Elements = append(v.Elements, rdb.Element{Key: text, Score: 1 / float64(i-3)})
		case rdb.Hash:
			v.Elements = append(v.Elements, rdb.Element{Key: text, Value: text[3:], ExpireAt: int64(i%2) * (farFuture + int64(i))})
		case rdb.StreamType:
			v.Stream = s
			s.Entries = append(s.Entries,
				rdb.StreamEntry{ID: rdb.StreamID{Ms: uint64(i + 1)}, Fields: [][]byte{text[:1], text}})
		}
	}
	return v
}

func TestPieces_EachTypeRoundTrips(t *testing.T) {
	db := openNode(t)
	for kind := rdb.List; kind <= rdb.StreamType; kind++ {
		want := largeValue(kind)
		// Use database 3 to check that the key's database is preserved. Each type replaces the
		// previous value.
		r := Record{Key: database.AppendKey(nil, 3, []byte("large")), Value: rdb.Dump(want), Typed: true}
		if err := storeStaged(t.Context(), db, &r, false); err != nil {
			t.Fatalf("storeStaged() of a %v = %v, want nil", kind, err)
		}
		payload, err := readInPieces(t.Context(), db, string(r.Key))
		if err != nil {
			t.Fatalf("readInPieces() of a %v returned %v, want its payload", kind, err)
		}
		if got, err := rdb.Restore(payload); err != nil || !got.Equal(want) {
			t.Errorf("value of type %d differs from the original after reading it in pieces (error: %v)", kind, err)
		}
	}
}

// TestPieces_StreamMatchesDump gives a stream every kind of auxiliary state: consumer groups,
// pending, deleted and released entries, and idempotent producers. Reading it in pieces must
// produce exactly the same bytes as DUMP.
func TestPieces_StreamMatchesDump(t *testing.T) {
	k := &remoteKey{ctx: t.Context(), db: openNode(t), key: []byte("large")}
	stream := largeValue(rdb.StreamType)
	stream.Stream.Groups = nil
	k.err = storeStaged(t.Context(), k.db, &Record{Key: k.key, Value: rdb.Dump(stream), Typed: true}, false)
	for _, command := range []string{
		// Create a group that will read, and an idle one with a consumer that never does.
		"XGROUP CREATE large busy 0", "XGROUP CREATE large idle $", "XGROUP CREATECONSUMER large idle nobody",
		// Leave more entries pending than fit in one piece, and delete two of them.
		"XREADGROUP GROUP busy b COUNT 5000 STREAMS large >", "XREADGROUP GROUP busy a COUNT 10 STREAMS large >", "XDEL large 2-0 17-0",
		// Release one pending entry in each of the two pieces.
		"XNACK large busy FATAL IDS 1 9-0", "XNACK large busy FAIL IDS 1 4500-0",
		// Add entries from the idempotent producers p and q.
		"XCFGSET large IDMP-DURATION 5000", "XADD large IDMP p i * f v", "XADD large IDMPAUTO q * f v", "XADD large IDMP p j * f v",
	} {
		k.do(false, bytes.Fields([]byte(command)))
	}
	want := k.read("DUMP").Bulk
	got, err := readInPieces(t.Context(), k.db, "large")
	if k.err != nil || err != nil || !bytes.Equal(got, want) {
		t.Errorf("readInPieces() returned %d bytes, want the same %d bytes as DUMP (errors: %v, %v)",
			len(got), len(want), k.err, err)
	}
}
