package workload

import (
	"fmt"
	"math/rand/v2"
)

// This file decides which record each benchmark request accesses. The skewed distributions first
// draw a popularity rank with drawZipf, where rank 0 is the most likely, and then map the rank to a
// record. Zipfian uses a fixed pseudorandom permutation, so that the popular records are not
// neighbors. Latest counts back from the newest record.

// Distribution determines how the record for each request is chosen.
type Distribution string

// The supported distributions.
const (
	Uniform Distribution = "uniform" // all records are equally likely
	Zipfian Distribution = "zipfian" // a few records, scattered over the key space, receive most requests
	Latest  Distribution = "latest"  // zipfian, with the newest record as the most popular
)

// ParseDistribution returns the distribution named s.
func ParseDistribution(s string) (Distribution, error) {
	switch d := Distribution(s); d {
	case Uniform, Zipfian, Latest:
		return d, nil
	}
	return "", fmt.Errorf("unknown distribution %q: use uniform, zipfian or latest", s)
}

// chooser draws record numbers from a distribution. It is not safe for concurrent use.
type chooser struct {
	kind Distribution
	rng  *rand.Rand
	// loaded is the initial number of records. The zipfian distribution chooses only among these
	// records, and the other distributions ignore the field.
	loaded  int64
	scatter permutation
}

func newChooser(d Distribution, rng *rand.Rand, loaded int64) *chooser {
	return &chooser{kind: d, rng: rng, loaded: loaded, scatter: newPermutation(loaded)}
}

// next returns a record number in [0, n), where n is the number of records that exist now,
// including those inserted during the run. n must be at least 1 and must not decrease between
// calls.
func (c *chooser) next(n int64) int64 {
	switch c.kind {
	case Zipfian:
		return c.scatter.apply(drawZipf(c.rng, c.loaded))
	case Latest:
		return n - 1 - drawZipf(c.rng, n)
	default:
		return c.rng.Int64N(n)
	}
}
