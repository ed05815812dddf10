package backups

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// countedFile is a backupFile that counts its Close calls.
type countedFile struct {
	*strings.Reader
	closed int
}

func (f *countedFile) Close() error { f.closed++; return nil }

// baseTime is an arbitrary time at which each test starts.
var baseTime = time.Unix(1_000_000, 0)

// addBackup opens a backup with a single part and returns that part's file.
func addBackup(t *testing.T, d *openBackups, token uint64, at time.Time) *countedFile {
	t.Helper()
	f := &countedFile{Reader: strings.NewReader("file")}
	part := &backupPart{view: new(partition.BackupView), cancel: func() {}, file: f}
	part.once.Do(func() {}) // mark the file as written
	if err := d.Fill(token, at, func(b *openBackup) { b.add(part) }); err != nil {
		t.Fatal(err)
	}
	return f
}

// TestOpenBackups_EvictsTheLongestIdleBackupThatIsNotInUse fills the table and then opens one more
// backup. Backup 1 is the oldest but is being read, so backup 2 must be evicted instead. The test
// then lets the remaining backups time out.
func TestOpenBackups_EvictsTheLongestIdleBackupThatIsNotInUse(t *testing.T) {
	d := openBackups{byToken: map[uint64]*openBackup{}}
	first := addBackup(t, &d, 1, baseTime)
	second := addBackup(t, &d, 2, baseTime.Add(time.Second))
	for i := range uint64(maxBackups - 2) {
		addBackup(t, &d, 10+i, baseTime.Add(time.Minute))
	}
	// The table is full, and no backup has been idle for longer than backupIdle yet, so none can be
	// evicted.
	if err := d.Fill(3, baseTime.Add(backupIdle), nil); !errors.Is(err, nodeapi.ErrBackupBusy) {
		t.Errorf("Fill() with maxBackups open = %v, want %v", err, nodeapi.ErrBackupBusy)
	}
	// Backup 10 is already open, so adding to it needs no eviction.
	if err := d.Fill(10, baseTime.Add(time.Minute), func(*openBackup) {}); err != nil || second.closed != 0 {
		t.Errorf("Fill() of an open backup = %v and closed %d files, want nil and 0", err, second.closed)
	}
	b := d.Acquire(1) // simulate a read in progress
	third := addBackup(t, &d, 3, baseTime.Add(time.Minute))
	if first.closed != 0 || second.closed != 1 || d.Acquire(2) != nil || len(d.byToken) != maxBackups {
		t.Errorf("backups 1 and 2 were closed %d and %d times, and %d are open; want 0, 1 and %d",
			first.closed, second.closed, len(d.byToken), maxBackups)
	}
	d.Release(b, baseTime.Add(time.Minute))
	// All backups have now been idle for exactly backupTimeout. They expire only after that.
	d.closeIdle(baseTime.Add(2*time.Minute), backupTimeout)
	if len(d.byToken) != maxBackups {
		t.Errorf("%d backups are open before the timeout, want %d", len(d.byToken), maxBackups)
	}
	d.closeIdle(baseTime.Add(2*time.Minute+time.Second), backupTimeout)
	if len(d.byToken) != 0 || first.closed != 1 || third.closed != 1 {
		t.Errorf("after the timeout, %d backups are open, and the files were closed %d and %d times, want 0, 1 and 1",
			len(d.byToken), first.closed, third.closed)
	}
}

func TestOpenBackups_FileIsClosedOnceAndNotWhileItIsRead(t *testing.T) {
	d := openBackups{byToken: map[uint64]*openBackup{}}
	f := addBackup(t, &d, 1, baseTime)
	b := d.Acquire(1)
	d.End(1)
	if d.End(1); f.closed != 0 || d.Acquire(1) != nil {
		t.Error("after End during a read, want the file to stay open and Acquire to return nil")
	}
	if d.Release(b, baseTime); f.closed != 1 {
		t.Errorf("after the last Release, the file was closed %d times, want once", f.closed)
	}
	g := addBackup(t, &d, 2, baseTime)
	d.Close()
	if d.Close(); g.closed != 1 {
		t.Errorf("after two Close calls, the file was closed %d times, want once", g.closed)
	}
	if err := d.Fill(3, baseTime, nil); !errors.Is(err, nodeapi.ErrClosed) {
		t.Errorf("Fill() after Close = %v, want %v", err, nodeapi.ErrClosed)
	}
}

func TestOpenBackups_CloseWaitsForFillAndClosesItsParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openBackups{byToken: map[uint64]*openBackup{}}
		f := addBackup(t, &d, 1, baseTime)
		// A slow Fill holds a reference to the backup, so the file cannot be closed until it
		// returns.
		go d.Fill(1, baseTime, func(*openBackup) { time.Sleep(time.Second) })
		synctest.Wait()
		d.Close()
		if f.closed != 1 {
			t.Errorf("when Close returned, the file had been closed %d times, want once", f.closed)
		}
	})
}
