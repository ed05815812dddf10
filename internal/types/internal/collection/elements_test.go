package collection

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
)

// The sample function chooses distinct random indexes, for commands such as SRANDMEMBER with a
// positive count. It uses the command.Call only as a source of random numbers.
//
// Each call here chooses two of five numbers and passes them to the callback, so every number
// should appear in two fifths of the draws. The test allows a deviation of 10%.
func TestSample_EveryNumberIsEquallyLikely(t *testing.T) {
	const draws, size = 20_000, 5
	c := new(command.Call)
	var seen [size]int
	for range draws {
		sample(c, size, 2, func(i int) { seen[i]++ })
	}
	for i, n := range seen {
		if want := draws * 2 / size; n < want*9/10 || n > want*11/10 {
			t.Errorf("%d was drawn %d times, want about %d", i, n, want)
		}
	}
}
