package backups

import (
	"crypto/rand"
	"errors"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/partitiontest"
)

// This file tests backups on a node without a disk, which must build each backup file in memory. A
// budget is the total memory that the process may use, and the tests simulate memory pressure by
// charging bytes to it with AddTables. The helper begin starts a backup and returns its token, read
// reads the first byte of partition 0's file, and check fails the test on an error.

// fullCache returns a Manager for a node that has no disk and no free memory in its budget. The
// returned function overwrites all 4 MB of the node's values.
func fullCache(t *testing.T) (m *Manager, overwrite func()) {
	budget := footprint.NewBudget(80<<20, footprint.HostProcess{})
	m, _ = newManager(t)
	m.Disk = nil
	m.Partitions = partitiontest.NewSet(t, store.NewMemory(0).Within(budget))
	t.Cleanup(m.Close)
	overwrite = func() {
		value := make([]byte, 4000)
		for i := range 1000 {
			rand.Read(value)
			key := fmt.Append(nil, i)
			stripe, hash := m.Partitions.Partitions()[0].Table.LockKey(key)
			stripe.Put(hash, key, value, store.Meta{Version: 1})
			stripe.Unlock()
		}
	}
	// overwrite bypasses the write path, so make one real write to advance the partition to index
	// 1, the version of all values.
	put(t, m.Partitions, "0", "")
	overwrite()
	// Use up the rest of the budget.
	budget.AddTables(budget.Available())
	return m, overwrite
}

// TestManager_BacksUpAFullCacheWithoutADisk downloads a partition from a node that has no free
// memory, and checks that the result is a valid snapshot file with all 1000 keys.
func TestManager_BacksUpAFullCacheWithoutADisk(t *testing.T) {
	m, _ := fullCache(t)
	token, err := begin(t, m)
	check(t, err)
	fs := vfs.NewMem()
	// Name the file for group 1 (partition 0) at index 1.
	path := "/" + snapshot.FileName(1, 1)
	file, err := fs.Create(path)
	check(t, err)
	buf := make([]byte, 100_000)
	for off, n := 0, len(buf); n > 0; off += n {
		_, n, err = m.Read(t.Context(), token, 0, int64(off), buf)
		check(t, err)
		_, err = file.Write(buf[:n])
		check(t, err)
	}
	if info, err := snapshot.Verify(fs, path); err != nil || info.Entries != 1000 {
		t.Errorf("Verify() = %d entries, %v; want 1000, nil", info.Entries, err)
	}
}

// TestManager_WritersCancelAnUnreadBackupThatExhaustsTheBudget overwrites every key while a backup
// is open and the budget is exhausted. The backup's copy-on-write view cannot retain the old
// values, so it is canceled. Reading it must fail even after memory has been freed.
func TestManager_WritersCancelAnUnreadBackupThatExhaustsTheBudget(t *testing.T) {
	m, overwrite := fullCache(t)
	token, err := begin(t, m)
	check(t, err)
	budget := m.Partitions.Memory.Budget()
	// Push the usage far above the budget during the overwrite. Then undo that and free another 8
	// MiB, so that the read cannot fail for lack of memory of its own.
	budget.AddTables(budget.Size())
	overwrite()
	budget.AddTables(-budget.Size() - 8<<20)
	if _, err := read(t, m, token); !errors.Is(err, snapshot.ErrNoMemory) {
		t.Errorf("reading the backup returned %v, want ErrNoMemory", err)
	}
}
