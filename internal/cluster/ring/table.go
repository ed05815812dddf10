package ring

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"
)

// Table maps each slot to its partition. It never changes: a split makes a new one.
//
// Every partition is one range of slots, and keeps its first slot for ever, because a split gives
// the upper part of a partition to a new one. So a table is described by the first slots, and it
// does not matter in which order a node hears of splits.
type Table struct {
	// blocks has the partition of each blockSlots slots, or mixed. Unlike of, it stays in the
	// processor's first cache while a server works.
	blocks [Slots / blockSlots]uint16
	of     [Slots]uint16
	ranges []slotRange // index: partition; empty ones have first > last
}

const (
	blockSlots = 64
	mixed      = 1<<16 - 1 // a block with a border between partitions
)

type slotRange struct{ first, last uint16 }

// NoSlots is the first slot of a partition that has none, because this node has not heard of its split yet.
const NoSlots = 1<<16 - 1

// MaxPartitions is the number of partitions to which splits can bring any cluster.
const MaxPartitions = 1024

// MaxPartitionsFor returns the most partitions that a cluster can ever have if it began with founding ones:
// MaxPartitions, or the next power of two.
func MaxPartitionsFor(founding int) int { return max(MaxPartitions, 1<<bits.Len(uint(founding-1))) }

// Even returns the table of n partitions of the same size in ascending order, 1 ≤ n ≤ Slots. Their
// sizes differ by at most one. Every cluster begins with it.
func Even(n int) *Table {
	t, err := tableOf(EvenFirsts(n))
	if err != nil {
		panic(err) // n is out of range
	}
	return t
}

// EvenFirsts returns the first slots of Even(n). Partition p begins at the first slot s with s·n/Slots = p.
func EvenFirsts(n int) []uint16 {
	firsts := make([]uint16, n)
	for p := range firsts {
		firsts[p] = uint16((p*Slots + n - 1) / n)
	}
	return firsts
}

// FromFirsts returns the table of n partitions of which p begins at slot firsts[p], in any order.
// Without firsts it is Even(n).
func FromFirsts(n int, firsts []uint16) (*Table, error) {
	switch {
	case n < 1 || n > Slots:
		return nil, fmt.Errorf("%d partitions: 1 to %d are possible", n, Slots)
	case len(firsts) == 0:
		return Even(n), nil
	case len(firsts) != n:
		return nil, fmt.Errorf("the first slots of %d partitions, not of %d", len(firsts), n)
	}
	return tableOf(firsts)
}

func tableOf(firsts []uint16) (*Table, error) {
	t := &Table{ranges: make([]slotRange, len(firsts))}
	var order []int // of the partitions with slots
	for p, first := range firsts {
		switch {
		case first < Slots:
			order = append(order, p)
		case first == NoSlots:
			t.ranges[p] = slotRange{1, 0}
		default:
			return nil, fmt.Errorf("partition %d begins at slot %d", p, first)
		}
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(firsts[a], firsts[b]) })
	if len(order) == 0 || firsts[order[0]] != 0 {
		return nil, errors.New("no partition has slot 0")
	}
	for i, p := range order {
		end := Slots
		if i+1 < len(order) {
			end = int(firsts[order[i+1]])
		}
		if int(firsts[p]) == end {
			return nil, fmt.Errorf("two partitions begin at slot %d", end)
		}
		t.ranges[p] = slotRange{firsts[p], uint16(end - 1)}
		for slot := int(firsts[p]); slot < end; slot++ {
			t.of[slot] = uint16(p)
		}
	}
	for i := range t.blocks {
		t.blocks[i] = t.of[i*blockSlots]
		if t.blocks[i] != t.of[(i+1)*blockSlots-1] {
			t.blocks[i] = mixed
		}
	}
	return t, nil
}

// Len returns the number of partitions.
func (t *Table) Len() int { return len(t.ranges) }

// Of returns the partition of a stored key (package database).
func (t *Table) Of(key []byte) int {
	if len(t.ranges) == 1 { // saves the checksum
		return 0
	}
	return t.OfSlot(Slot(key))
}

// OfSlot returns the partition of a slot, slot < Slots.
func (t *Table) OfSlot(slot uint16) int {
	slot &= Slots - 1 // saves the checks of the indexes
	if p := t.blocks[slot/blockSlots]; p != mixed {
		return int(p)
	}
	return int(t.of[slot])
}

// Range returns the first and the last slot of a partition; first is greater than last if it has none.
func (t *Table) Range(p int) (first, last uint16) { return t.ranges[p].first, t.ranges[p].last }

// Middle returns the slot at which a partition splits into halves.
func (t *Table) Middle(p int) uint16 {
	first, last := t.Range(p)
	return uint16((int(first) + int(last) + 1) / 2)
}

// Firsts returns the first slot of each partition, or nil if the table is Even.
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

// Split returns the table after partition into was split off at slot at: it has the slots from
// there to the end of the partition that had them. A table that has this split already is returned itself.
func (t *Table) Split(at uint16, into int) (*Table, error) {
	if into < t.Len() && t.ranges[into].first == at && at <= t.ranges[into].last {
		return t, nil
	}
	firsts := t.firsts()
	for len(firsts) <= into {
		firsts = append(firsts, NoSlots)
	}
	if firsts[into] != NoSlots {
		return nil, fmt.Errorf("partition %d begins at slot %d, not %d", into, firsts[into], at)
	}
	firsts[into] = at
	return tableOf(firsts)
}
