//go:build simulated

package threshold

import "math/rand/v2"

// Vary returns either n or 1, depending on the simulation's seed.
func Vary(n int) int {
	if rand.IntN(2) == 0 {
		return 1
	}
	return n
}
