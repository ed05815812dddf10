package wal

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// These tests cover direct I/O, which the log enables for a segment (log file) by calling
// BypassCache. They run on an in-memory disk with the 16 KiB segments of smallOptions. rec(group,
// index, size) builds a record, and retry repeats an Append that is rejected because the next
// segment is not ready yet.

// cacheCountingFS counts cached and direct writes to segments separately.
type cacheCountingFS struct {
	vfs.FS
	cached, direct atomic.Int64
}

// A cacheCountingFile adds each write to one of its file system's counters. It uses the cached
// counter until BypassCache is called, and the direct counter afterward.
type cacheCountingFile struct {
	vfs.File
	fs     *cacheCountingFS
	writes *atomic.Int64
}

func (c *cacheCountingFS) OpenReadWrite(name string) (vfs.File, error) {
	f, err := c.FS.OpenReadWrite(name)
	if err != nil {
		return nil, err
	}
	return &cacheCountingFile{f, c, &c.cached}, nil
}

func (f *cacheCountingFile) BypassCache() { f.writes = &f.fs.direct }

func (f *cacheCountingFile) WriteAt(p []byte, off int64) (int, error) {
	f.writes.Add(1)
	return f.File.WriteAt(p, off)
}

// Policy Always syncs every write immediately, so it uses direct I/O. The other policies must use
// the page cache, because a reply waits for the write but must not wait for the disk.
func TestDirectIO_OnlyPolicyAlwaysBypassesThePageCache(t *testing.T) {
	for _, policy := range []SyncPolicy{Always, EverySec, Never} {
		fs := &cacheCountingFS{FS: vfs.NewMem()}
		// Fill several segments, first in a new log and then in a recovered one.
		for run := range uint64(2) {
			l, _ := mustOpen(t, smallOptions(fs, policy))
			for i := range uint64(50) {
				retry(t, func() error { _, err := l.Append(rec(1, 50*run+i+1, 1000)); return err })
				mustSync(t, l)
			}
			mustClose(t, l)
		}
		if cached, direct := fs.cached.Load(), fs.direct.Load(); (cached == 0) != (policy == Always) || (direct == 0) == (policy == Always) {
			t.Errorf("policy %v: %d cached and %d direct writes, want only direct writes under Always and "+
				"only cached writes otherwise", policy, cached, direct)
		}
	}
}

// The server's event loops sync the log in their own goroutine (with SyncHere) only while SyncTime
// is short. On a disk without a write cache, all the time is spent in the direct write rather than
// in fsync, so SyncTime must include the write.
func TestDirectIO_SyncTimeIncludesTheWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writeDelay = 5 * time.Millisecond
		fs := vfs.Inject(vfs.NewMem(), func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, segmentSuffix) {
				time.Sleep(writeDelay)
			}
			return nil
		})
		l, _ := mustOpen(t, smallOptions(fs, Always))
		// Wait on synctest's fake clock until the log has finished writing zeros to the unused part
		// of the segment, so that those writes cannot delay the record.
		time.Sleep(time.Second)
		retry(t, func() error { _, err := l.Append(rec(1, 1, 10)); return err })
		mustSync(t, l)
		if took := l.SyncTime(); took != writeDelay {
			t.Errorf("SyncTime() = %v, want %v", took, writeDelay)
		}
		mustClose(t, l)
	})
}
