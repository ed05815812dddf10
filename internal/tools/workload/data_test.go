package workload

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests cover the data that the load generator writes (keys, and values that carry a
// checksum) and the bookkeeping that it uses to verify what it reads back.

// A key is "user" followed by the record number, padded with zeros to the requested size. If the
// number does not fit, the key grows instead of being truncated.
func TestKeys_AreDistinctAndHaveTheRequestedSize(t *testing.T) {
	if got := string(appendKey(nil, "user", 42, 16)); got != "user000000000042" {
		t.Fatalf("key of record 42 with size 16 = %q, want user000000000042", got)
	}
	if got := string(appendKey(nil, "user", 123456, 6)); got != "user123456" {
		t.Fatalf("key of record 123456 with size 6 = %q, want user123456", got)
	}
	// The report must show the real size of the longest key (record 1000), not the requested size.
	if got := newReport(&Config{Records: 1001, Prefix: "user", KeySize: 5}).Settings.KeySize; got != len("user1000") {
		t.Errorf("reported key size for 1001 records = %d, want 8, the length of user1000", got)
	}
}

func TestSizes_Parse(t *testing.T) {
	for text, want := range map[string]Sizes{"0": {0, 0}, "100": {100, 100}, "64-1024": {64, 1024}} {
		got, err := ParseSizes(text)
		if err != nil || got != want || got.String() != text {
			t.Errorf("ParseSizes(%s) = %v, %v, want %v", text, got, err, want)
		}
	}
	for _, bad := range []string{"", "x", "-1", "5-4", "1-", "99999999999"} {
		if _, err := ParseSizes(bad); err == nil {
			t.Errorf("ParseSizes(%q) succeeded, want an error", bad)
		}
	}
}

func TestVerification_DetectsEveryChange(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		sizes := Sizes{checksumBytes, 200}
		rng := rand.New(rand.NewPCG(1, rapid.Uint64().Draw(t, "seed")))
		v := &valueGenerator{sizes: sizes, verify: true, rng: rng, pool: newPool(1, sizes)}
		key := rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "key")
		value := bytes.Clone(v.next(key))
		// The checksum covers both the key and the value. The original pair must pass, and a change
		// to either one must fail.
		if err := v.check(key, value); err != nil {
			t.Fatal(err)
		}
		if v.check(append(bytes.Clone(key), 'x'), value) == nil {
			t.Fatal("check() accepted a value that was written for another key")
		}
		value[rapid.IntRange(0, len(value)-1).Draw(t, "at")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		if v.check(key, value) == nil {
			t.Fatal("check() accepted a value with a flipped bit")
		}
	})
}

// Concurrent inserts can finish out of order. A new record must become visible to readers only when
// all earlier records have been inserted too, so that no read is sent for a missing key.
func TestRecords_BecomeVisibleInOrder(t *testing.T) {
	// Records 0 to 9 already exist, so a, b and c are records 10, 11 and 12.
	r := newRecords(10)
	a := r.claim()
	b := r.claim()
	c := r.claim()
	r.finish(c)
	r.finish(b)
	if r.visible() != 10 {
		t.Fatalf("visible() = %d while record %d is unfinished, want 10", r.visible(), a)
	}
	// Finishing the oldest insert makes all three records visible.
	r.finish(a)
	if r.visible() != 13 || len(r.finished) != 0 {
		t.Fatalf("visible() = %d with %d records pending, want 13 and 0", r.visible(), len(r.finished))
	}
}

// The receipts table stores the highest acknowledged version of each record, which is the oldest
// version that a later read may return. Four goroutines acknowledge versions 0 to 3999 of one
// record concurrently.
func TestReceipts_KeepTheHighestVersion(t *testing.T) {
	var r receipts
	var callers sync.WaitGroup
	for i := range uint64(4) {
		callers.Go(func() {
			for v := range uint64(1000) {
				// The table is allocated in chunks, and this record is an arbitrary one in the
				// second chunk. Goroutine i acknowledges versions i, i+4, i+8 and so on.
				r.acknowledge(receiptChunk+7, v*4+i)
			}
		})
	}
	callers.Wait()
	if got := r.minVersion(receiptChunk + 7); got != 3999 {
		t.Fatalf("minimum readable version = %d, want the highest acknowledged version, 3999", got)
	}
	// Record 3 is in a chunk that was never used, and the other record is the first one beyond the
	// table's capacity.
	if r.minVersion(3) != 0 || r.minVersion(receiptChunk*receiptChunks) != 0 {
		t.Fatal("minimum readable version of a record that was never written is nonzero, want 0")
	}
	r.acknowledge(receiptChunk*receiptChunks, 1) // a record beyond the capacity is ignored
}
