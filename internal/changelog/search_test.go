package changelog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// Search filters a block of change log records by a substring of their Ops, the encoded changes.
// Each case encodes its records as one block, numbered from 1, and searches it for "key". Records
// that contain the text, flushes (AllKeys) and partition splits are returned with their ops. The
// first and last records are always returned, so that a reader can tell which period the block
// covers, but with empty ops unless they match.
func TestSearch_ReturnsMatchesAndTheFirstAndLastRecords(t *testing.T) {
	nonMatch := Record{Ops: []byte("other")}
	flush := Record{Ops: []byte("f"), AllKeys: true}
	// Ops above 1 MiB are searched in chunks of 256 KiB. This value is one byte short of five
	// chunks, so text appended to it straddles a chunk boundary.
	large := strings.Repeat("x", 5*256<<10-1)
	for _, c := range []struct {
		records []Record
		want    string // "index:size of ops" for each returned record
	}{
		{[]Record{nonMatch}, "1:0 "},
		{[]Record{nonMatch, nonMatch, nonMatch}, "1:0 3:0 "},
		// Record 3 matches and keeps its 5 bytes of ops. Records 1 and 5 are returned only because
		// they are first and last.
		{[]Record{nonMatch, nonMatch, {Ops: []byte("a key")}, nonMatch, nonMatch}, "1:0 3:5 5:0 "},
		// The flush (3) and the split (4) are returned, but the record that only moves the time
		// backward (5) is not.
		{[]Record{nonMatch, nonMatch, flush, {Split: Split{1, 9}}, {TimeBefore: 1}, nonMatch}, "1:0 3:1 4:0 6:0 "},
		{[]Record{{Ops: []byte(large)}}, "1:0 "},
		// A large record that matches is returned with Unread set instead of Ops.
		{[]Record{{Ops: []byte(large + "key")}}, "1:unread "},
	} {
		var records []byte
		for i, r := range c.records {
			r.Index = uint64(i + 1)
			records = r.Append(records)
		}
		block := append(AppendBlockHead(nil, Page{Last: 9}, records), records...)
		search := Search{Text: []byte("key")}
		page, _, err := search.ReadBlock(bytes.NewReader(block), 0, int64(len(block)))
		got := ""
		for _, r := range page.Records {
			if r.Unread != nil {
				got += fmt.Sprintf("%d:unread ", r.Index)
			} else {
				got += fmt.Sprintf("%d:%d ", r.Index, len(r.Ops))
			}
		}
		if got != c.want || page.Last != 9 || err != nil {
			t.Errorf("ReadBlock() = %q up to %d, %v, want %q up to 9", got, page.Last, err, c.want)
		}
	}
}
