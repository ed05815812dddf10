package netloop

import (
	"testing"
)

// The table maps the process's file descriptor limit (0 if unknown) to the expected division: the
// limit itself, the maximum number of clients, and the maximum number of lingering sockets, which
// are being closed. The remaining descriptors are reserved for the rest of the process.
func TestDivideDescriptors_LeavesDescriptorsToTheRestOfTheProcess(t *testing.T) {
	for limit, want := range map[int]Descriptors{
		0: {Lingering: maxLingering},
		// The reserve is capped at half of the limit, which leaves 10 for clients. In these rows,
		// lingering sockets get a quarter of the reserve, up to maxLingering.
		20: {20, 10, 2},
		// The reserve is minReserve, 64.
		200: {200, 136, 16},
		// The reserve is one eighth of the limit, 128.
		1024: {1024, 896, 32},
		// The reserve is maxReserve, 1024.
		1_048_576: {1_048_576, 1_047_552, 128},
	} {
		if got := DivideDescriptors(limit); got != want {
			t.Errorf("DivideDescriptors(%d) = %+v, want %+v", limit, got, want)
		}
	}
}
