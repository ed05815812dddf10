package status

import (
	"encoding/json"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// Unless it was truncated, the output of Ranges must expand to exactly the numbers that were passed
// in.
func TestRanges_ExpandToTheOriginalNumbers(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		numbers := rapid.SliceOfNDistinct(rapid.IntRange(0, 30), 0, 31, rapid.ID).Draw(t, "numbers")
		// Ranges requires ascending input.
		sorted := []int{}
		for i := range 31 {
			for _, p := range numbers {
				if p == i {
					sorted = append(sorted, i)
				}
			}
		}
		text := Ranges(sorted)
		if strings.HasSuffix(text, "…") {
			return
		}
		// Expand each part, such as "3" or "7–12", and compare it with the next numbers of the
		// input.
		matched := 0
		for part := range strings.SplitSeq(text, ", ") {
			from, to, isRange := strings.Cut(part, "–")
			// Empty input yields a single empty part.
			if from == "" {
				continue
			}
			if !isRange {
				to = from
			}
			var first, last int
			if json.Unmarshal([]byte(from), &first) != nil || json.Unmarshal([]byte(to), &last) != nil {
				t.Fatalf("Ranges(%v) = %q, which cannot be parsed", sorted, text)
			}
			for n := first; n <= last; n++ {
				if matched == len(sorted) || sorted[matched] != n {
					t.Fatalf("Ranges(%v) = %s, which expands to different numbers", sorted, text)
				}
				matched++
			}
		}
		if matched != len(sorted) {
			t.Fatalf("Ranges(%v) = %s, which omits some numbers", sorted, text)
		}
	})
}

func TestByteSize_UsesBinaryUnits(t *testing.T) {
	for n, want := range map[float64]string{0: "0 B", 1023: "1023 B", 1536: "1.5 KiB", 250 << 20: "250 MiB"} {
		if got := ByteSize(n); got != want {
			t.Errorf("ByteSize(%v) = %s, want %s", n, got, want)
		}
	}
}
