package wal

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// Begin creates an empty log, which a repair needs after it has moved all of a corrupt log's
// segments (files) aside. The new log's first segment is too small for most records. The log must
// survive a power failure (simulated by CrashClone), a second Begin must not overwrite it, and it
// must accept records of any size by adding larger segments.
func TestBegin_NewLogAcceptsRecordsOfAnySize(t *testing.T) {
	fs := vfs.NewMem()
	if err := vfs.MkdirAllSync(fs, "log"); err != nil {
		t.Fatal(err)
	}
	if exists, err := Exists(fs, "log"); exists || err != nil {
		t.Errorf("before Begin, Exists() = %v, %v, want false, nil", exists, err)
	}
	if err := Begin(fs, "log", time.Unix(5, 0)); err != nil {
		t.Fatal(err)
	}
	fs = fs.CrashClone(nil)
	if exists, err := Exists(fs, "log"); !exists || err != nil {
		t.Errorf("after Begin and a crash, Exists() = %v, %v, want true, nil", exists, err)
	}
	if err := Begin(fs, "log", time.Unix(6, 0)); err == nil {
		t.Error("Begin() succeeded in a directory that already contains a log, want an error")
	}
	o := Options{FS: fs, Dir: "log", SegmentBytes: 128 << 10, MaxRecordBytes: 32 << 10}
	l, _ := mustOpen(t, o)
	var want []Record
	// The first segment has only 4 KiB for records. Appending the 32 KiB record returns ErrBusy
	// until a larger segment is ready, hence the retries.
	for i, size := range []int{10, 32 << 10, 100, 20 << 10} {
		// Build a record for Raft group 1, with index i+1 and a payload of size bytes.
		r := rec(1, uint64(i+1), size)
		retry(t, func() error {
			_, err := l.Append(r)
			return err
		})
		want = append(want, *r)
	}
	mustClose(t, l)
	// mustOpen returns the records that recovery replays, which must be exactly those appended.
	l, got := mustOpen(t, o)
	defer mustClose(t, l)
	wantRecords(t, got, want)
}

func TestBegin_MissingDirectoryHoldsNoLog(t *testing.T) {
	if exists, err := Exists(vfs.NewMem(), "nowhere"); exists || err != nil {
		t.Errorf("Exists() = %v, %v, want false, nil", exists, err)
	}
}
