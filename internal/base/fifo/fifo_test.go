package fifo

import (
	"slices"
	"testing"
)

func TestQueue_KeepsTheOrderAndReusesItsMemory(t *testing.T) {
	var q Queue[int]
	for i := range 5 {
		q.Push(i)
	}
	q.Remove(func(v int) bool { return v == 2 })
	if first, last := q.Pop(), q.PopNewest(); first != 0 || last != 4 || !slices.Equal(q.Items(), []int{1, 3}) {
		t.Errorf("Pop() = %d, PopNewest() = %d, Items() = %v, want 0, 4 and [1 3]", first, last, q.Items())
	}
	// An even number of rotations restores the order of the two remaining elements.
	cycle := func() {
		for range 100 {
			q.Push(q.Pop())
		}
	}
	if n := testing.AllocsPerRun(10, cycle); n != 0 || !slices.Equal(q.Items(), []int{1, 3}) {
		t.Errorf("cycling the queue allocated %v times and left %v, want 0 allocations and [1 3]", n, q.Items())
	}
}
