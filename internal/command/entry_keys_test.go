package command

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file covers the code that finds the keys in an encoded log entry without executing it. An
// entry is a header followed by ops, which are basic operations such as put or delete. Begin
// encodes the header, each Append function adds one op, and SetCount records how many ops there
// are. theTable holds the definitions of all commands.

// BenchmarkPrefetch measures the effect of Applier.Prefetches, which loads an entry's keys into the
// CPU cache before its ops are executed. It spreads a small and then a large number of keys over 64
// tables. It then cycles through the tables, and overwrites eight keys of one table with each
// entry.
func BenchmarkPrefetch(b *testing.B) {
	const numTables, opsPerEntry, valueBytes = 64, 8, 100
	for _, keys := range []int{100_000, 2_000_000} {
		data := make([]*store.Table, numTables)
		for i := range data {
			data[i] = store.New(store.Options{})
			defer data[i].Close()
		}
		a := NewApplier(theTable)
		var entry []byte
		key := make([]byte, 16)
		appendPut := func(i int, dst []byte) []byte {
			binary.BigEndian.PutUint64(key[8:], uint64(i))
			return AppendPut(dst, key, make([]byte, valueBytes), PutOp{})
		}
		index := make([]uint64, numTables)
		for i := range keys {
			entry = appendPut(i, Begin(entry[:0]))
			index[i%numTables]++
			if err := a.Apply(data[i%numTables], index[i%numTables], entry, nil); err != nil {
				b.Fatal(err)
			}
		}
		for _, prefetch := range []bool{false, true} {
			b.Run(fmt.Sprintf("keys=%d/fetch=%v", keys, prefetch), func(b *testing.B) {
				for i := 0; i < b.N; i += opsPerEntry {
					t := (i / opsPerEntry) % numTables
					entry = Begin(entry[:0])
					SetCount(entry, opsPerEntry)
					for j := range opsPerEntry {
						// Multiplicative hashing scatters the accesses over the table's keys.
						k := int(uint32(i+j)*2654435761) % (keys / numTables)
						// Key i was stored in table i%numTables, so this is key number k of table
						// t.
						entry = appendPut(k*numTables+t, entry)
					}
					index[t]++
					a.Prefetches = prefetch
					if err := a.Apply(data[t], index[t], entry, nil); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// EachKey must skip the parts of an entry that contain no key. Here, these are the client session
// in the header, which identifies the write for retries, and the clock op, which only advances
// time.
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
	// Removing five bytes cuts the entry in the middle of the delete op.
	if err := theTable.EachKey(e[:len(e)-5], func([]byte) {}); err == nil {
		t.Error("EachKey accepted a truncated entry, want an error")
	}
}

func TestSummarize_ListsEveryMemberOfASharedEntry(t *testing.T) {
	put := AppendPut(Begin(nil), []byte("a"), []byte("value"), PutOp{})
	del := AppendDelete(Begin(nil), []byte("b"), DeleteOp{})
	shared := AppendBytes(AppendBytes(BeginShared(nil, put), put), del)
	if got, want := fmt.Sprint(theTable.Summarize(shared)), "[{SET [a]} {DEL [b]}]"; got != want {
		t.Errorf("Summarize() = %s, want %s", got, want)
	}
}
