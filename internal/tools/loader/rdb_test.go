package loader

import (
	"bytes"
	"io"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Redis fails to start if its snapshot contains a key twice, so the writer must skip duplicates.
func TestRDB_SnapshotForRedisHasEachKeyOnce(t *testing.T) {
	var file bytes.Buffer
	w, err := NewWriter(&file, RDB)
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"a", "b", "b", "a", "c"} {
		if err := w.Write(&Record{Key: []byte(key), Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	got := ""
	var r Record
	in := NewRDBReader(&file)
	for err = in.Read(&r); err == nil; err = in.Read(&r) {
		got += string(r.Key)
	}
	if got != "abc" || err != io.EOF {
		t.Errorf(`reading the snapshot returned keys %q, %v, want "abc" and io.EOF`, got, err)
	}
}

// VegaDB encodes the database number at the start of a stored key (see database.AppendKey). When a
// load adds a prefix such as "old:" to every key, the prefix must go after that number, or the key
// would end up in the wrong database.
func TestRDB_PrefixLeavesAKeyInItsDatabase(t *testing.T) {
	var b recordBatch
	b.add("old:", Record{Key: database.AppendKey(nil, 3, []byte("a"))})
	if db, key := database.Split(b.records[0].Key); db != 3 || string(key) != "old:a" {
		t.Errorf(`prefixed key is in database %d with name %q, want 3 and "old:a"`, db, key)
	}
}
