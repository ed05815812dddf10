package snapshot

import (
	"context"
	"runtime"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests Meta.State, the opaque replicated data (such as a Raft group's members) that a
// snapshot stores in addition to its entries, which are the keys and values.
//
// In these tests, write stores a snapshot on an in-memory file system. testMeta(g, i) describes the
// snapshot of group g at log index i, withState(m, n) adds n bytes of state to it, and numbered(n)
// supplies n entries. assertNames checks that the directory contains exactly the listed files.

// List must stay cheap, because it is called for all groups after every snapshot.
func TestState_ListDoesNotReadTheState(t *testing.T) {
	fs := newMem(t)
	write(t, fs, withState(testMeta(0, 7), 1<<20), nil)
	write(t, fs, withState(testMeta(1, 9), 10), numbered(9))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	infos, err := List(fs, testDir)
	runtime.ReadMemStats(&after)
	check(t, err)
	if len(infos) != 2 || infos[0].Err != nil || infos[0].State != nil || infos[1].State != nil || infos[1].Entries != 9 {
		t.Errorf("List() = %+v, want two valid snapshots without State", infos)
	}
	if got := after.TotalAlloc - before.TotalAlloc; got > 100_000 {
		t.Errorf("List allocated %d bytes, want at most 100,000", got)
	}
}

// The meta group is group 0. Its snapshots have state but no entries, and pruning and fallback must
// work for them as for any other group.
func TestState_MetaGroupWorksLikeAnyOther(t *testing.T) {
	fs := newMem(t)
	// The state's length equals the index, so the length identifies the snapshot.
	meta := func(index uint64) Meta { return withState(testMeta(0, index), int(index)) }
	for _, i := range []uint64{5, 10, 20} {
		info := write(t, fs, meta(i), nil)
		if info.Path != pathOf(0, i) || info.Entries != 0 {
			t.Errorf("Write() = %+v, want path %s and no entries", info, pathOf(0, i))
		}
	}
	write(t, fs, testMeta(1, 3), numbered(3))
	// Keep the two newest snapshots of group 0. The log may then be truncated up to the older one.
	check(t, Prune(fs, testDir, 0, 2, fs.Remove))
	assertNames(t, fs, FileName(0, 10), FileName(0, 20), FileName(1, 3))
	infos, err := List(fs, testDir)
	check(t, err)
	if got := JoinIndex(infos, 0, 2); got != 10 {
		t.Errorf("JoinIndex() = %d, want 10", got)
	}
	// Corrupt the newest snapshot. Open, the callback that receives a snapshot's state before its
	// entries, must see only the state from index 10. MustReach, the index up to which the log must
	// then be replayed, must still be 20.
	flipBit(t, fs, pathOf(0, 20))
	var states []int
	loaded, err := LoadAll(context.Background(), fs, testDir, []uint32{0, 1}, LoadOptions{Open: func(m Meta) (Sink, error) {
		if m.Group == 0 {
			states = append(states, len(m.State))
		}
		return Each(func(*store.Entry) error { return nil }), nil
	}})
	check(t, err)
	if l := loaded[0]; l.Group != 0 || l.Meta.Index != 10 || l.MustReach != 20 || len(l.Problems) != 1 || !slices.Equal(states, []int{10}) {
		t.Errorf("LoadAll() = %+v with state sizes %v, want a fallback from index 20 to 10 and sizes [10]", l, states)
	}
}

func TestState_CorruptStateIsDetectedBeforeOpen(t *testing.T) {
	fs := newMem(t)
	write(t, fs, withState(testMeta(1, 10), 100), numbered(10))
	info := write(t, fs, withState(testMeta(1, 20), 100), numbered(20))
	b := readFile(t, fs, info.Path)
	// Flip a bit in the middle of the 100-byte state, which is the body of the first block.
	b[headerBytes+blockHeaderBytes+50] ^= 1
	writeFileBytes(t, fs, info.Path, b)
	// ts records each call to Open. It must never be called with the corrupt state.
	var ts fakeTables
	loaded, err := LoadAll(context.Background(), vfs.FS(fs), testDir, []uint32{1}, LoadOptions{Open: ts.open})
	check(t, err)
	if l := loaded[0]; l.Meta.Index != 10 || len(l.Meta.State) != 100 || len(l.Problems) != 1 || len(ts.opened) != 1 {
		t.Errorf("LoadAll() = %+v with %d calls to Open, want a fallback to index 10 with one call",
			l, len(ts.opened))
	}
}
