package vfs

import (
	"path/filepath"
	"testing"
)

// A restarted process compares the CacheID of its lock file with the previous one, to learn whether
// unsynced writes are still in the page cache. Locking the file again must not change the ID, but
// replacing the file must.
func TestCacheID_SurvivesALockButNotACopy(t *testing.T) {
	name := filepath.Join(t.TempDir(), "LOCK")
	idAtStart := func() string {
		lock, err := OS().Lock(name)
		if err != nil {
			t.Fatal(err)
		}
		defer lock.Close()
		return OS().CacheID(name)
	}
	first := idAtStart()
	if second := idAtStart(); first == "" || second != first {
		t.Errorf("CacheID = %q and then %q, want the same non-empty ID twice", first, second)
	}
	if err := ReplaceFile(OS(), name, ""); err != nil {
		t.Fatal(err)
	}
	if idAtStart() == first {
		t.Errorf("CacheID of a copy = %q, want it to differ from the original's", first)
	}
}
