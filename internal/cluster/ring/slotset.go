package ring

// SlotSet is a coarse set of slots in which each bit represents 256 consecutive slots, so it may
// include more slots than were added to it. Unlike a set of partitions, it keeps its meaning after
// a split.
type SlotSet uint64

const (
	// AllSlots contains every slot.
	AllSlots    = ^SlotSet(0)
	slotsPerBit = Slots / 64
)

// Has reports whether the set contains the slot.
func (s SlotSet) Has(slot int) bool { return s>>(slot/slotsPerBit)&1 != 0 }

// SlotSet returns the smallest set that contains all slots of partition p.
func (t *Table) SlotSet(p int) SlotSet {
	first, last := t.Range(p)
	// Take all bits from the first slot's bit upward, and clear those above the last slot's bit.
	return AllSlots << (first / slotsPerBit) &^ (AllSlots << (last/slotsPerBit + 1))
}
