package snapshot

import (
	"fmt"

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
