package store

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// These tests cover FLUSHDB. ClearDatabaseLocked only hides a database's keys, and they are purged
// (freed) later, one segment (page of hash buckets) at a time; see flush.go. Stats.Data, the size
// of the visible keys, therefore drops immediately. Stats.Bytes, the memory actually allocated,
// catches up after the purge, which FreeGarbage runs to completion.
//
// putList(table, key, n) stores a list of n 1000-byte elements in database 0, and mustCheck
// verifies the table's invariants.

// fillDatabase writes n keys to database db, numbered consecutively starting at first.
func fillDatabase(table *Table, db, first, n int) {
	for i := range n {
		put(table, string(database.AppendKey(nil, db, counterKey(first+i))), pattern(100), Meta{})
	}
}

func flushDatabase(table *Table, db int) {
	table.LockAll()
	defer table.UnlockAll()
	table.ClearDatabaseLocked(db)
}

func TestClearDatabase_LowersDataImmediatelyAndFreesMemoryLater(t *testing.T) {
	table, mem := newTable(t, Options{})
	fillDatabase(table, 1, 0, 5000)
	fillDatabase(table, 0, 0, 20_000)
	putList(table, "list", 5000)
	// Database 0 holds the list and four fifths of the strings, so flushing it must hide more than
	// two thirds of the data without freeing any memory yet.
	before := table.Stats()
	flushDatabase(table, 0)
	mustCheck(t, table)
	if got := table.Stats(); got.Bytes != before.Bytes || got.Data > before.Data/3 || got.Kinds[KindList] != 0 {
		t.Errorf("flush changed the stats from %+v to %+v, want the same Bytes, much less "+
			"Data and no list", before, got)
	}

	// A view is a point-in-time image of the table, into which writers copy entries before changing
	// them. mem.saved counts those bytes. The purge must not copy the surviving keys into a view
	// that was opened after the flush.
	view := table.NewView()
	defer view.Close()
	if !mem.AwaitsPurge() {
		t.Fatal("AwaitsPurge() = false after a flush, want true")
	}
	table.FreeGarbage()
	mustCheck(t, table)
	if got := table.Stats(); mem.AwaitsPurge() || got.Bytes != got.Data || mem.saved.Load() != 0 {
		t.Errorf("after the purge, stats are %+v and %d bytes are saved for the view; want no garbage and 0 bytes",
			got, mem.saved.Load())
	}
}

// Inserting a key purges its segment, so flushed keys must not pile up even if Sweep never runs.
func TestClearDatabase_RepeatedFlushesUseBoundedMemoryWithoutSweep(t *testing.T) {
	table, _ := newTable(t, Options{})
	fillDatabase(table, 0, 0, 5000)
	before := table.Bytes()
	for round := range 200 {
		fillDatabase(table, 1, 500*round, 500)
		flushDatabase(table, 1)
	}
	if got := table.Bytes(); got > 2*before {
		t.Errorf("table grew from %d to %d bytes, want at most double", before, got)
	}
}

// An Undo saves a key's state so that a write can be rolled back. Here the write triggers the purge
// of a flushed list with the same key. Rolling back the write must neither bring the list back nor
// leak its memory.
func TestUndo_DoesNotRestoreThePurgedValueOfAKey(t *testing.T) {
	table, _ := newTable(t, Options{})
	fillDatabase(table, 1, 0, 100)
	putList(table, "list", 5000)
	flushDatabase(table, 0)
	withKey(table, "list", func(s *Stripe, h uint64, key []byte) {
		var u Undo
		u.Save(s, h, key)
		s.Put(h, key, nil, Meta{})
		u.Restore()
	})
	table.FreeGarbage()
	if got := table.Stats(); got.Entries != 100 || got.Bytes != got.Data {
		t.Errorf("stats after the rollback = %+v, want 100 entries and no leaked nodes", got)
	}
}

func TestClearDatabase_KeysStayFlushedWhenTheirSegmentSplits(t *testing.T) {
	table, _ := newTable(t, Options{shape: tiny()}) // tiny segments split without being purged first
	fillDatabase(table, 0, 0, 100)
	fillDatabase(table, 1, 0, 100)
	flushDatabase(table, 0)
	// Add enough keys to another database to split the segments that hold the flushed keys.
	fillDatabase(table, 1, 100, 1000)
	mustCheck(t, table)
	if _, found := get(table, string(counterKey(0))); found {
		t.Error("a flushed key became visible again after its segment split")
	}
}
