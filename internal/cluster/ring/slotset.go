package ring

// SlotSet summarizes a set of hash slots in a single word. A proxy uses it, for example, to record
// which slots a client has written to. Each of the 64 bits represents 256 consecutive slots out of
// 16384, so the set may include more slots than were added to it: slots 300 to 600 set bits 1 and
// 2, which cover slots 256 to 767.
//
// A set of partition numbers would become outdated when a split moves slots to a new partition. A
// SlotSet does not, because a key's slot never changes.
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
