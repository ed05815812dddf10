package changelog

import (
	"bytes"
	"errors"
	"io"
	"testing"
)

// ReadBlockLazily avoids loading large change log records into memory. If a record's encoded
// changes (Ops) exceed LargeOpsBytes, which is 1 MiB, it returns a reader for them in Record.Unread
// instead. The block in this test mixes records below, at and above that limit. Only those above it
// may be left unread, and the block's checksum must cover their bytes as well.
func TestReadBlockLazily_LeavesLargeOpsUnreadAndDetectsCorruption(t *testing.T) {
	sizes := []int{3, LargeOpsBytes + 1, 0, LargeOpsBytes, 600_000, 600_000, 3 * LargeOpsBytes}
	var records []byte
	for i, size := range sizes {
		r := Record{Index: uint64(i + 1), Ops: bytes.Repeat([]byte{byte(i)}, size)}
		records = r.Append(records)
	}
	// A block is a checksummed head followed by the records. Last may be any index that is not
	// below the last record's.
	block := append(AppendBlockHead(nil, Page{Last: 9}, records), records...)
	page, _, err := ReadBlockLazily(bytes.NewReader(block), 0, int64(len(block)))
	if err != nil {
		t.Fatal(err)
	}
	// Load the unread ops and encode the records again, which must reproduce the input.
	var got []byte
	for i, r := range page.Records {
		if unread := r.Unread != nil; unread != (sizes[i] > LargeOpsBytes) {
			t.Errorf("record with %d bytes of ops: Unread is set = %v, want %v", sizes[i], unread, !unread)
		}
		if r.Unread != nil {
			if r.Ops, err = io.ReadAll(r.Unread); err != nil {
				t.Fatal(err)
			}
		}
		got = r.Append(got)
	}
	if !bytes.Equal(got, records) {
		t.Error("re-encoded records differ from the originals")
	}
	// Corrupt the last record, whose ops are large enough to be left unread.
	block[len(block)-1]++
	if _, _, err := ReadBlockLazily(bytes.NewReader(block), 0, int64(len(block))); !errors.Is(err, ErrCorrupt) {
		t.Errorf("ReadBlockLazily with corrupt ops: error = %v, want ErrCorrupt", err)
	}
}
