package wire

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// COUNT is the native protocol's request for the number of keys. With the CountListed flag, it
// counts only the keys in certain partitions (the shards of the keyspace). Its body is then a list
// of partition numbers, optionally followed by one byte that selects a Redis database. Without that
// byte, all databases are counted, which DecodeCount reports as database.All.
//
// FuzzDecodeCount checks that any such body that decodes successfully re-encodes to the same bytes,
// which shows that the decoder neither ignores nor invents data.
func FuzzDecodeCount(f *testing.F) {
	// Seed two valid bodies: partitions 0 and 300 in all databases, and partition 5 in database 3.
	f.Add(AppendCountList(nil, []int{0, 300}))
	f.Add(append(AppendCountList(nil, []int{5}), 3))
	// Seed two truncated bodies. A list is a little-endian u16 length followed by u16 partition
	// numbers, so the first announces two partitions but holds one, and the second ends inside the
	// length.
	f.Add([]byte{2, 0, 1, 0})
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, body []byte) {
		db, partitions, err := DecodeCount(CountListed, body)
		if err != nil {
			return
		}
		reencoded := AppendCountList(nil, partitions)
		if db != database.All {
			reencoded = append(reencoded, byte(db))
		}
		if !bytes.Equal(reencoded, body) {
			t.Errorf("re-encoded COUNT body = %x, want %x", reencoded, body)
		}
	})
}
