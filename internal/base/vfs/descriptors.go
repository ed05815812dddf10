package vfs

import (
	"context"
	"os"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
)

const (
	shortageTimeout = 5 * time.Second
	shortagePause   = 10 * time.Millisecond
)

// openFile is like os.OpenFile, but retries for up to shortageTimeout while there are too many open
// files.
func openFile(name string, flag int) (f *os.File, err error) {
	for start := time.Now(); ; time.Sleep(shortagePause) {
		f, err = openOnce(name, flag)
		if !syserr.Is(err, syserr.OutOfDescriptors) || time.Since(start) > shortageTimeout {
			return f, err
		}
	}
}

// WaitingForDescriptors wraps fs so that Open, List and SyncDir wait for a file descriptor to
// become available, until ctx is done. It is meant for work that cannot be rejected or rolled back,
// such as installing a snapshot.
func WaitingForDescriptors(ctx context.Context, fs FS) FS { return descriptorWaiter{fs, ctx} }

// descriptorWaiter is the FS returned by WaitingForDescriptors.
type descriptorWaiter struct {
	FS
	ctx context.Context
}

func (p descriptorWaiter) Open(name string) (f File, err error) {
	for f, err = p.FS.Open(name); p.shouldRetry(err); f, err = p.FS.Open(name) {
	}
	return f, err
}

func (p descriptorWaiter) List(dir string) (names []string, err error) {
	for names, err = p.FS.List(dir); p.shouldRetry(err); names, err = p.FS.List(dir) {
	}
	return names, err
}

func (p descriptorWaiter) SyncDir(dir string) (err error) {
	for err = p.FS.SyncDir(dir); p.shouldRetry(err); err = p.FS.SyncDir(dir) {
	}
	return err
}

// shouldRetry reports whether an operation that returned err should be retried. If so, it pauses
// briefly before returning.
func (p descriptorWaiter) shouldRetry(err error) bool {
	if !syserr.Is(err, syserr.OutOfDescriptors) || p.ctx.Err() != nil {
		return false
	}
	time.Sleep(shortagePause)
	return true
}
