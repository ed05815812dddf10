package netloop

import (
	"testing"
)

func TestDivideDescriptors_LeavesDescriptorsToTheRestOfTheProcess(t *testing.T) {
	for limit, want := range map[int]Descriptors{
		0:         {Lingering: maxLingering},
		20:        {20, 10, 2},
		200:       {200, 136, 16},
		1024:      {1024, 896, 32},
		1_048_576: {1_048_576, 1_047_552, 128},
	} {
		if got := DivideDescriptors(limit); got != want {
			t.Errorf("DivideDescriptors(%d) = %+v, want %+v", limit, got, want)
		}
	}
}
