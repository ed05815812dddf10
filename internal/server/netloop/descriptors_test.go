package netloop

import (
	"testing"
)

// The table maps the process's file descriptor limit (0 if unknown) to the expected division: the
// limit itself, the maximum number of clients, and the maximum number of lingering sockets, which
// are being closed. The remaining descriptors are reserved for the rest of the process.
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
