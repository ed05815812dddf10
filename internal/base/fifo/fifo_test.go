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
		t.Errorf("%d and %d were taken, and %v are left", first, last, q.Items())
	}
	flow := func() {
		for range 100 {
			q.Push(q.Pop())
		}
	}
	if n := testing.AllocsPerRun(10, flow); n != 0 || !slices.Equal(q.Items(), []int{1, 3}) {
		t.Errorf("%v allocations, and %v are left", n, q.Items())
	}
}
