//go:build faketime

package main

import (
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/sim/seeded"
)

func init() { tasks["restart"] = restart }

// restart tests that seeded.Restart makes a run independent of what came before it. It sleeps for a
// time that depends on the program's initial seed, switches to seed 7, and calls everything, which
// runs many goroutines and prints a hash of their events. The test expects the same hash for
// different initial seeds.
func restart() {
	time.Sleep(rand.N(time.Millisecond))
	seeded.Restart(7)
	everything()
}
