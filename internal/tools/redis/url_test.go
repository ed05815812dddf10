package redis

import (
	"strings"
	"testing"
)

// TestAddress_IsParsedInEachForm checks ParseURL. Each expected value is either "address username
// password", followed by "TLS" if TLS is enabled, or a fragment of the error message.
func TestAddress_IsParsedInEachForm(t *testing.T) {
	for text, want := range map[string]string{
		// The two spaces surround an empty username.
		"old":                          "old:6379  ",
		"redis://old:7000":             "old:7000  ",
		"redis://:secret@old":          "old:6379  secret",
		"valkey://ada:a%2Fb@[::1]:7/0": "[::1]:7 ada a/b",
		// The username "default" is dropped, so that AUTH also works on servers without ACL users.
		"redis://default:x@old": "old:6379  x",
		"rediss://old":          "old:6379  TLS",
		"redis://old/3":         "chooses a database",
		"http://old":            "unsupported scheme",
		"redis://":              "no host",
		// An unescaped slash makes the URL invalid. The error must suggest %2F without quoting the
		// password.
		"redis://:pass/word@old": "as %2F",
	} {
		s, err := ParseURL(text)
		got := s.Address + " " + s.Username + " " + s.Password
		if s.TLS != nil {
			got += "TLS"
		}
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || strings.Contains(got, "pass/") {
			t.Errorf("ParseURL(%s) gave %q, want it to contain %q and not to leak the password", text, got, want)
		}
	}
}
