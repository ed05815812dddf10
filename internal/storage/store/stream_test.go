package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// A stream's metadata (its Side) is stored in the same B+tree as its entries and sorts after them,
// so new entries are inserted in the middle of the tree. They must still produce full leaves, as
// appends at the end of a tree do. The test checks this by allowing only 10% more memory than the
// encoded entries need.
func TestStream_AppendsProduceFullLeaves(t *testing.T) {
	table := New(Options{Stripes: 1})
	defer table.Close()
	key := []byte("stream")
	h := table.Hash(key)
	s := table.Stripe(h)
	const entries, valueLen = 50_000, 40
	var c Collection
	for i := range uint64(entries) {
		s.Lock()
		c.Open(s, h, key, KindStream, i > 0)
		// Imitate XADD. The ID is a time in milliseconds and a sequence number, with three entries
		// per millisecond, and every append also updates the metadata.
		c.Set(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, 1_800_000_000_000+i/3), i%3), make([]byte, valueLen))
		c.Side().Set([]byte{0}, binary.BigEndian.AppendUint64(nil, i))
		c.Close(Meta{Version: i + 1})
		s.Unlock()
	}
	perEntry := float64(table.Stats().Bytes) / entries
	// An entry needs its value, a 1-byte key length, a 17-byte key and a 2-byte offset.
	if limit := 1.1 * (valueLen + 1 + 17 + 2); perEntry > limit {
		t.Errorf("stream uses %.1f bytes per entry, want at most %.1f", perEntry, limit)
	}
}

// A search for the same record as last time starts from the positions of the previous search (see
// tree.retrace). Those positions go stale when the tree changes, and when the handle is reused for
// another stream, which must never lead to the wrong record.
func TestStream_RepeatedRecordIsFoundWhileTheTreeChanges(t *testing.T) {
	smallNodes(t)
	table := New(Options{Stripes: 1})
	defer table.Close()
	rng := rand.New(rand.NewPCG(1, 2))
	records := map[string]map[string]string{"a": {}, "b": {}}
	var c Collection
	var name string
	for i := range uint64(20_000) {
		key := []byte{byte('a' + i/50%2)}
		want := records[string(key)]
		// The names differ only after their first eight bytes, so all have the same sort number.
		if name == "" || rng.IntN(10) == 0 {
			name = fmt.Sprint("a record ", rng.IntN(30))
		}
		h := table.Hash(key)
		s := table.Stripe(h)
		s.Lock()
		c.Open(s, h, key, KindStream, true)
		got, found := c.Side().Get([]byte(name))
		if value, exists := want[name]; found != exists || string(got.Value) != value {
			t.Fatalf("step %d: Get(%q) = %q, %v, want %q, %v", i, name, got.Value, found, value, exists)
		}
		c.Set(binary.BigEndian.AppendUint64(nil, i), make([]byte, rng.IntN(40)))
		if rng.IntN(300) == 0 {
			c.Cut(0, rng.IntN(c.Len()))
		}
		if rng.IntN(10) == 0 {
			c.Side().Delete([]byte(name))
			delete(want, name)
		} else {
			want[name] = fmt.Sprint(i, strings.Repeat("v", rng.IntN(20)))
			c.Side().Set([]byte(name), []byte(want[name]))
		}
		if n := c.Side().Len(); n != len(want) {
			t.Fatalf("step %d: the Side has %d records, want %d", i, n, len(want))
		}
		c.Close(Meta{Version: i + 1})
		s.Unlock()
	}
}
