package textfile

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/savedas"
)

func TestReadPassword_ReturnsTheFirstLineOrNamesTheCause(t *testing.T) {
	const text = " pä ss \nthe rest\n"
	for form, data := range savedas.Ordinary(text) {
		if got, err := ReadPassword(strings.NewReader(data)); got != " pä ss " || err != nil {
			t.Errorf("%s: ReadPassword = %q, %v, want the first line", form, got, err)
		}
	}
	rejected := savedas.Ambiguous(text)
	rejected["the line is empty"] = "\n" + text
	rejected["too long"] = strings.Repeat("x", maxPasswordBytes+1)
	for cause, data := range rejected {
		_, err := ReadPassword(strings.NewReader(data))
		if err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "ä") {
			t.Errorf("ReadPassword returned %v, want an error about %q without the password", err, cause)
		}
	}
}
