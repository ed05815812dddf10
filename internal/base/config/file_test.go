package config

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/savedas"
)

func TestApplyFile_ReadsWhatWasTypedInEveryOrdinaryForm(t *testing.T) {
	const text = "# mine\nunix-socket-mode = 0o660\nrequirepass = 4711.2030\nname = 1_0\n" +
		"memory-limit = 1e9\nmax-connections = 1_000\n"
	want := Default()
	want.UnixSocketMode = 0o660
	want.RequirePass = "4711.2030"
	want.Name = "1_0"
	want.MemoryLimit = 1e9
	want.MaxConnections = 1000
	changed := want
	changed.MaxConnections = 7
	table := ServerTable()
	for form, data := range savedas.Ordinary(text) {
		got := Default()
		if _, err := table.ApplyFile(&got, "f", []byte(data)); err != nil || len(table.Differing(&got, &want)) > 0 {
			t.Errorf("%s: ApplyFile returned %v and %+v, want %+v", form, err, got, want)
		}
		rewritten, err := table.Rewrite("f", []byte(data), Default(), &changed)
		if err != nil || !strings.Contains(string(rewritten), "max-connections = 7") {
			t.Errorf("%s: Rewrite = %q, %v, want the new value", form, rewritten, err)
		}
	}
	rejected := savedas.Ambiguous(text)
	rejected["U+00A0"] = "\nname\u00a0= 'a'"
	rejected[`"0x1b0" is not an octal number`] = "unix-socket-mode = 0x1b0"
	rejected["is not a size"] = "memory-limit = '1.000'"
	for cause, data := range rejected {
		if _, err := table.ApplyFile(new(Server), "f", []byte(data)); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("ApplyFile(%q) = %v, want an error about %q", data, err, cause)
		}
	}
}

// An environment file with CRLF appends a carriage return to every value.
func TestSet_IgnoresALineEndingOrShowsIt(t *testing.T) {
	for _, s := range Settings() {
		clean := Default()
		if err := s.Set(&clean, s.Example); err != nil {
			t.Fatal(err)
		}
		for ending, shown := range map[string]string{"\r": `\r`, "\n": `\n`} {
			c := Default()
			err := s.Set(&c, s.Example+ending)
			if err == nil && s.Get(&c) != s.Get(&clean) {
				t.Errorf("%s with %q = %q, want %q", s.Name, ending, s.Get(&c), s.Get(&clean))
			}
			if err != nil && !strings.Contains(err.Error(), shown) {
				t.Errorf("%s with %q: the error %q does not show the line ending", s.Name, ending, err)
			}
		}
	}
}
