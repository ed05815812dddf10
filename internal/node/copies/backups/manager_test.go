package backups

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/partitiontest"
)

// put sets a key in partition 0, regardless of the key's slot.
func put(t *testing.T, set *partition.Set, key, value string) {
	t.Helper()
	entry := command.AppendPut(command.Begin(nil), []byte(key), []byte(value), command.PutOp{})
	check(t, set.Writer.SubmitAndWait(t.Context(), partition.Part{Partition: set.Partitions()[0], Entry: entry}))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// diskFunc adapts a function to the Disk interface.
type diskFunc func(context.Context, snapshot.Meta, snapshot.Source) (io.ReadCloser, snapshot.Info, error)

func (diskFunc) NewSpill(m snapshot.Meta) store.Spill { return snapshot.NewSpill(vfs.NewMem(), "/", m) }

func (f diskFunc) OpenForBackup(ctx context.Context, m snapshot.Meta, s snapshot.Source) (io.ReadCloser, snapshot.Info, error) {
	return f(ctx, m, s)
}

// newManager returns a Manager with a fake in-memory disk, and an offset in nanoseconds that the
// test can set to move the Manager's clock forward.
func newManager(t *testing.T) (*Manager, *atomic.Int64) {
	clockOffset := new(atomic.Int64)
	m := NewManager(ManagerOptions{
		Partitions: partitiontest.NewSet(t, store.NewMemory(0)), Founding: 2, Rand: rand.Reader,
		Clock: func() time.Time { return time.Now().Add(time.Duration(clockOffset.Load())) },
	})
	m.Disk = diskFunc(m.writeInMemory)
	t.Cleanup(m.Close)
	return m, clockOffset
}

// begin starts a backup and returns its token.
func begin(t *testing.T, m *Manager) (token uint64, err error) {
	token, _, err = m.BeginAll(t.Context(), 0)
	return token, err
}

// read reads the first byte of partition 0 of a backup, and returns the file's description.
func read(t *testing.T, m *Manager, token uint64) (nodeapi.BackupInfo, error) {
	info, _, err := m.Read(t.Context(), token, 0, 0, make([]byte, 1))
	return info, err
}

func TestManager_BackupExcludesWritesAfterBegin(t *testing.T) {
	m, _ := newManager(t)
	// Without a disk, the file is not written until it is read.
	m.Disk = nil
	put(t, m.Partitions, "before", "1")
	token, err := begin(t, m)
	check(t, err)
	put(t, m.Partitions, "after", "2")
	if info, err := read(t, m, token); err != nil || info.Entries != 1 || info.Index != 1 {
		t.Errorf("reading the backup = %+v, %v; want 1 entry at index 1", info, err)
	}
}

// TestManager_OpenBackupsAreBounded checks that BeginAll fails while maxBackups backups are open,
// and succeeds again once a backup has ended or has been idle for backupIdle.
func TestManager_OpenBackupsAreBounded(t *testing.T) {
	m, clockOffset := newManager(t)
	var tokens []uint64
	for range maxBackups {
		token, err := begin(t, m)
		check(t, err)
		tokens = append(tokens, token)
	}
	if _, err := begin(t, m); !errors.Is(err, nodeapi.ErrBackupBusy) {
		t.Fatalf("BeginAll with maxBackups open = %v, want ErrBackupBusy", err)
	}
	for _, number := range []int{0, 1, 1} { // a repeated End is harmless
		m.End(tokens[0], number)
	}
	// Both partitions of the first backup have ended, so it is closed and a new backup can take its
	// place.
	if _, err := read(t, m, tokens[0]); !errors.Is(err, nodeapi.ErrBackupGone) {
		t.Errorf("Read after End = %v, want ErrBackupGone", err)
	}
	_, err := begin(t, m)
	check(t, err)

	// Idle backups are closed to make way for new ones, but a recently read backup is not.
	clockOffset.Store(int64(backupIdle + time.Second))
	_, err = read(t, m, tokens[1])
	check(t, err)
	for range maxBackups - 1 {
		_, err := begin(t, m)
		check(t, err)
	}
	if _, err := begin(t, m); !errors.Is(err, nodeapi.ErrBackupBusy) {
		t.Errorf("BeginAll with no idle backup = %v, want ErrBackupBusy", err)
	}
	if _, err := read(t, m, tokens[1]); err != nil {
		t.Errorf("Read of the recently read backup failed: %v", err)
	}
}

// TestManager_ClosesAnIdleBackup checks that Expire closes a backup only when no read is in
// progress and backupTimeout has passed since the last read ended.
func TestManager_ClosesAnIdleBackup(t *testing.T) {
	m, _ := newManager(t)
	now := time.Now()
	token, err := begin(t, m)
	check(t, err)
	m.Expire(now.Add(backupTimeout / 2))
	b := m.open.Acquire(token) // simulate a read in progress
	m.Expire(now.Add(10 * backupTimeout))
	if b == nil || len(m.open.byToken) != 1 {
		t.Fatal("the backup was closed before its timeout or during a read")
	}
	// The end of the read restarts the timeout. The backup must survive half a timeout after that,
	// but not two.
	m.open.Release(b, now.Add(10*backupTimeout))
	m.Expire(now.Add(10*backupTimeout + backupTimeout/2))
	if len(m.open.byToken) != 1 {
		t.Fatal("the backup was closed less than backupTimeout after a read")
	}
	m.Expire(now.Add(12 * backupTimeout))
	if _, err := read(t, m, token); !errors.Is(err, nodeapi.ErrBackupGone) {
		t.Errorf("Read of an expired backup = %v, want ErrBackupGone", err)
	}
}
