//go:build faketime

package main

import (
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/sim/seeded"
)

func init() { tasks["restart"] = restart }

// restart makes a run with seed 7, after a past that depends on the program's own seed.
func restart() {
	time.Sleep(rand.N(time.Millisecond))
	seeded.Restart(7)
	everything()
}
