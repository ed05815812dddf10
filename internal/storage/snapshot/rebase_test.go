package snapshot

import (
	"context"
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests Rebase, a repair operation that copies a snapshot's data into a new snapshot at a
// later log index. In these tests, testMeta(g, i) describes the snapshot of Raft group g at index
// i, write stores a snapshot on an in-memory file system, and collect loads one back.

// Rebase copies a snapshot at log index 700 to index 900 and a new term. The group's state and all
// entries, including an expiry time and a kind, must be unchanged.
func TestRebase_MovesTheSameStateToALaterIndex(t *testing.T) {
	fs := newMem(t)
	// The source has 700 small entries and 200,000 bytes of state, which is the group's replicated
	// data other than its keys.
	src := numbered(700)
	// Set the two optional fields. The expiry time is after testMeta's timestamp, so the entry is
	// not omitted.
	src.all[3].ExpireAt, src.all[4].Kind = 5_000_000, 2
	want := append([]store.Entry(nil), src.all...)
	from := write(t, fs, withState(testMeta(1, 700), 200_000), src)
	to := testMeta(1, 900)
	to.Term = 8
	info, err := Rebase(context.Background(), fs, testDir, from.Path, to)
	check(t, err)
	m, got, err := collect(fs, info.Path)
	check(t, err)
	// The result must have the new index and term, but the source's entries and state.
	to.Entries = 700
	to.State = from.State
	if !equalMeta(m, to) || !equalEntries(got, want) {
		t.Errorf("rebased snapshot = %+v with %d entries, want %+v with the original entries", m, len(got), to)
	}
}

// An empty path means that there is no snapshot to copy, so the result has the requested index and
// no entries.
func TestRebase_EmptyPathWritesEmptySnapshot(t *testing.T) {
	fs := newMem(t)
	info, err := Rebase(context.Background(), fs, testDir, "", testMeta(1, 900))
	check(t, err)
	if m, got, err := collect(fs, info.Path); err != nil || m.Index != 900 || len(got) != 0 {
		t.Errorf("rebased snapshot = %+v with %d entries, error %v; want an empty snapshot at index 900",
			m, len(got), err)
	}
}

// The corruption is in the middle of the source, so Rebase discovers it only after it has started
// to write the new file.
func TestRebase_CorruptSourcePublishesNothing(t *testing.T) {
	fs := newMem(t)
	// 700 random values of 1000 bytes fill several blocks. flipBit corrupts the middle of the file.
	from := write(t, fs, testMeta(1, 700), incompressible(700, 1000, 1))
	flipBit(t, fs, from.Path)
	if _, err := Rebase(context.Background(), fs, testDir, from.Path, testMeta(1, 900)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Rebase() = %v, want ErrCorrupt", err)
	}
	// The directory must contain only the source, with no new or temporary file.
	assertNames(t, fs, FileName(1, 700))
}
