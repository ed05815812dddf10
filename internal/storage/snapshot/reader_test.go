package snapshot

import (
	"runtime"
	"testing"
	"weak"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// writeZeros writes a snapshot of group 1 in which each key has a string of valueBytes zeros.
func writeZeros(t *testing.T, valueBytes int, keys ...string) (vfs.FS, Info) {
	t.Helper()
	table := store.New(store.Options{Memory: store.NewMemory(0)})
	defer table.Close()
	for _, key := range keys {
		stripe, hash := table.LockKey([]byte(key))
		stripe.Put(hash, []byte(key), make([]byte, valueBytes), store.Meta{Version: 1})
		stripe.Unlock()
	}
	view := table.NewView()
	defer view.Close()
	fs := vfs.NewMem()
	info, err := Write(t.Context(), fs, "/", Meta{Group: 1, Index: 1, Partitions: 1}, view, WriteOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return fs, info
}

// A value that spans 16 blocks is reassembled piece by piece. Growing the buffer for it must not
// allocate several times the value's size (see fileReader.growLarge).
func TestVerify_AllocatesLessThanTwiceALargeValue(t *testing.T) {
	const valueBytes = 16 * MaxBlockBytes
	// Zeros compress to almost nothing, so the file is much smaller than the value. The reader
	// cannot trust the declared length, and has to grow its buffer in steps.
	fs, info := writeZeros(t, valueBytes, "key")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Verify(fs, info.Path)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > 2*valueBytes {
		t.Errorf("verifying a %d-byte value allocated %d bytes (error: %v), want at most twice its size",
			valueBytes, allocated, err)
	}
}

// A starting node may have memory for the buffer of only one large value.
func TestLoadAll_FreesALargeValueBeforeItReadsTheNext(t *testing.T) {
	fs, _ := writeZeros(t, 2*MaxBlockBytes, "a", "b")
	var previous weak.Pointer[byte]
	sink := func(entries []store.Entry) error {
		previous = weak.Make(&entries[0].Value[0])
		return nil
	}
	reservations := 0
	_, err := LoadAll(t.Context(), fs, "/", []uint32{1}, LoadOptions{
		Open: func(Meta) (Sink, error) { return sink, nil },
		Reserve: func(int64) (func(), error) {
			reservations++
			runtime.GC()
			if previous.Value() != nil {
				t.Error("the buffer of the previous value is still reachable")
			}
			return func() {}, nil
		},
	})
	if err != nil || reservations != 2 {
		t.Errorf("LoadAll made %d reservations and returned %v, want 2 and no error", reservations, err)
	}
}
