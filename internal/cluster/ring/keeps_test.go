package ring

import "testing"

func TestSlot_ReadIsRejectedIfThePartitionHasSplit(t *testing.T) {
	before := Even(4)
	_, last := before.Range(1)
	now, err := before.Split(last, 4)
	if err != nil {
		t.Fatal(err)
	}
	for p, want := range []bool{true, false, true, true, false} {
		if got := Keeps(before, now, p); got != want {
			t.Errorf("after a split, Keeps(partition %d) = %v, want %v", p, got, want)
		}
		if p < before.Len() && !Keeps(before, before, p) {
			t.Errorf("without a split, Keeps(partition %d) = false, want true", p)
		}
	}
}
