package property

import (
	"flag"
	"sync"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/verify/suite"
)

var setDefaults = sync.OnceFunc(func() {
	replaceDefault("rapid.seed", "0", "1")
	replaceDefault("rapid.checks", "100", suite.Size("30", "100"))
})

// replaceDefault sets a flag of package rapid that still has its default value.
func replaceDefault(name, theirs, ours string) {
	if value := flag.Lookup(name).Value; value.String() == theirs {
		_ = value.Set(ours) // a valid number
	}
}

// Check is rapid.Check with the seed 1, and with 30 cases in the quick form. Rapid's flags override both.
func Check(t rapid.TB, property func(*rapid.T)) {
	t.Helper()
	setDefaults()
	rapid.Check(t, property)
}
