package collection

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
)

// Each call to sample chooses two of five numbers, so every number should appear in two fifths of
// the draws. The test allows a deviation of 10%.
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
