//go:build integration || long

package meta

import (
	"fmt"
	"testing"
)

// This file continues scripts_test.go with tests that are too slow to run by default.

func TestAddScript_EvictsTheOldestScriptsAtTheLimit(t *testing.T) {
	for _, c := range []struct{ bytes, added, kept int }{
		{bytes: MaxScriptBytes, added: 5, kept: 3},
		{bytes: 1, added: 4100, kept: maxScriptsBytes / minScriptBytes},
	} {
		s := new(State)
		for i := range c.added {
			op := &AddScript{Name: fmt.Sprint(i), Code: make([]byte, c.bytes)}
			op.apply(s)
			op.apply(s)
		}
		oldest := fmt.Sprint(c.added - c.kept)
		if all := s.Scripts.All; len(all) != c.kept || all[0].Name != oldest {
			t.Errorf("with %d-byte scripts, kept %d starting at number %s, want %d starting at %s",
				c.bytes, len(all), all[0].Name, c.kept, oldest)
		}
	}
}
