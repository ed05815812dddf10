package database

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

func TestStoredKeys_EncodeTheirDatabase(t *testing.T) {
	for _, c := range []struct {
		db          int
		key, stored string
	}{
		{0, "user:1", "user:1"},
		{0, "", ""},
		{3, "user:1", "\x00db3user:1"},
		{15, "", "\x00dbf"},
		{0, "\x00db", "\x00db"},
		{0, "\x00dbz", "\x00dbz"},
		{0, "\x00db0a", "\x00db0a"},
		{0, "\x00db3a", "\x00db0\x00db3a"},
		{0, "\x00db0\x00db3a", "\x00db0\x00db0\x00db3a"},
		{1, "\x00db3a", "\x00db1\x00db3a"},
	} {
		if got := AppendKey(nil, c.db, []byte(c.key)); string(got) != c.stored {
			t.Errorf("key %q of database %d is stored as %q, want %q", c.key, c.db, got, c.stored)
		}
	}
}

// part generates key fragments, chosen so that random keys often resemble database prefixes.
var part = rapid.SampledFrom([]string{"\x00", "\x00db", "\x00db0", "\x00db1", "\x00dbf", "\x00dbg", "0", "1", "a", "{t}"})

func drawKey(t *rapid.T) (key []byte) {
	for _, p := range rapid.SliceOfN(part, 0, 6).Draw(t, "parts") {
		key = append(key, p...)
	}
	return key
}

func TestStoredKeys_RoundTrip(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		key := drawKey(t)
		db := rapid.IntRange(0, Count-1).Draw(t, "database")
		stored := AppendKey(nil, db, key)
		if gotDB, got := Split(stored); gotDB != db || !bytes.Equal(got, key) {
			t.Fatalf("key %q in database %d is stored as %q, which Split returns as key %q in database %d",
				key, db, stored, got, gotDB)
		}
		if !bytes.HasPrefix(stored, Prefix(db)) {
			t.Fatalf("stored key %q does not start with its database's prefix %q", stored, Prefix(db))
		}
		any := drawKey(t)
		ofDB, of := Split(any)
		if again := AppendKey(nil, ofDB, of); !bytes.Equal(again, any) {
			t.Fatalf("Split(%q) returned key %q in database %d, but AppendKey stores that key as %q",
				any, of, ofDB, again)
		}
	})
}
