package store

import (
	"encoding/binary"
	"testing"
)

// New stream entries are inserted in the middle of the tree, between the older entries and the
// Side. They must still produce full leaves, as appends at the end of a tree do.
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
		c.Set(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, 1_800_000_000_000+i/3), i%3), make([]byte, valueLen))
		c.Side().Set([]byte{0}, binary.BigEndian.AppendUint64(nil, i))
		c.Close(Meta{Version: i + 1})
		s.Unlock()
	}
	each := float64(table.Stats().Bytes) / entries
	if most := 1.1 * (valueLen + 1 + 17 + 2); each > most { // value, key length, key and start offset
		t.Errorf("stream uses %.1f bytes per entry, want at most %.1f", each, most)
	}
}
