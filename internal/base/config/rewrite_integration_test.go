//go:build integration || long

package config

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// The test writes a file with a random subset of the settings, and rewrites it to match another
// random subset. The result must load as the second subset and keep every comment.
func TestRewrite_RewrittenFileReadsBack(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		// draw sets a random subset of the settings in c to their examples, and returns them as
		// TOML lines.
		draw := func(c *Server, label string) (lines []string) {
			for _, s := range Settings() {
				if rapid.IntRange(0, 3).Draw(t, label+" "+s.Name) == 0 && s.Set(c, s.Example) == nil {
					lines = append(lines, s.Name+" = "+tomlValue(s.bind(c)))
				}
			}
			return lines
		}
		old := Default()
		updated := Default()
		file := strings.Join(rapid.Permutation(draw(&old, "old")).Draw(t, "order"), " # why\n")
		draw(&updated, "now")
		text, err := ServerTable().Rewrite("f", []byte(file), Default(), &updated)
		if err != nil {
			t.Fatal(err)
		}
		got := Default()
		if _, err := ServerTable().ApplyFile(&got, "f", text); err != nil || got != updated {
			t.Fatalf("loading the rewritten file (error: %v) gave %+v, want %+v\n%s", err, got, updated, text)
		}
		if strings.Count(string(text), "# why") != strings.Count(file, "# why") {
			t.Fatalf("Rewrite lost some comments:\n%s", text)
		}
	})
}
