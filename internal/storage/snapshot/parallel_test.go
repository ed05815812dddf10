package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// TestLoadAll_SeveralWorkersShareOneFile loads one snapshot file with concurrent calls to the Sink,
// the callback that receives its entries. A large collection is stored as several parts that must
// be delivered in order, even though other entries may be delivered in any order. The test checks
// that strings and large collections arrive intact, and that an error from the Sink is returned.
func TestLoadAll_SeveralWorkersShareOneFile(t *testing.T) {
	const keys = 20_000
	table := store.New(store.Options{})
	restored := store.New(store.Options{})
	defer table.Close()
	defer restored.Close()
	// Store a hash, a set, a sorted set, a list and a stream with 8000 elements each, under keys
	// such as "large hash". Then add strings whose value equals their key.
	fill(table, "large ", 8000)
	for i := range keys {
		key := fmt.Appendf(nil, "key %d", i)
		check(t, table.Load(&store.Entry{Key: key, Value: key, Version: 1}))
	}
	// Write a point-in-time view of the table to an in-memory file system, as the snapshot of Raft
	// group 1 at log index 10.
	view := table.NewView()
	defer view.Close()
	fs := newMem(t)
	path := write(t, fs, testMeta(1, 10), view).Path
	load := func(sink Sink) error {
		open := func(Meta) (Sink, error) { return sink, nil }
		_, err := LoadAll(t.Context(), fs, filepath.Dir(path), []uint32{1},
			LoadOptions{Workers: 4, ConcurrentSinks: true, Open: open})
		return err
	}

	check(t, load(restored.LoadAll))
	if restored.Len() != table.Len() {
		t.Errorf("loaded %d entries, want %d", restored.Len(), table.Len())
	}
	// Scan the whole table. A returned cursor of 0 marks the end.
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		cursor = restored.Scan(cursor, 100, func(e *store.Entry) {
			if e.Kind == store.KindString && !bytes.Equal(e.Key, e.Value) {
				t.Errorf("value of %s = %q, want it to equal the key", e.Key, e.Value)
			}
		})
	}
	// Open each collection in both tables and compare the serialized elements.
	for name, kind := range collectionKinds {
		var want, got []byte
		collection(table, "large "+name, kind, func(c *store.Collection) { want = c.AppendTo(nil) })
		collection(restored, "large "+name, kind, func(c *store.Collection) { got = c.AppendTo(nil) })
		if !bytes.Equal(got, want) {
			t.Errorf("elements of the large %s differ after loading", name)
		}
	}

	// An error for a single entry must fail the load, whichever goroutine delivers that entry.
	errSink := errors.New("refused")
	err := load(Each(func(e *store.Entry) error {
		if string(e.Key) == "key 7" {
			return errSink
		}
		return nil
	}))
	if !errors.Is(err, errSink) {
		t.Errorf("LoadAll() = %v, want the Sink's error", err)
	}
}
