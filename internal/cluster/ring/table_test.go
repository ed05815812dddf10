package ring

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// For any choice of first slots, each slot must belong to the partition with the highest first slot
// that does not exceed it.
func TestTable_FollowsFromTheFirstSlots(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		firsts := rapid.SliceOfNDistinct(rapid.Uint16Range(1, Slots-1), 0, 40, rapid.ID).Draw(t, "firsts")
		// At random positions, insert the mandatory partition that starts at slot 0 and a partition
		// without slots.
		for _, first := range []uint16{0, NoSlots} {
			firsts = slices.Insert(firsts, rapid.IntRange(0, len(firsts)).Draw(t, "at"), first)
		}
		table, err := FromFirsts(len(firsts), firsts)
		if err != nil {
			t.Fatal(err)
		}
		if got := table.Firsts(); !slices.Equal(got, firsts) {
			t.Fatalf("Firsts() = %v, want %v", got, firsts)
		}
		for slot := range uint16(Slots) {
			want := -1
			for p, first := range firsts {
				if first <= slot && (want < 0 || first > firsts[want]) {
					want = p
				}
			}
			got := table.OfSlot(slot)
			if first, last := table.Range(got); got != want || slot < first || slot > last {
				t.Fatalf("OfSlot(%d) = %d (slots %d to %d), want %d", slot, got, first, last, want)
			}
		}
	})
}

func TestTable_InvalidFirstSlotsAreRejected(t *testing.T) {
	// Each case leaves slot 0 without a partition, starts two partitions at the same slot, or
	// starts one out of range.
	for _, firsts := range [][]uint16{{1}, {0, 0}, {0, 5, 5}, {0, Slots}, {NoSlots}} {
		if _, err := FromFirsts(len(firsts), firsts); err == nil {
			t.Errorf("FromFirsts(%v) succeeded, want an error", firsts)
		}
	}
	// The first three counts are out of range, and 3 does not match the length of the list.
	for _, n := range []int{-1, 0, Slots + 1, 3} {
		if _, err := FromFirsts(n, []uint16{0, 1}); err == nil {
			t.Errorf("FromFirsts(%d, two first slots) succeeded, want an error", n)
		}
	}
	// A nil list stands for an even table, both as an argument and as the result of Firsts.
	if table, err := FromFirsts(12, nil); err != nil || table.Len() != 12 || table.Firsts() != nil {
		t.Errorf("FromFirsts(12, nil) did not return an even table of 12 partitions (error: %v)", err)
	}
}

// BenchmarkPartitionOf compares a table lookup with computing the partition arithmetically, for
// keys that are spread over all slots.
func BenchmarkPartitionOf(b *testing.B) {
	keys := make([][]byte, 4096)
	for i := range keys {
		keys[i] = []byte{'k', 'e', 'y', ':', byte(rand.Uint32()), byte(rand.Uint32()), byte(rand.Uint32()), byte(rand.Uint32())}
	}
	b.Run("table", func(b *testing.B) {
		var table atomic.Pointer[Table]
		table.Store(Even(12))
		sum := 0
		for i := 0; b.Loop(); i++ {
			sum += table.Load().Of(keys[i%len(keys)])
		}
	})
	b.Run("computed", func(b *testing.B) {
		sum := 0
		parts := make([]*int, 12)
		for i := 0; b.Loop(); i++ {
			sum += int(Slot(keys[i%len(keys)])) * len(parts) / Slots
		}
	})
}
