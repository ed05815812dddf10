package ring

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"
)

// Table maps each slot to its partition. A Table is immutable, so a split creates a new one.
//
// Each partition is a contiguous range of slots. Its first slot never changes, because a split
// assigns the upper part of the range to the new partition. A table is therefore fully described by
// the first slots of its partitions, and the order in which a node learns about splits does not
// matter.
type Table struct {
	// blocks holds the partition of each block of blockSlots slots, or the value mixed if the block
	// spans several partitions. Unlike bySlot, it is small enough to stay in the L1 cache of a busy
	// server.
	blocks [Slots / blockSlots]uint16
	bySlot [Slots]uint16
	ranges []slotRange // indexed by partition; first > last if it has no slots
}

const (
	blockSlots = 64
	mixed      = 1<<16 - 1 // marks a block that contains a partition boundary
)

type slotRange struct{ first, last uint16 }

// NoSlots is a placeholder for the first slot of a partition that has no slots, because this node
// has not yet learned about the split that created it.
const NoSlots = 1<<16 - 1

// MaxPartitions is the number of partitions that any cluster can reach by splitting.
const MaxPartitions = 1024

// MaxPartitionsFor returns the maximum number of partitions for a cluster that was created with the
// given initial number. The result is initial rounded up to a power of two, or MaxPartitions if
// that is larger.
func MaxPartitionsFor(initial int) int { return max(MaxPartitions, 1<<bits.Len(uint(initial-1))) }

// Even returns a table that divides the slots among n partitions in ascending order, with sizes
// that differ by at most one. Every cluster starts with such a table. n must be in the range [1,
// Slots].
func Even(n int) *Table {
	t, err := tableOf(EvenFirsts(n))
	if err != nil {
		panic(err) // n is out of range
	}
	return t
}

// EvenFirsts returns the first slot of each partition in Even(n). Partition p starts at the lowest
// slot s for which s·n/Slots = p.
func EvenFirsts(n int) []uint16 {
	firsts := make([]uint16, n)
	for p := range firsts {
		// This is p·Slots/n, rounded up.
		firsts[p] = uint16((p*Slots + n - 1) / n)
	}
	return firsts
}

// FromFirsts returns a table of n partitions in which partition p starts at slot firsts[p]. The
// slots need not be in ascending order. If firsts is empty, the result is Even(n).
func FromFirsts(n int, firsts []uint16) (*Table, error) {
	switch {
	case n < 1 || n > Slots:
		return nil, fmt.Errorf("invalid number of partitions %d: must be between 1 and %d", n, Slots)
	case len(firsts) == 0:
		return Even(n), nil
	case len(firsts) != n:
		return nil, fmt.Errorf("slot table lists the first slots of %d partitions, expected %d", len(firsts), n)
	}
	return tableOf(firsts)
}

// tableOf builds the table in which partition p starts at slot firsts[p] and extends up to the next
// higher first slot. It fails if a slot would belong to no partition or to several.
func tableOf(firsts []uint16) (*Table, error) {
	t := &Table{ranges: make([]slotRange, len(firsts))}
	var order []int // partitions that have slots, to be sorted by first slot
	for p, first := range firsts {
		switch {
		case first < Slots:
			order = append(order, p)
		case first == NoSlots:
			t.ranges[p] = slotRange{1, 0}
		default:
			return nil, fmt.Errorf("partition %d starts at slot %d, which is out of range", p, first)
		}
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(firsts[a], firsts[b]) })
	if len(order) == 0 || firsts[order[0]] != 0 {
		return nil, errors.New("no partition contains slot 0")
	}
	for i, p := range order {
		end := Slots
		if i+1 < len(order) {
			end = int(firsts[order[i+1]])
		}
		if int(firsts[p]) == end {
			return nil, fmt.Errorf("two partitions start at slot %d", end)
		}
		t.ranges[p] = slotRange{firsts[p], uint16(end - 1)}
		for slot := int(firsts[p]); slot < end; slot++ {
			t.bySlot[slot] = uint16(p)
		}
	}
	for i := range t.blocks {
		t.blocks[i] = t.bySlot[i*blockSlots]
		// Partitions are contiguous, so comparing the block's first and last slots is enough.
		if t.blocks[i] != t.bySlot[(i+1)*blockSlots-1] {
			t.blocks[i] = mixed
		}
	}
	return t, nil
}

// Len returns the number of partitions.
func (t *Table) Len() int { return len(t.ranges) }

// Of returns the partition of a key, which must be in its stored form (see package database).
func (t *Table) Of(key []byte) int {
	if len(t.ranges) == 1 { // no need to compute the checksum
		return 0
	}
	return t.OfSlot(Slot(key))
}

// OfSlot returns the partition that owns slot, which must be less than Slots.
func (t *Table) OfSlot(slot uint16) int {
	slot &= Slots - 1 // eliminates the bounds checks below
	if p := t.blocks[slot/blockSlots]; p != mixed {
		return int(p)
	}
	return int(t.bySlot[slot])
}

// Range returns the first and last slots of partition p. If the partition has no slots, first is
// greater than last.
func (t *Table) Range(p int) (first, last uint16) { return t.ranges[p].first, t.ranges[p].last }

// Middle returns the slot at which to split partition p into two halves.
func (t *Table) Middle(p int) uint16 {
	first, last := t.Range(p)
	return uint16((int(first) + int(last) + 1) / 2)
}

// Firsts returns the first slot of each partition, or nil if the table is equal to Even(t.Len()).
func (t *Table) Firsts() []uint16 {
	if firsts := t.firsts(); !slices.Equal(firsts, EvenFirsts(len(firsts))) {
		return firsts
	}
	return nil
}

func (t *Table) firsts() []uint16 {
	firsts := make([]uint16, len(t.ranges))
	for p, r := range t.ranges {
		firsts[p] = r.first
		if r.first > r.last {
			firsts[p] = NoSlots
		}
	}
	return firsts
}

// Split returns the table that results from a split. The partition that owns the slot "at" gives up
// that slot and all higher ones to a new partition, whose number is "into". If t already contains
// this split, Split returns t.
func (t *Table) Split(at uint16, into int) (*Table, error) {
	if into < t.Len() && t.ranges[into].first == at && at <= t.ranges[into].last {
		return t, nil
	}
	firsts := t.firsts()
	// Splits may be learned out of order, so add placeholders for any partitions that are still
	// unknown.
	for len(firsts) <= into {
		firsts = append(firsts, NoSlots)
	}
	if firsts[into] != NoSlots {
		return nil, fmt.Errorf("partition %d already starts at slot %d and cannot be split off at slot %d",
			into, firsts[into], at)
	}
	firsts[into] = at
	return tableOf(firsts)
}
