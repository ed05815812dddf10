package workload

import (
	"fmt"
	"math/rand/v2"
)

// Distribution is how the records for requests are chosen.
type Distribution string

// The distributions.
const (
	Uniform Distribution = "uniform" // all records are equally likely
	Zipfian Distribution = "zipfian" // a few records get most of the requests; their numbers look random
	Latest  Distribution = "latest"  // zipfian, with the newest record as the most popular
)

// ParseDistribution returns the distribution with the name s.
func ParseDistribution(s string) (Distribution, error) {
	switch d := Distribution(s); d {
	case Uniform, Zipfian, Latest:
		return d, nil
	}
	return "", fmt.Errorf("unknown distribution %q: use uniform, zipfian or latest", s)
}

// chooser chooses record numbers. It belongs to one goroutine.
type chooser struct {
	kind Distribution
	rng  *rand.Rand
	// Zipfian only: number of records loaded at the start. Only these are chosen.
	loaded  int64
	scatter permutation
}

func newChooser(d Distribution, rng *rand.Rand, loaded int64) *chooser {
	return &chooser{kind: d, rng: rng, loaded: loaded, scatter: newPermutation(loaded)}
}

// next chooses one of n ≥ 1 records. n never decreases.
func (c *chooser) next(n int64) int64 {
	switch c.kind {
	case Zipfian:
		return c.scatter.of(drawZipf(c.rng, c.loaded))
	case Latest:
		return n - 1 - drawZipf(c.rng, n)
	default:
		return c.rng.Int64N(n)
	}
}
