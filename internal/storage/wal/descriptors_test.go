package wal

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// Running out of file descriptors does not mean that the disk has failed. The log must keep using
// the space it has, reject appends once that is full, and accept them again when files can be
// opened. It must not call OnFatal, which tells the process to exit.
//
// The test runs under every sync policy, on an in-memory disk on which opening or creating a
// segment (log file) can be made to fail with EMFILE. smallOptions limits segments to 16 KiB, so
// the 1000-byte records from rec(group, index, size) soon need a new one.
func TestDescriptors_TooManyOpenFilesIsNotFatal(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			var outOfDescriptors atomic.Bool
			fs := vfs.Inject(vfs.NewMem(), func(op vfs.Op) error {
				if (op.Kind == vfs.OpOpen || op.Kind == vfs.OpCreate) && strings.Contains(op.Name, segmentSuffix) &&
					outOfDescriptors.Load() {
					return syscall.EMFILE
				}
				return nil
			})
			o := smallOptions(fs, p)
			o.OnFatal = func(err error) { t.Errorf("unexpected call to OnFatal: %v", err) }
			l, err := Open(o, func(Record) error { return nil })
			if err != nil {
				t.Fatal(err)
			}
			defer mustClose(t, l)
			outOfDescriptors.Store(true)
			index := uint64(0)
			// appendUntil appends records until Append returns want, which may be nil. It retries
			// after ErrBusy and ErrNoSpace, which mean that the next segment is not ready yet.
			appendUntil := func(want error) {
				for ; ; index++ {
					switch _, err := l.Append(rec(1, index+1, 1000)); {
					case errors.Is(err, want):
						return
					case err == nil:
						mustSync(t, l)
					case !errors.Is(err, ErrBusy) && !errors.Is(err, ErrNoSpace):
						t.Fatal(err)
					}
				}
			}
			// Without descriptors, no segment can be created, which the log reports in the same way
			// as a full disk.
			appendUntil(ErrNoSpace)
			// Once files can be opened again, appends must resume without a restart.
			outOfDescriptors.Store(false)
			appendUntil(nil)
			mustSync(t, l)
		})
	}
}
