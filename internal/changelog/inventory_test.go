package changelog

import (
	"slices"
	"testing"
)

func TestReach_JoinsTheSpansOfNodesButNoGap(t *testing.T) {
	since, lacking := Reach(4, []Span{
		{0, 0, 50, 0}, {0, 60, 80, 700}, {0, 75, 99, 900}, // a gap from 50 to 60
		{1, 5, 20, 300}, {1, 20, 30, NoBaseSnapshot},
		{2, 0, 10, 0}, {2, 12, 12, NoBaseSnapshot},
	})
	if since != 700 || !slices.Equal(lacking, []int{2, 3}) {
		t.Errorf("since %d, lacking %v", since, lacking)
	}
}
