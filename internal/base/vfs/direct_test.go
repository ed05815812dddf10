package vfs

import (
	"bytes"
	"io"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// createDirect creates a file with the given content and switches it to direct I/O with
// BypassCache.
func createDirect(t rapid.TB, fs FS, name string, content []byte) File {
	f, err := fs.Create(name)
	if err == nil {
		_, err = f.WriteAt(content, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	f.BypassCache()
	return f
}

// wantContent reads a file through the page cache and checks that it equals want.
func wantContent(t rapid.TB, fs FS, name string, want []byte) {
	f, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got, err := io.ReadAll(f); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the file's contents are wrong (%d bytes, want %d; read error: %v)", len(got), len(want), err)
	}
}

// Direct I/O transfers only whole blocks, so an unaligned write must preserve the earlier bytes of
// its first block. This test writes in the same pattern as the log: writes of any size are appended
// after existing content, sometimes leaving a gap.
func TestDirectIO_AppendsThatBypassTheCacheKeepEarlierBytes(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	// The sizes cover part of a block, a few blocks, exact multiples of a block, and a write of
	// just over 1 MiB, which must be split.
	sizes := rapid.OneOf(rapid.IntRange(1, 100), rapid.IntRange(1, 3*BlockBytes), rapid.SampledFrom([]int{BlockBytes, 16 * BlockBytes, 1<<20 + 5}))
	property.Check(t, func(t *rapid.T) {
		old := rapid.SampledFrom([]int{0, 1, BlockBytes, BlockBytes + 77}).Draw(t, "old")
		// The file starts with old bytes of existing content. Zeros follow, because direct writes
		// must not extend the file.
		want := append(bytes.Repeat([]byte{0xFF}, old), make([]byte, 1<<20+64*BlockBytes-old)...)
		f := createDirect(t, OS(), name, want)
		defer f.Close()
		off := old
		for i, size := range rapid.SliceOfN(sizes, 1, 8).Draw(t, "sizes") {
			if off += rapid.SampledFrom([]int{0, 0, 0, 9, BlockBytes}).Draw(t, "gap"); off+size > len(want) {
				break
			}
			p := make([]byte, size)
			for j := range p {
				// The pattern is never zero, so it differs from padding, and its prime period
				// exposes data that is shifted by whole blocks.
				p[j] = byte(1 + (i+j)%251)
			}
			if n, err := f.WriteAt(p, int64(off)); n != size || err != nil {
				t.Fatalf("WriteAt(%d bytes, %d) = %d, %v, want a complete write", size, off, n, err)
			}
			off += copy(want[off:], p)
		}
		wantContent(t, OS(), name, want)
		// Read back through the direct handle. The buffer is as large as the file, so a read from
		// any offset but 0 is short and returns EOF.
		from := rapid.IntRange(0, len(want)-1).Draw(t, "from")
		got := make([]byte, len(want))
		if n, err := f.ReadAt(got, int64(from)); !bytes.Equal(got[:n], want[from:]) || (err == io.EOF) != (from > 0) {
			t.Fatalf("ReadAt(%d) = %d, %v, want the rest of the file, with EOF unless the offset is 0", from, n, err)
		}
	})
}

// A direct write would pad this four-byte file to a whole block, so the file must keep using the
// page cache.
func TestDirectIO_DoesNotGrowFileThatEndsMidBlock(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	f := createDirect(t, OS(), name, []byte("ab\x00\x00"))
	defer f.Close()
	f.WriteAt([]byte("c"), 2)
	wantContent(t, OS(), name, []byte("abc\x00"))
}

// Mem must imitate the zero padding of direct writes, so that the log's tests fail if the log ever
// depends on the bytes that follow a write.
func TestDirectIO_MemClearsTheRestOfABlockAsDirectWritesDo(t *testing.T) {
	fs := NewMem()
	want := bytes.Repeat([]byte{1}, 2*BlockBytes)
	f := createDirect(t, fs, "file", want)
	if n, err := f.WriteAt([]byte{2}, 10); n != 1 || err != nil {
		t.Fatalf("WriteAt() = %d, %v, want 1 byte written", n, err)
	}
	want[10] = 2
	clear(want[11:BlockBytes])
	wantContent(t, fs, "file", want)
}
