//go:build integration || long

package loader

import (
	"bytes"
	"testing"
)

// TestEntries_ReturnsBloomFiltersAsPayloads checks that a Bloom filter can be dumped from a real
// node, which openNode starts. Entries scans all keys and returns the filter as a DUMP payload.
// typedJSON, which prepares a payload for a JSONL file, must then report the RedisBloom type name
// "MBbloom--" and no readable JSON form, so that the payload itself is written to the file.
func TestEntries_ReturnsBloomFiltersAsPayloads(t *testing.T) {
	db := openNode(t)
	// Create a Bloom filter k with two items. The last two arguments mark the command as a write
	// and request a RESP2 reply.
	if _, err := db.DoRaw(t.Context(), bytes.Fields([]byte("BF.MADD k a b")), false, 2); err != nil {
		t.Fatal(err)
	}
	found := 0
	for e, err := range Entries(t.Context(), db) {
		if err != nil {
			t.Fatal(err)
		}
		found++
		name, readable, err := typedJSON(e.Value)
		if name != "MBbloom--" || readable != nil || err != nil {
			t.Errorf("typedJSON() = %q, %s, %v, want MBbloom-- with no readable form and no error",
				name, readable, err)
		}
	}
	if found != 1 {
		t.Errorf("Entries() yielded %d entries, want 1", found)
	}
}
