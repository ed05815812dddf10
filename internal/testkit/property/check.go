package property

import (
	"flag"
	"sync"

	"pgregory.net/rapid"
)

var setDefaultSeed = sync.OnceFunc(func() {
	if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" {
		_ = seed.Set("1") // a valid number
	}
})

// Check is rapid.Check with the seed 1, unless rapid's flag names another. The quick form has all
// 100 cases too, because 30 miss a known bug.
func Check(t rapid.TB, property func(*rapid.T)) {
	t.Helper()
	setDefaultSeed()
	rapid.Check(t, property)
}
