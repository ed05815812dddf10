//go:build integration || long

package importer

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// TestRun_ReadsLargeCollectionsInPartsWithTheSameResult imports each collection type twice: without
// a memory limit, which reads each value whole, and with one, which reads it in parts. The tables
// must end up with the same checksum. The number of progress calls shows that the second import
// really used parts.
func TestRun_ReadsLargeCollectionsInPartsWithTheSameResult(t *testing.T) {
	for _, typ := range []rdb.Type{rdb.List, rdb.Set, rdb.Sorted, rdb.Hash, rdb.StreamType} {
		value := &rdb.Value{Type: typ}
		stream := &rdb.Stream{Last: rdb.StreamID{Ms: 5000}, Added: 4000, Groups: []rdb.Group{{
			Name: []byte("group"), Last: rdb.StreamID{Ms: 7}, Consumers: []rdb.Consumer{{Name: []byte("consumer")}},
			Pending: []rdb.Pending{{ID: rdb.StreamID{Ms: 7}, Count: 2}},
		}}}
		for i := range 3000 {
			text := fmt.Appendf(nil, "%0200d", i)
			// The first third of the hash's fields have expired by the time of the import.
			element := rdb.Element{Key: text, Value: text, Score: float64(i % 7), ExpireAt: int64(1 + i)}
			value.Elements = append(value.Elements, element)
			fields := [][]byte{fmt.Append(nil, "field", i/500), text}
			stream.Entries = append(stream.Entries, rdb.StreamEntry{ID: rdb.StreamID{Ms: uint64(1 + i)}, Fields: fields})
		}
		if typ == rdb.StreamType {
			value = &rdb.Value{Type: typ, Stream: stream}
		}
		run := func(limit int64) (sum uint64, steps int) {
			o, tables := newOptions(t, limit)
			o.Progress = func(int64, int64) { steps++ }
			if _, err := Run(t.Context(), rdbSourceOf(t, 2, value), o); err != nil {
				t.Fatal(err)
			}
			for _, table := range tables {
				view := table.NewView()
				part, _ := store.Checksum(view.Next, 0, func() error { return nil })
				view.Close()
				// The sum of the tables' checksums represents the whole data set.
				sum += part
			}
			return sum, steps
		}
		want, _ := run(0)
		// A 16 MiB limit results in parts of about 20 KB, so each value of at least 600 KB takes
		// dozens of progress calls.
		if got, steps := run(16 << 20); got != want || steps < 20 {
			t.Errorf("%s: checksum = %x after %d progress calls, want %x after at least 20",
				value.TypeName(), got, steps, want)
		}
	}
}
