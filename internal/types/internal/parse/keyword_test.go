package parse

import (
	"strings"
	"testing"
)

func TestKeyword_LowersOnlyLettersAndIgnoresLongArguments(t *testing.T) {
	for arg, want := range map[string]string{
		"IDMP-Duration": "idmp-duration", "@[`{": "@[`{", "": "", strings.Repeat("X", maxKeyword+1): "",
	} {
		if got := Keyword([]byte(arg)); got != want {
			t.Errorf("Keyword(%q) = %q, want %q", arg, got, want)
		}
	}
}
