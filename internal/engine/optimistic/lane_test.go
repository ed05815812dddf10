package optimistic

import (
	"slices"
	"testing"
)

func TestReadLane_BusyReadersShareFewerLanes(t *testing.T) {
	for _, c := range []struct {
		name      string
		busyReads int
		running   []int32 // the size of the batch in each executing lane
		wantLanes []int   // the lanes that the next reads may use
	}{
		{"a few reads take the first idle lane", readLanes, []int32{1, 1, 1}, []int{3}},
		{"many reads share two lanes", readLanes, []int32{20, 20}, []int{0, 1}},
		{"very many reads use another lane", readLanes, []int32{readsPerLane, 1}, []int{2}},
		{"a low threshold", 1, []int32{1, 1}, []int{0, 1}},
	} {
		ls := &lanes{busyReads: c.busyReads}
		for i, jobs := range c.running {
			ls.all[firstReadLane+i].executing.Store(true)
			ls.all[firstReadLane+i].lastTaken.Store(jobs)
		}
		for range readLanes {
			if got := ls.readLane() - firstReadLane; !slices.Contains(c.wantLanes, got) {
				t.Errorf("%s: read lane %d, want one of %v", c.name, got, c.wantLanes)
			}
		}
	}
}
