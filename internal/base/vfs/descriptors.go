package vfs

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"
)

// OutOfDescriptors reports whether a file could not be opened because the process or the system has
// too many open files. The shortage is temporary, and does not mean that the disk has failed.
func OutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

const (
	shortageTimeout = 5 * time.Second
	shortagePause   = 10 * time.Millisecond
)

// openFile is os.OpenFile, which it tries again for up to shortageTimeout while there are too many open files.
func openFile(name string, flag int) (f *os.File, err error) {
	for began := time.Now(); ; time.Sleep(shortagePause) {
		f, err = os.OpenFile(name, flag, filePerm)
		if !OutOfDescriptors(err) || time.Since(began) > shortageTimeout {
			return f, err
		}
	}
}

// WaitingForDescriptors returns a file system that waits for a free descriptor as long as ctx lasts, in Open,
// List and SyncDir. It is for work that cannot be refused or undone, such as the installation of a
// snapshot.
func WaitingForDescriptors(ctx context.Context, fs FS) FS { return descriptorWaiter{fs, ctx} }

type descriptorWaiter struct {
	FS
	ctx context.Context
}

func (p descriptorWaiter) Open(name string) (f File, err error) {
	for f, err = p.FS.Open(name); p.again(err); f, err = p.FS.Open(name) {
	}
	return f, err
}

func (p descriptorWaiter) List(dir string) (names []string, err error) {
	for names, err = p.FS.List(dir); p.again(err); names, err = p.FS.List(dir) {
	}
	return names, err
}

func (p descriptorWaiter) SyncDir(dir string) (err error) {
	for err = p.FS.SyncDir(dir); p.again(err); err = p.FS.SyncDir(dir) {
	}
	return err
}

// again pauses and returns true if an operation that has failed with err should be repeated.
func (p descriptorWaiter) again(err error) bool {
	if !OutOfDescriptors(err) || p.ctx.Err() != nil {
		return false
	}
	time.Sleep(shortagePause)
	return true
}
