package snapshot

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// collection opens the collection at key, creating it if necessary, and calls fn with it. It then
// stores the collection with a fixed version and an expiry time that is later than testMeta's
// timestamp, so that Write does not omit it.
func collection(t *store.Table, key string, kind uint8, fn func(c *store.Collection)) {
	h := t.Hash([]byte(key))
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var c store.Collection
	// The last argument preserves any elements that are already stored at key.
	c.Open(s, h, []byte(key), kind, true)
	fn(&c)
	c.Close(store.Meta{Version: 9, ExpireAt: 5_000_000})
}

var collectionKinds = map[string]uint8{"hash": store.KindHash, "set": store.KindSet, "scores": store.KindSorted, "list": store.KindList, "stream": store.KindStream}

// fill creates one collection of each kind with n elements.
func fill(t *store.Table, prefix string, n int) {
	for name, kind := range collectionKinds {
		collection(t, prefix+name, kind, func(c *store.Collection) {
			for i := range n {
				key := fmt.Appendf(nil, "key%d", i)
				value := fmt.Appendf(nil, "value of %d", i)
				switch kind {
				case store.KindSet:
					c.Set(key, nil)
				case store.KindSorted:
					c.SetScore(key, float64(i%100))
				case store.KindList:
					c.Insert(c.Len(), value)
				case store.KindStream:
					// A stream has a second tree, its side tree, which must survive the round trip
					// too.
					c.Side().Set(value, key)
					c.Set(key, value)
				default:
					c.Set(key, value)
				}
			}
		})
	}
}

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
