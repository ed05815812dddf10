package request

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A KeyList stores its keys in RESP encoding, so the input includes an empty key and a key that
// looks like the encoding of "b". The expected reply lists the four distinct keys in sorted order.
func TestKeyList_RemoveDuplicatesLeavesEachKeyOnce(t *testing.T) {
	var list KeyList
	for _, key := range []string{"b", "", "$1\r\nb\r\n", "b", "a", "", "b"} {
		list.Add([]byte(key))
	}
	list.RemoveDuplicates()
	var w resp.Writer
	list.Write(&w)
	if want := "*4\r\n$0\r\n\r\n$1\r\na\r\n$1\r\nb\r\n$7\r\n$1\r\nb\r\n\r\n"; string(w.Buf) != want {
		t.Errorf("reply = %q, want %q", w.Buf, want)
	}
}
