package ring

import "testing"

// Keeps tells a reader whether a partition owns the same hash slots in two versions of the slot
// table. If it does not, the key may have moved during the read, and the value may be stale.
//
// The test divides the slots evenly among partitions 0 to 3, and then splits the last slot of
// partition 1 off into a new partition 4. Keeps must return false for those two partitions and true
// for all others.
func TestSlot_ReadIsRejectedIfThePartitionHasSplit(t *testing.T) {
	before := Even(4)
	_, last := before.Range(1)
	now, err := before.Split(last, 4)
	if err != nil {
		t.Fatal(err)
	}
	// The slice is indexed by partition: 1 has lost a slot, and 4 is new.
	for p, want := range []bool{true, false, true, true, false} {
		if got := Keeps(before, now, p); got != want {
			t.Errorf("after a split, Keeps(partition %d) = %v, want %v", p, got, want)
		}
		if p < before.Len() && !Keeps(before, before, p) {
			t.Errorf("without a split, Keeps(partition %d) = false, want true", p)
		}
	}
}
