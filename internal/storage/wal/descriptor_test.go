package wal

import (
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// reportedOnceFS simulates how Linux reports a failed write-back: each descriptor that was open at
// the time returns the error from exactly one Sync.
type reportedOnceFS struct {
	vfs.FS
	mu     sync.Mutex
	failed map[*reportedOnceFile]bool // whether each file has an unreported error; guarded by mu
}

type reportedOnceFile struct {
	vfs.File
	fs *reportedOnceFS
}

func (f *reportedOnceFS) OpenReadWrite(name string) (vfs.File, error) {
	inner, err := f.FS.OpenReadWrite(name)
	if err != nil {
		return nil, err
	}
	file := &reportedOnceFile{File: inner, fs: f}
	f.mu.Lock()
	f.failed[file] = false
	f.mu.Unlock()
	return file, nil
}

// fail makes the next Sync on every open descriptor return an error.
func (f *reportedOnceFS) fail() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for file := range f.failed {
		f.failed[file] = true
	}
}

func (f *reportedOnceFile) Sync() error {
	f.fs.mu.Lock()
	pending := f.fs.failed[f]
	f.fs.failed[f] = false
	f.fs.mu.Unlock()
	if pending {
		return syscall.EIO
	}
	return f.File.Sync()
}

// Under policy Always, the log's prepare goroutine writes zeros ahead of the records and syncs the
// segment. If that sync shared a file descriptor with the writer, it could consume a write-back
// error that the writer needs to see. The test injects such an error, and checks that the log fails
// instead of acknowledging the record.
func TestDescriptors_ZeroingDoesNotHideWriteBackErrors(t *testing.T) {
	disk := &reportedOnceFS{FS: vfs.NewMem(), failed: map[*reportedOnceFile]bool{}}
	o := smallOptions(disk, Always)
	o.SegmentBytes = 1 << 20 // large enough for zeroing ahead
	fatal := make(chan error, 1)
	o.OnFatal = func(err error) { fatal <- err }
	// vfs.Inject calls the function below before every disk operation. Zeros are written in pieces
	// of zeroChunkBytes, and no record has been appended yet, so a write at or past that offset
	// comes from the prepare goroutine. It writes the zeros because syncing an overwritten block is
	// faster than syncing a new one.
	var injected sync.WaitGroup
	armed := atomic.Bool{}
	injected.Add(1)
	o.FS = vfs.Inject(disk, func(op vfs.Op) error {
		// Inject the failure while zeros are being written, so that the prepare goroutine is the
		// first to sync afterward.
		if armed.Load() && op.Kind == vfs.OpWrite && op.Off >= zeroChunkBytes && armed.CompareAndSwap(true, false) {
			disk.fail()
			injected.Done()
		}
		return nil
	})
	armed.Store(true)
	l, err := Open(o, func(Record) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	// Once the write-back has failed, try to make a record durable. The log may already have
	// stopped, in which case Append fails.
	injected.Wait()
	var acknowledged atomic.Bool
	// Append a 100-byte record (group 1, index 1). Kick then starts the write and the sync.
	pos, err := l.Append(rec(1, 1, 100))
	if err == nil {
		l.NotifyDurable(pos, func() { acknowledged.Store(true) })
		l.Kick()
	}
	select {
	case err := <-fatal:
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("OnFatal received %v, want EIO", err)
		}
	case <-time.After(time.Minute):
		t.Error("OnFatal was not called within a minute")
	}
	if err := l.Close(); !errors.Is(err, syscall.EIO) {
		t.Errorf("Close() = %v, want EIO", err)
	}
	if acknowledged.Load() {
		t.Error("a record was acknowledged after a failed write-back")
	}
}
