//go:build unix

package vfs

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
)

// The test lowers the open file limit to zero and restores it shortly afterward. Create must retry
// until then instead of failing.
func TestOpen_WaitsForADescriptor(t *testing.T) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	lowered := limit
	lowered.Cur = 0 // files that are already open are unaffected
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &lowered); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	name := filepath.Join(t.TempDir(), "file")
	if _, err := os.Create(name); !syserr.Is(err, syserr.OutOfDescriptors) {
		t.Fatalf("os.Create with a descriptor limit of 0 = %v, want too many open files", err)
	}
	time.AfterFunc(10*shortagePause, func() { syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) })
	f, err := OS().Create(name)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
}
