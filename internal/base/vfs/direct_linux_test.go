package vfs

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// BypassCache switches a file to direct I/O. It must set O_DIRECT exactly when the file system
// allows a file to be opened with that flag. The createDirect helper creates a file with the given
// content, here one block of zeros, and calls BypassCache on it.
func TestDirectIO_IsUsedWhereSupported(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	f := createDirect(t, OS(), name, make([]byte, BlockBytes))
	defer f.Close()
	// An unaligned write must not cause a fallback to the page cache.
	f.WriteAt([]byte("a"), 1)
	// Find out independently whether the file system supports O_DIRECT.
	probe, err := os.OpenFile(name, os.O_RDWR|unix.O_DIRECT, 0)
	if err == nil {
		probe.Close()
	}
	flags, _ := unix.FcntlInt(f.(*osFile).Fd(), unix.F_GETFL, 0)
	if direct, possible := flags&unix.O_DIRECT != 0, err == nil; direct != possible {
		t.Errorf("O_DIRECT set = %v, want %v (whether the file system supports it)", direct, possible)
	}
}

// If the kernel rejects a direct write with EINVAL, the file must fall back to the page cache
// without failing the write. The test provokes this by misaligning the file's internal staging
// buffer, and then reads the file back with wantContent.
func TestDirectIO_FallsBackToPageCacheWhenRejected(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	want := make([]byte, BlockBytes)
	f := createDirect(t, OS(), name, want)
	defer f.Close()
	if d, ok := f.(*osFile).content.(*directFile); ok {
		// The kernel rejects a misaligned buffer with the same error as a block size that is too
		// small for the disk.
		d.buf = aligned(2 * BlockBytes)[1:]
	}
	for i, b := range []byte("abc") {
		if n, err := f.WriteAt([]byte{b}, int64(i)); n != 1 || err != nil {
			t.Fatalf("WriteAt() = %d, %v, want 1 byte written", n, err)
		}
		want[i] = b
	}
	wantContent(t, OS(), name, want)
}
