package snapshots

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// A backup needs a snapshot of a partition at its current log index. OpenForBackup may reuse an
// existing snapshot file, but only if that file is at exactly that index. Otherwise it must write a
// temporary one.
//
// startedStore returns a snapshot Store for empty partitions on an in-memory file system. put
// writes a key to partition 0, which is Raft group 1, and so advances its index by one. check fails
// the test on an error.
func TestStore_BackupIncludesAllWritesBeforeItStarted(t *testing.T) {
	s := startedStore(t)
	p := s.Partitions.OfGroup(1)
	checkBackup := func(index uint64) {
		t.Helper()
		// Capture returns the partition's current index in m, and a point-in-time view of its keys.
		// NoSnapshot forces a capture even if nothing has changed.
		m, view := p.Capture(partition.NoSnapshot)
		defer view.Close()
		file, info, err := s.OpenForBackup(t.Context(), m, view)
		check(t, err)
		check(t, file.Close())
		if info.Index != index {
			t.Errorf("OpenForBackup at index %d returned a snapshot at index %d, want the same index",
				index, info.Index)
		}
	}
	// The four checks cover a partition with no snapshot, a current snapshot, an outdated snapshot,
	// and a current snapshot again.
	for index := uint64(1); index <= 2; index++ {
		put(t, s.Partitions, "key", "value")
		checkBackup(index)
		_, err := s.Write(t.Context(), p)
		check(t, err)
		checkBackup(index)
	}
}
