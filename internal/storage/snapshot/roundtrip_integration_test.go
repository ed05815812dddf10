//go:build integration || long

package snapshot

import (
	"bytes"
	"context"
	"math"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file continues roundtrip_test.go with tests that are too slow to run by default.

// sizes lists lengths at which the encoding changes. A varint grows by a byte at 128 and at 16384,
// the writer starts a new block at blockTargetBytes, and an entry that exceeds MaxBlockBytes is
// split across blocks.
var sizes = []int{0, 1, 16, 127, 128, 300, 16383, 16384, blockTargetBytes - 10, blockTargetBytes, MaxBlockBytes - 40, MaxBlockBytes}

// drawEntry generates a random entry for a snapshot at the given index. Its key and value are
// usually short, but occasionally have one of the boundary sizes. Its expiry time is an extreme
// value or is near the timestamp of testMeta.
func drawEntry(t *rapid.T, index uint64) store.Entry {
	blob := func(name string, weightSmall bool) []byte {
		n := rapid.IntRange(0, 40).Draw(t, name+" length")
		if !weightSmall || rapid.IntRange(0, 30).Draw(t, "large") == 0 {
			n += rapid.SampledFrom(sizes).Draw(t, name+" size")
		}
		if rapid.Bool().Draw(t, "compressible") {
			return bytes.Repeat([]byte{byte(n)}, n)
		}
		b := make([]byte, n)
		x := rapid.Uint64().Draw(t, "seed") | 1
		for i := range b {
			// Fill b with incompressible bytes from the xorshift64 generator, whose seed must not
			// be zero.
			x ^= x << 13
			x ^= x >> 7
			x ^= x << 17
			b[i] = byte(x)
		}
		return b
	}
	return store.Entry{
		Key:      blob("key", true),
		Value:    blob("value", true),
		Version:  rapid.Uint64Range(0, index).Draw(t, "version"),
		ExpireAt: rapid.SampledFrom([]int64{0, 0, math.MaxInt64, 1_000_000, 1_000_001, 999_999, 1, -1, math.MinInt64}).Draw(t, "expiry"),
		Kind:     rapid.SampledFrom([]uint8{0, 0, 1, 255}).Draw(t, "kind"),
	}
}

// Random entries and state must load back unchanged, except that Write omits the entries that had
// expired as of the snapshot's timestamp.
func TestRoundTrip_PreservesEntriesAndState(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		fs := newMem(t)
		m := testMeta(rapid.Uint32().Draw(rt, "group"), rapid.Uint64().Draw(rt, "index"))
		if n := rapid.SampledFrom([]int{0, 0, 1, 100, blockTargetBytes, blockTargetBytes + 1, 700_000}).Draw(rt, "state"); n > 0 {
			m = withState(m, n)
			if rapid.Bool().Draw(rt, "compressible state") {
				m.State = bytes.Repeat([]byte{5}, n)
			}
		}
		src := &sliceSource{}
		for range rapid.IntRange(0, 60).Draw(rt, "entries") {
			src.all = append(src.all, drawEntry(rt, m.Index))
		}
		// An entry that expires exactly at the timestamp is still written.
		alive := slices.DeleteFunc(slices.Clone(src.all), func(e store.Entry) bool {
			return e.ExpireAt != 0 && e.ExpireAt < m.Timestamp
		})
		info := write(t, fs, m, src)
		m.Entries = uint64(len(alive))
		if !equalMeta(info.Meta, m) || info.Expired != uint64(len(src.all)-len(alive)) {
			rt.Fatalf("Write() = %+v, want %+v with %d expired", info, m, len(src.all)-len(alive))
		}
		got, loaded, err := collect(fs, info.Path)
		if err != nil {
			rt.Fatal(err)
		}
		if !equalMeta(got, m) || !equalEntries(loaded, alive) {
			rt.Fatalf("loaded %+v with %d entries, want %+v with %d", got, len(loaded), m, len(alive))
		}
		verified, err := Verify(fs, info.Path)
		if err != nil || !reflect.DeepEqual(verified, info) {
			rt.Fatalf("Verify() = %+v, %v, want the result of Write, %+v", verified, err, info)
		}
	})
}

func TestWrite_LargeEntriesGoThroughASmallBuffer(t *testing.T) {
	const size = 48 << 20
	value := make([]byte, size)
	for i := range value {
		value[i] = byte(i * 7 >> 3)
	}
	// The source has one entry, with a 16-byte key and the 48 MiB value.
	src := &slab{data: append(make([]byte, 16), value...), klen: 16, vlen: size}
	dir := t.TempDir()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	info, err := Write(context.Background(), vfs.OS(), dir, testMeta(1, 5), src, WriteOptions{})
	runtime.ReadMemStats(&after)
	check(t, err)
	if got := after.TotalAlloc - before.TotalAlloc; got > 6<<20 {
		t.Errorf("writing a %d-byte value allocated %d bytes, want at most 6 MiB", size, got)
	}
	_, got, err := collect(vfs.OS(), info.Path)
	check(t, err)
	if len(got) != 1 || !bytes.Equal(got[0].Value, value) {
		t.Error("the loaded value differs from the one that was written")
	}
}
