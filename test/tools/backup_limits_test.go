//go:build integration || long

package tools

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// Keys and values are as large as a node accepts, and the collections are larger than a log record.
// All of them must survive a backup and restore.
//
// The test writes six keys, one of each basic Redis type, to a node with one partition. It backs
// them up to an in-memory file system and restores them into a node with two partitions. The helper
// serve starts such a node and returns a client, and open opens and verifies a backup.
func TestRestore_AcceptsMaximumSizeKeysAndValues(t *testing.T) {
	t.Parallel()
	const maxValue = 256 << 10
	lowLimits := func(c *vegadb.Config) { c.MaxValueBytes, c.LogSegmentBytes = maxValue, 4<<20 }
	source := serve(t, 1, lowLimits)
	target := serve(t, 2, lowLimits)
	do := func(db *client.Client, args ...string) []byte {
		t.Helper()
		var words [][]byte
		for _, arg := range args {
			words = append(words, []byte(arg))
		}
		// The last two arguments say whether the command is read-only, and select RESP2.
		reply, err := db.DoKey(t.Context(), words[1], words, args[0] == "DUMP", 2)
		if err != nil || reply[0] == '-' {
			t.Fatalf("%.30q = %.100s, %v; want no error", args, reply, err)
		}
		return reply
	}
	// key and value pad their results to exactly the maximum sizes.
	key := func(kind string) string { return kind + strings.Repeat("k", wire.MaxKeyBytes-len(kind)) }
	value := func(i int) string { return fmt.Sprint(i) + strings.Repeat("v", maxValue-1) }
	do(source, "SET", key("string"), value(0))
	for i := range 6 {
		do(source, "HSET", key("hash"), value(i), value(i))
		do(source, "SADD", key("set"), value(i))
		do(source, "ZADD", key("sorted"), "-inf", value(i))
		do(source, "RPUSH", key("list"), value(i))
		do(source, "XADD", key("stream"), "*", value(i), value(i))
	}
	for i := range 20 {
		do(source, "HSETEX", key("hash"), "EX", "100000", "FIELDS", "1", fmt.Sprint(i), "v")
		do(source, "XADD", key("stream"), "*", "f", "v")
	}
	// Confirm that the keys really have the maximum size: one more byte is rejected.
	if _, err := source.Put(t.Context(), key("string")+"k", nil); !errors.Is(err, client.ErrTooLarge) {
		t.Errorf("Put with an oversized key = %v, want ErrTooLarge", err)
	}

	fs := vfs.NewMem()
	if _, err := backup.Take(t.Context(), source, backup.Local(fs, "/b"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	// Restore each key into the target, and compare its DUMP with the source's.
	store := loader.StoreIn(target, false)
	restored := 0
	for e, err := range open(t, fs, "/b").All(t.Context()) {
		if err == nil {
			record := loader.Record{Key: e.Key, Value: e.Value, Typed: e.Typed}
			err = store(t.Context(), []loader.Record{record}, func(_ int, err error) {
				t.Errorf("the restore rejected key %.6s: %.200v", e.Key, err)
			})
		}
		if err != nil {
			t.Fatalf("restoring the key %.6s failed: %.200v", e.Key, err)
		}
		if !bytes.Equal(do(source, "DUMP", string(e.Key)), do(target, "DUMP", string(e.Key))) {
			t.Errorf("DUMP of key %.6s differs after the restore", e.Key)
		}
		restored++
	}
	if restored != 6 {
		t.Errorf("restored %d keys, want 6", restored)
	}
}
