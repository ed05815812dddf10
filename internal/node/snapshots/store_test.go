package snapshots

import (
	"errors"
	"slices"
	"testing"
)

func TestStore_WritesOnlyAfterAChangeAndKeepsTheNewest(t *testing.T) {
	s := begunStore(t)
	for range 3 {
		put(t, s.Partitions, "key", "value")
		for _, changed := range []bool{true, false} {
			if bytes, err := s.Write(t.Context(), s.Partitions.OfGroup(1)); err != nil || (bytes > 0) != changed {
				t.Fatalf("changed %v: %d bytes, %v", changed, bytes, err)
			}
		}
	}
	if got := indexesOnDisk(t, s); !slices.Equal(got, []uint64{3, 2}) || s.Newest(1) != 3 {
		t.Errorf("on disk: %v, newest: %d", got, s.Newest(1))
	}
}

func TestStore_DropLeavesNothingOfAReplica(t *testing.T) {
	s := begunStore(t)
	p := s.Partitions.OfGroup(1)
	put(t, s.Partitions, "key", "value")
	_, err := s.Write(t.Context(), p)
	check(t, errors.Join(err, s.saveLowWatermarks(map[uint32]uint64{1: 1})))
	check(t, s.Drop(p))
	if len(indexesOnDisk(t, s)) > 0 || s.Newest(1) > 0 || p.Table.Len() > 0 || len(s.Dir.LowWatermarks()) > 0 {
		t.Errorf("files %v, newest %d, %d keys, marks %v",
			indexesOnDisk(t, s), s.Newest(1), p.Table.Len(), s.Dir.LowWatermarks())
	}
}
