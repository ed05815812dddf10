//go:build long

package loader

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// TestPieces_ListThatIsLargerThanAFrameIsLoadedAndDumped round-trips a 130 MiB list, which does not
// fit in one frame of the native protocol. Both the load and the dump must split it into several
// requests.
func TestPieces_ListThatIsLargerThanAFrameIsLoadedAndDumped(t *testing.T) {
	db := openNode(t)
	v := rdb.Value{Type: rdb.List}
	for i := range 130 {
		v.Elements = append(v.Elements, rdb.Element{Value: bytes.Repeat([]byte{byte(i)}, 1<<20)})
	}
	r := Record{Key: []byte("large"), Value: rdb.Dump(&v), Typed: true, ExpireAt: farFuture}
	if err := StoreIn(db, false)(t.Context(), []Record{r}, func(_ int, err error) { t.Fatal(err) }); err != nil {
		t.Fatal(err)
	}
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
