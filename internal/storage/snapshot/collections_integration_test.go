//go:build integration || long

package snapshot

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// TestCollections_SurviveRoundTrip writes and reloads small collections, collections that span many
// blocks, and an element that is larger than a block. There are ten keys: one small and one large
// collection of each of the five kinds.
func TestCollections_SurviveRoundTrip(t *testing.T) {
	table := store.New(store.Options{})
	restored := store.New(store.Options{})
	defer table.Close()
	defer restored.Close()
	fill(table, "large ", 20_000)
	fill(table, "small ", 5)
	// Put an element of three blocks at an arbitrary position inside the large list.
	collection(table, "large list", store.KindList, func(c *store.Collection) { c.Insert(777, make([]byte, 3*MaxBlockBytes)) })
	view := table.NewView()
	defer view.Close()
	fs := newMem(t)
	// Write the view, a point-in-time image of the table, to an in-memory file system as the
	// snapshot of Raft group 1 at log index 10.
	info := write(t, fs, testMeta(1, 10), view)
	if info.Entries != 10 || info.MaxKind != store.KindStream {
		t.Errorf("Write reported %d entries with largest kind %d, want 10 entries and KindStream",
			info.Entries, info.MaxKind)
	}
	_, err := Load(fs, info.Path, func(Meta) (Sink, error) { return restored.LoadAll, nil })
	check(t, err)
	if restored.Len() != 10 || restored.Stats().Expiring != 10 {
		t.Errorf("loaded %d entries, %d with an expiry time; want 10 and 10", restored.Len(), restored.Stats().Expiring)
	}
	for name, kind := range collectionKinds {
		// Compare the serialized form of each collection in the two tables.
		for _, prefix := range []string{"large ", "small "} {
			var want []byte
			collection(table, prefix+name, kind, func(c *store.Collection) { want = c.AppendTo(nil) })
			collection(restored, prefix+name, kind, func(c *store.Collection) {
				if got := c.AppendTo(nil); !bytes.Equal(got, want) {
					t.Errorf("%s differs after loading: got %d bytes with %d elements, want %d bytes",
						prefix+name, len(got), c.Len(), len(want))
				}
			})
		}
	}
}
