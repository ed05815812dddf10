package main

import (
	"fmt"
	"io"
	"testing"
)

func TestUsage_FailsForGrowthAndForMissingSamples(t *testing.T) {
	for goroutines, want := range map[float64]string{
		1100: "<nil>",
		1101: "go_goroutines: grown beyond the limit",
		0:    "go_goroutines: no samples",
	} {
		used := usage{{}, {}, {}}
		for _, r := range resources {
			used[1][r.name] = 1000
			used[2][r.name] = 1000
		}
		used[2]["go_goroutines"] = goroutines
		if got := fmt.Sprint(used.check(io.Discard)); got != want {
			t.Errorf("%v goroutines: %s", goroutines, got)
		}
	}
}
