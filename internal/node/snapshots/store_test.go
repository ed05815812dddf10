package snapshots

import (
	"errors"
	"slices"
	"testing"
)

// These tests use helpers from harness_test.go. startedStore returns a Store that keeps two
// snapshots per partition on an in-memory file system. put writes a key to partition 0, which is
// Raft group 1, and indexesOnDisk lists the log indexes of that partition's snapshot files, newest
// first.

// The test makes three writes, at log indexes 1 to 3, and requests a snapshot twice after each.
// Only the first request may write a file, and only the two newest files must remain.
func TestStore_WritesOnlyAfterAChangeAndKeepsTheNewest(t *testing.T) {
	s := startedStore(t)
	for range 3 {
		put(t, s.Partitions, "key", "value")
		for _, changed := range []bool{true, false} {
			if bytes, err := s.Write(t.Context(), s.Partitions.OfGroup(1)); err != nil || (bytes > 0) != changed {
				t.Fatalf("Write with changed=%v returned %d bytes, error %v; want no error, and bytes "+
					"written only after a change", changed, bytes, err)
			}
		}
	}
	if got := indexesOnDisk(t, s); !slices.Equal(got, []uint64{3, 2}) || s.Newest(1) != 3 {
		t.Errorf("snapshot indexes = %v, Newest(1) = %d; want [3 2] and 3", got, s.Newest(1))
	}
}

// Drop must remove the replica's keys, its snapshots and its low watermark, the saved index up to
// which its log may be truncated.
func TestStore_DropRemovesAllReplicaState(t *testing.T) {
	s := startedStore(t)
	p := s.Partitions.OfGroup(1)
	put(t, s.Partitions, "key", "value")
	_, err := s.Write(t.Context(), p)
	// Give group 1 a low watermark at index 1, so that Drop has one to remove.
	check(t, errors.Join(err, s.saveLowWatermarks(map[uint32]uint64{1: 1})))
	check(t, s.Drop(p))
	if len(indexesOnDisk(t, s)) > 0 || s.Newest(1) > 0 || p.Table.Len() > 0 || len(s.Dir.LowWatermarks()) > 0 {
		t.Errorf("after Drop: snapshots %v, newest index %d, %d keys, low watermarks %v; want all empty",
			indexesOnDisk(t, s), s.Newest(1), p.Table.Len(), s.Dir.LowWatermarks())
	}
}
