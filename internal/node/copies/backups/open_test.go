package backups

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// countedFile counts how often it is closed.
type countedFile struct {
	*strings.Reader
	closed int
}

func (f *countedFile) Close() error { f.closed++; return nil }

func countedBackup(token uint64) (*openBackup, *countedFile) {
	f := &countedFile{Reader: strings.NewReader("file")}
	part := &backupPart{view: new(partition.BackupView), cancel: func() {}, file: f}
	part.start.Do(func() {}) // the file is written
	b := &openBackup{Token: token}
	b.add(part)
	return b, f
}

var firstRead = time.Unix(1_000_000, 0)

// addBackup opens a backup.
func addBackup(t *testing.T, d *openBackups, token uint64, at time.Time) *countedFile {
	t.Helper()
	if err := d.Reserve(2, at); err != nil {
		t.Fatal(err)
	}
	b, f := countedBackup(token)
	if err := d.Add(b, at); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestOpenBackups_LongestIdleOneIsClosedForANewOneUnlessItIsRead(t *testing.T) {
	var d openBackups
	first := addBackup(t, &d, 1, firstRead)
	second := addBackup(t, &d, 2, firstRead.Add(time.Second))
	if err := d.Reserve(2, firstRead.Add(backupIdle)); !errors.Is(err, nodeapi.ErrBackupBusy) {
		t.Errorf("one too many: %v", err)
	}
	b := d.Acquire(1) // being read
	third := addBackup(t, &d, 3, firstRead.Add(time.Minute))
	if first.closed != 0 || second.closed != 1 || d.Acquire(2) != nil || d.Len() != 2 {
		t.Errorf("closed %d %d, %d open", first.closed, second.closed, d.Len())
	}
	d.Release(b, firstRead.Add(time.Minute))
	d.closeIdle(firstRead.Add(2*time.Minute), backupTimeout)
	if d.Len() != 2 {
		t.Error("let go too early")
	}
	d.closeIdle(firstRead.Add(2*time.Minute+time.Second), backupTimeout)
	if d.Len() != 0 || first.closed != 1 || third.closed != 1 {
		t.Errorf("%d open", d.Len())
	}
}

func TestOpenBackups_FileIsClosedOnceAndNotWhileItIsRead(t *testing.T) {
	var d openBackups
	f := addBackup(t, &d, 1, firstRead)
	b := d.Acquire(1)
	d.End(1)
	if d.End(1); f.closed != 0 || d.Acquire(1) != nil {
		t.Error("closed while it is read, or found after its end")
	}
	if d.Release(b, firstRead); f.closed != 1 {
		t.Errorf("closed %d times", f.closed)
	}
	g := addBackup(t, &d, 2, firstRead)
	d.Close()
	if d.Close(); g.closed != 1 {
		t.Errorf("closed %d times", g.closed)
	}
	if err := d.Reserve(2, firstRead); !errors.Is(err, nodeapi.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}
