//go:build long

package loader

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// TestPieces_ListThatIsLargerThanAFrameIsLoadedAndDumped round-trips a 130 MiB list, which does not
// fit in one frame (message) of VegaDB's native protocol. Both the load and the dump must split it
// into several requests. openNode starts a real node and returns a client for it.
func TestPieces_ListThatIsLargerThanAFrameIsLoadedAndDumped(t *testing.T) {
	db := openNode(t)
	v := rdb.Value{Type: rdb.List}
	for i := range 130 {
		v.Elements = append(v.Elements, rdb.Element{Value: bytes.Repeat([]byte{byte(i)}, 1<<20)})
	}
	// Typed marks the value as a DUMP payload. farFuture is in the year 2096, so the key cannot
	// expire during the test.
	r := Record{Key: []byte("large"), Value: rdb.Dump(&v), Typed: true, ExpireAt: farFuture}
	// StoreIn returns the function that writes a batch, and false allows it to overwrite existing
	// keys. The callback is called for each rejected record.
	if err := StoreIn(db, false)(t.Context(), []Record{r}, func(_ int, err error) { t.Fatal(err) }); err != nil {
		t.Fatal(err)
	}
	// Entries reads all keys back, as a dump does.
	found := false
	for e, err := range Entries(t.Context(), db) {
		if err != nil {
			t.Fatal(err)
		}
		found = bytes.Equal(e.Value, r.Value) && e.ExpiresAt.UnixMilli() == farFuture
	}
	if !found {
		t.Error("Entries() did not return the list with its original value and expiration time")
	}
}
