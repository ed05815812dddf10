//go:build faketime

package main

import (
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/sim/seeded"
)

func init() { tasks["restart"] = restart }

// restart does some work that depends on the program's own seed, and then runs everything with seed 7.
func restart() {
	time.Sleep(rand.N(time.Millisecond))
	seeded.Restart(7)
	everything()
}
