//go:build unix

package vfs

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// An application that embeds a node may be starting a child process while the node stops. The
// duplicate descriptor stands for the one that such a child holds for a moment.
func TestLock_CloseReleasesItEvenIfTheFileIsShared(t *testing.T) {
	name := filepath.Join(t.TempDir(), "LOCK")
	lock, err := osFS{}.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	shared, err := unix.Dup(int(lock.(osLock).file.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(shared)
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	lock, err = osFS{}.Lock(name)
	if err != nil {
		t.Fatalf("locking the file again: %v", err)
	}
	lock.Close()
}
