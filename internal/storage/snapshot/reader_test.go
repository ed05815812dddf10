package snapshot

import (
	"runtime"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A value that spans 16 blocks is reassembled piece by piece. Growing the buffer for it must not
// allocate several times the value's size (see fileReader.growLarge).
func TestVerify_AllocatesLessThanTwiceALargeValue(t *testing.T) {
	const valueBytes = 16 * MaxBlockBytes
	table := store.New(store.Options{Memory: store.NewMemory(0)})
	defer table.Close()
	key := []byte("key")
	stripe, hash := table.LockKey(key)
	// Zeros compress to almost nothing, so the file is much smaller than the value. The reader
	// cannot trust the declared length, and has to grow its buffer in steps.
	stripe.Put(hash, key, make([]byte, valueBytes), store.Meta{Version: 1})
	stripe.Unlock()
	view := table.NewView()
	defer view.Close()
	fs := vfs.NewMem()
	info, err := Write(t.Context(), fs, "/", Meta{Group: 1, Index: 1, Partitions: 1}, view, WriteOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = Verify(fs, info.Path)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > 2*valueBytes {
		t.Errorf("verifying a %d-byte value allocated %d bytes (error: %v), want at most twice its size",
			valueBytes, allocated, err)
	}
}
