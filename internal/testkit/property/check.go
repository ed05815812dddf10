package property

import (
	"flag"
	"sync"

	"pgregory.net/rapid"
)

// setDefaultSeed replaces rapid's default seed of 0, which selects a random seed, with 1. Runs are
// then repeatable, so an unrelated change does not fail because it happened to hit a rare existing
// bug. A seed set with -rapid.seed or RAPID_SEED is left alone.
var setDefaultSeed = sync.OnceFunc(func() {
	if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" {
		_ = seed.Set("1") // cannot fail for a valid number
	}
})

// Check tests property against randomly generated inputs, like rapid.Check, but the seed defaults
// to 1. Unlike other randomized tests, it does not reduce the number of cases in quick test runs:
// it keeps rapid's default of 100, because 30 cases are not enough to catch a known bug.
func Check(t rapid.TB, property func(*rapid.T)) {
	t.Helper()
	setDefaultSeed()
	rapid.Check(t, property)
}
