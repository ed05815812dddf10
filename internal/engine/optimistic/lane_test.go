package optimistic

import (
	"slices"
	"testing"
)

func TestReadLane_BusyReadersShareFewerLanes(t *testing.T) {
	for _, c := range []struct {
		name      string
		busyReads int
		running   []int // the size of the batch in each executing lane
		waiting   int   // the number of jobs behind the first batch
		wantLanes []int // the lanes that the next reads may use
	}{
		{"a few reads take the first idle lane", readLanes, []int{1, 1, 1}, 0, []int{3}},
		{"many reads share one lane", readLanes, []int{20, 20}, 0, []int{0}},
		{"waiting reads count too", readLanes, []int{1}, 20, []int{0}},
		{"very many reads use another lane", readLanes, []int{readsPerLane}, 0, []int{1}},
		{"a low threshold", 1, []int{1, 1}, 0, []int{0}},
	} {
		ls := &lanes{busyReads: c.busyReads}
		for i, jobs := range c.running {
			ls.all[firstReadLane+i].executing.Store(true)
			ls.all[firstReadLane+i].lastTaken = jobs
		}
		ls.all[firstReadLane].waiting = make([]*job, c.waiting)
		for range readLanes {
			if got := ls.readLane() - firstReadLane; !slices.Contains(c.wantLanes, got) {
				t.Errorf("%s: read lane %d, want one of %v", c.name, got, c.wantLanes)
			}
		}
	}
}
