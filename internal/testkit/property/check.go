package property

import (
	"flag"
	"sync"

	"pgregory.net/rapid"
)

var setDefaultSeed = sync.OnceFunc(func() {
	if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" {
		_ = seed.Set("1") // cannot fail for a valid number
	}
})

// Check is like rapid.Check, but the seed defaults to 1. It runs all 100 cases even in quick test
// runs, because 30 cases are not enough to catch a known bug.
func Check(t rapid.TB, property func(*rapid.T)) {
	t.Helper()
	setDefaultSeed()
	rapid.Check(t, property)
}
