package snapshots

import "testing"

func TestStore_BackupIsNotOlderThanItsBeginning(t *testing.T) {
	for newest := range uint64(5) {
		for applied := uint64(1); applied < 5; applied++ {
			if got := servesAsBackup(newest, applied); got != (newest == applied) {
				t.Errorf("a snapshot at %d serves as the backup at %d: %v", newest, applied, got)
			}
		}
	}
}
