package ring

// SlotSet is a superset of some slots. Each bit stands for 256 consecutive slots. Unlike a set of
// partitions, it keeps its meaning after a split.
type SlotSet uint64

const (
	// AllSlots contains every slot.
	AllSlots    = ^SlotSet(0)
	slotsPerBit = Slots / 64
)

// Has reports whether the set contains a slot.
func (s SlotSet) Has(slot int) bool { return s>>(slot/slotsPerBit)&1 != 0 }

// SlotSet returns the smallest set with all slots of a partition.
func (t *Table) SlotSet(p int) SlotSet {
	first, last := t.Range(p)
	return AllSlots << (first / slotsPerBit) &^ (AllSlots << (last/slotsPerBit + 1))
}
