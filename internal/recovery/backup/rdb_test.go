//go:build integration || long

package backup

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/metadata"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// sampleValue returns a collection with n elements of about 200 bytes each.
func sampleValue(kind uint8, n int) *rdb.Value {
	v := &rdb.Value{Type: types.Table().TypeOf(kind).Format}
	if kind == store.KindStream {
		v.Stream = sampleStream(n)
		return v
	}
	for i := range n {
		e := rdb.Element{Key: fmt.Appendf(nil, "%0200d", i), Value: fmt.Appendf(nil, "%0200d", i), Score: float64(i)}
		// Give the second half of a hash's fields expiry times, in descending order so that they
		// differ from the order of the fields.
		if kind == store.KindHash && i > n/2 {
			e.ExpireAt = int64(2*n - i)
		}
		v.Elements = append(v.Elements, e)
	}
	return v
}

// sampleStream returns a stream whose groups and consumers are deliberately not in name order.
func sampleStream(n int) *rdb.Stream {
	s := &rdb.Stream{Last: rdb.StreamID{Ms: uint64(n)}, Added: uint64(n)}
	consumers := []rdb.Consumer{{Name: []byte("z")}, {Name: []byte("idle")}, {Name: []byte("a")}}
	var pending []rdb.Pending
	for i := range n {
		id := rdb.StreamID{Ms: uint64(i + 1)}
		fields := [][]byte{[]byte("job"), fmt.Appendf(nil, "%0200d", i)}
		s.Entries = append(s.Entries, rdb.StreamEntry{ID: id, Fields: fields})
		// Alternate between consumers 0 ("z") and 2 ("a"), so that "idle" has no pending entries.
		pending = append(pending, rdb.Pending{ID: id, Consumer: i % 2 * 2, Delivered: int64(i), Count: 1})
	}
	released := []rdb.Pending{{ID: s.Last, Consumer: rdb.NoConsumer}}
	s.Groups = []rdb.Group{
		{Name: []byte("workers"), Last: s.Last, Consumers: consumers, Pending: pending},
		{Name: []byte("released"), Last: s.Last, Pending: released, Released: []rdb.StreamID{s.Last}},
		{Name: []byte("audit"), Last: s.Last, Consumers: consumers, Pending: pending[:n/2]},
	}
	s.Producers = rdb.NewProducers()
	s.Producers.List = []rdb.Producer{{Name: []byte("p"), Requests: []rdb.Request{{Key: []byte("r"), Entry: s.Last}}}}
	return s
}

// restore stores v in table and returns its DUMP payload, which does not depend on the order of the
// elements in v.
func restore(table *store.Table, key string, kind uint8, v *rdb.Value) []byte {
	stripe, hash := table.LockKey([]byte(key))
	defer stripe.Unlock()
	var c store.Collection
	c.Open(stripe, hash, []byte(key), kind, false)
	types.Table().TypeOf(kind).RestoreCollection(&c, v, 0, new(store.StreamElements))
	c.Close(store.Meta{Version: 1})
	var e store.Entry
	stripe.Find(hash, []byte(key), &e)
	return types.Table().Dump(&e)
}

// heapMeter is a writer that discards its input and records the peak size of the live heap across
// writes.
type heapMeter struct {
	writes int
	peak   uint64
}

func (m *heapMeter) Write(p []byte) (int, error) {
	// Sample only every 16th write, because each sample forces a garbage collection.
	if m.writes%16 == 0 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		m.peak = max(m.peak, stats.HeapAlloc)
	}
	m.writes++
	return len(p), nil
}

// The test converts a snapshot with collections of several sizes to RDB. Every value must survive
// the round trip, and the heap must stay bounded even for the largest collection.
func TestConvert_StreamsCollectionsOfAnySize(t *testing.T) {
	const maxHeapGrowth = 3 * maxBufferedBytes
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []uint8{store.KindList, store.KindSet, store.KindSorted, store.KindHash, store.KindStream} {
		table := store.New(store.Options{})
		defer table.Close()
		want := map[string][]byte{}
		// The sizes yield a collection that is packed into one entry, one with a single part, one
		// that the converter buffers, and one that it must reread from the snapshot.
		for _, n := range []int{2, 50, 2000, 30_000} {
			want[fmt.Sprint(n)] = restore(table, fmt.Sprint(n), kind, sampleValue(kind, n))
		}
		fs := vfs.NewMem()
		view := table.NewView()
		meta := snapshot.Meta{Group: 1, Index: 1}
		info, err := snapshot.Write(t.Context(), fs, "/", meta, view, snapshot.WriteOptions{})
		view.Close()
		check(err)
		convertTo := func(out io.Writer) {
			in, err := fs.Open(info.Path)
			check(err)
			w := rdb.NewWriter(out)
			check(convert(t.Context(), in, w, new(metadata.Set), func(*snapshot.Meta) error { return nil }))
			check(w.Close())
		}

		// First pass: measure a baseline, and then the peak heap size during a conversion.
		var before, during heapMeter
		before.Write(nil)
		convertTo(&during)
		if during.peak > before.peak+maxHeapGrowth {
			t.Errorf("kind %d: the heap grew by %d bytes, want at most %d", kind, during.peak-before.peak, maxHeapGrowth)
		}

		// Second pass: read the RDB file back, and remove each value that matches the original from
		// want. Whatever remains in want was lost or altered.
		var file bytes.Buffer
		convertTo(&file)
		r, err := rdb.NewReader(&file, rdb.Options{})
		check(err)
		for r.Next() {
			v, err := new(rdb.Restorer).Value(r.Entry().Raw)
			check(err)
			if bytes.Equal(restore(table, "copy", kind, v), want[string(r.Entry().Key)]) {
				delete(want, string(r.Entry().Key))
			}
		}
		check(r.Err())
		for key := range want {
			t.Errorf("kind %d: the value with %s elements is missing from the RDB file or differs "+
				"from the original", kind, key)
		}
	}
}
