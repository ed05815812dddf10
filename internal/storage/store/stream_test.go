package store

import (
	"encoding/binary"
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
