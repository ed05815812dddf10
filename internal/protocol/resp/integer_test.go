package resp

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

func TestParseInt_AcceptsOnlyCanonicalIntegers(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "1": 1, "-1": -1, "10": 10, "9223372036854775807": 1<<63 - 1, "-9223372036854775808": -1 << 63,
	} {
		if got, ok := ParseInt([]byte(text)); !ok || got != want {
			t.Errorf("ParseInt(%q) = %d, %v, want %d, true", text, got, ok, want)
		}
	}
	for _, text := range []string{
		// These are malformed or not canonical. The last one is an Arabic-Indic digit.
		"", "-", "+1", "-0", "00", "01", "-01", " 1", "1 ", "1.0", "1e3", "0x1", "1_0", "\x00", "1\x00", "٣",
		// These are out of range. 18446744073709551617 is 2^64+1, which would wrap around to 1.
		"9223372036854775808", "-9223372036854775809", "18446744073709551615", "18446744073709551617",
		"99999999999999999999", "-99999999999999999999", "100000000000000000000000",
	} {
		if got, ok := ParseInt([]byte(text)); ok {
			t.Errorf("ParseInt(%q) = %d, true, want the input to be rejected", text, got)
		}
	}
}

// ParseInt must accept a string if and only if formatting the parsed integer reproduces that string
// exactly.
func TestParseInt_AgreesWithItsDefinition(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		text := rapid.OneOf(
			rapid.StringMatching(`-?[0-9]{0,20}`),
			rapid.Map(rapid.Int64(), func(v int64) string { return strconv.FormatInt(v, 10) }),
			rapid.String(),
		).Draw(t, "text")
		want, err := strconv.ParseInt(text, 10, 64)
		wantOK := err == nil && strconv.FormatInt(want, 10) == text
		got, ok := ParseInt([]byte(text))
		if ok != wantOK || (ok && got != want) {
			t.Fatalf("ParseInt(%q) = %d, %v, want %d, %v", text, got, ok, want, wantOK)
		}
	})
}

func BenchmarkParseInt(b *testing.B) {
	text := []byte("1234567")
	for b.Loop() {
		ParseInt(text)
	}
}
