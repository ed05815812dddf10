package command

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// BenchmarkPrefetch measures the effect of Applier.Prefetches, which loads an entry's keys into the
// CPU cache before its ops are executed. It spreads a small and then a large number of keys over 64
// tables. It then cycles through the tables, and overwrites eight keys of one table with each
// entry.
func BenchmarkPrefetch(b *testing.B) {
	const tables, batch, value = 64, 8, 100
	for _, keys := range []int{100_000, 2_000_000} {
		all := make([]*store.Table, tables)
		for i := range all {
			all[i] = store.New(store.Options{})
			defer all[i].Close()
		}
		a := NewApplier(theTable)
		var entry []byte
		key := make([]byte, 16)
		fill := func(i int, dst []byte) []byte {
			binary.BigEndian.PutUint64(key[8:], uint64(i))
			return AppendPut(dst, key, make([]byte, value), PutOp{})
		}
		index := make([]uint64, tables)
		for i := range keys {
			entry = fill(i, Begin(entry[:0]))
			index[i%tables]++
			if err := a.Apply(all[i%tables], index[i%tables], entry, nil); err != nil {
				b.Fatal(err)
			}
		}
		for _, fetch := range []bool{false, true} {
			b.Run(fmt.Sprintf("keys=%d/fetch=%v", keys, fetch), func(b *testing.B) {
				for i := 0; i < b.N; i += batch {
					t := (i / batch) % tables
					entry = Begin(entry[:0])
					SetCount(entry, batch)
					for j := range batch {
						// Multiplicative hashing scatters the accesses over the table's keys.
						k := int(uint32(i+j)*2654435761) % (keys / tables)
						entry = fill(k*tables+t, entry)
					}
					index[t]++
					a.Prefetches = fetch
					if err := a.Apply(all[t], index[t], entry, nil); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// EachKey must skip the session in the header and ops without a key, such as the clock op.
func TestEachKey_VisitsKeysInOrder(t *testing.T) {
	e := AppendPut(BeginSession(nil, Session{Seq: 1}), []byte("a"), []byte("1"), PutOp{ExpireAt: 5})
	e = AppendDelete(e, []byte("b"), DeleteOp{})
	e = AppendClock(e)
	SetCount(e, 3)
	var keys []string
	if err := theTable.EachKey(e, func(key []byte) { keys = append(keys, string(key)) }); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(keys); got != "[a b]" {
		t.Errorf("EachKey visited %s, want [a b]", got)
	}
	if err := theTable.EachKey(e[:len(e)-5], func([]byte) {}); err == nil {
		t.Error("EachKey accepted a truncated entry, want an error")
	}
}
