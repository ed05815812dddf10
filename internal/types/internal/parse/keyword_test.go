package parse

import (
	"strings"
	"testing"
)

// The characters in the second case are the ones just outside the ASCII ranges A-Z and a-z, which
// an off-by-one error would convert.
func TestKeyword_LowersOnlyLettersAndIgnoresLongArguments(t *testing.T) {
	for arg, want := range map[string]string{
		"IDMP-Duration": "idmp-duration", "@[`{": "@[`{", "": "", strings.Repeat("X", maxKeyword+1): "",
	} {
		if got := Keyword([]byte(arg)); got != want {
			t.Errorf("Keyword(%q) = %q, want %q", arg, got, want)
		}
	}
}
