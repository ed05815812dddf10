package resp

import (
	"math"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// The expected strings were recorded from a real Redis server. For the first four, Redis prints
// more digits than are needed to identify the number.
func TestDoubles_AreFormattedLikeRedis(t *testing.T) {
	for text, want := range map[string]string{
		"1e23": "99999999999999990000000", "0.0973884263606608": "0.09738842636066081", "0.3689779797322221": "0.36897797973222213", "9e-265": "9.000000000000001e-265",
		"0.1": "0.1", "-1.5e300": "-1.5e+300", "5e-324": "5e-324", "1.7976931348623157e308": "1.7976931348623157e+308", "0.000001": "0.000001", "1e-7": "1e-7", "-0": "-0",
	} {
		v, _ := strconv.ParseFloat(text, 64)
		if got := string(AppendDouble(nil, v)); got != want {
			t.Errorf("AppendDouble(%s) = %s, want %s", text, got, want)
		}
	}
}

// Every float64 other than NaN, which ParseDouble rejects, must parse back from its formatted text
// unchanged. property.Check runs the function on 100 generated bit patterns.
func TestDoubles_RoundTrip(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		v := math.Float64frombits(rapid.Uint64().Draw(t, "bits"))
		if math.IsNaN(v) {
			return
		}
		text := AppendDouble(nil, v)
		if got, ok := ParseDouble(text); !ok || got != v {
			t.Fatalf("ParseDouble(%q) = %v, %v, want %v, true", text, got, ok, v)
		}
	})
}
