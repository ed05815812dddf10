package store

import (
	"testing"
	"unsafe"
)

// A blob (a string or a Bloom filter) holds arbitrary bytes, so no method may try to decode it as a
// collection, such as a hash or a list. For each blob type (kind), this test stores bytes that are
// not a valid collection, and checks that the methods for collections treat the value as empty and
// leave it intact.
func TestBlob_IsNeverReadAsACollection(t *testing.T) {
	key := []byte("k")
	value := []byte("any bytes that are no packed collection")
	for kind := range uint8(Kinds) {
		if !IsBlob(kind) {
			continue
		}
		table := New(Options{})
		defer table.Close()
		if err := table.Load(&Entry{Key: key, Value: value, Kind: kind}); err != nil {
			t.Fatalf("kind %d: Load failed: %v", kind, err)
		}
		// Load inserts an entry from a snapshot. Snapshots divide only large collections into
		// parts, so a blob that claims to be the first of several parts must be rejected.
		if table.Load(&Entry{Key: key, Kind: kind, Part: FirstPart}) == nil {
			t.Errorf("kind %d: Load of a FirstPart succeeded, want an error for a blob", kind)
		}
		h := table.Hash(key)
		// PrefetchElements has no result to check. It only must not crash on the blob.
		table.PrefetchElements(h, key, [][]byte{key, value})
		s := table.Stripe(h)
		s.Lock()
		var e Entry
		var c Collection
		s.Find(h, key, &e)
		// View opens the entry as a read-only collection, which must be empty. Exceeds(0, 0) would
		// be true for a large collection with more than 0 elements or 0 bytes.
		c.View(&e)
		if c.Len() != 0 || e.Exceeds(0, 0) || string(e.AppendValue(nil)) != string(value) {
			t.Errorf("kind %d: Len() = %d, Exceeds(0, 0) = %v, value = %q; want 0, false, %q",
				kind, c.Len(), e.Exceeds(0, 0), e.AppendValue(nil), value)
		}
		s.Unlock()
	}
}

// dataRecorder is a source of memory that records the highest value of Memory.Data at any time when
// a mapping is freed, which is when a moved value exists twice.
type dataRecorder struct {
	heapSource
	mem     *Memory
	highest *int64
}

func (r dataRecorder) free(p unsafe.Pointer, size uintptr) {
	*r.highest = max(*r.highest, r.mem.Data())
	r.heapSource.free(p, size)
}

// A concurrent write would be rejected at the memory limit if a long blob were counted twice while it
// moves to a larger block or to another key.
func TestBlob_CountsOnceWhileItMoves(t *testing.T) {
	const length = 4 << 20
	var highest int64
	mem := NewMemory(0)
	table := New(Options{Memory: mem, Stripes: 1, source: dataRecorder{mem: mem, highest: &highest}})
	defer table.Close()
	for range 16 {
		withKey(table, "a", func(s *Stripe, h uint64, key []byte) { s.Append(h, key, make([]byte, length/16), Meta{}) })
		if highest > mem.Data()+length/16 {
			t.Fatalf("Data() reached %d while a blob grew to about %d bytes", highest, mem.Data())
		}
	}
	withKey(table, "a", func(s *Stripe, h uint64, key []byte) {
		var e Entry
		s.Find(h, key, &e)
		s.PutCopy(table.Hash([]byte("b")), []byte("b"), &e, Meta{})
		s.Delete(h, key)
	})
	if highest > length*5/4 || mem.Data() < length {
		t.Errorf("Data() reached %d during a rename and is now %d, want about %d", highest, mem.Data(), length)
	}
}
