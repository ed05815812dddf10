package config

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// Rewrite implements CONFIG REWRITE. The input file uses deliberately unusual TOML. Only the values
// that changed may be replaced, and settings missing from the file are appended under a single
// header.
func TestRewrite_PreservesCommentsAndFormatting(t *testing.T) {
	c := Default()
	for name, value := range map[string]string{"memory-limit": "2GiB", "fsync": "everysec", "max-connections": "500", "idle-timeout": "30s"} {
		if err := Lookup(name).Set(&c, value); err != nil {
			t.Fatal(err)
		}
	}
	const file = "# the cache of the shop\r\n\n  memory-limit   =  '1GiB'   # half of the machine = \"enough\"\n" +
		"fsync = \"\"\"\neverysec\"\"\" # as written\n\"max-connections\" = 1_000\naddr = \"127.0.0.1:8342\""
	const want = "# the cache of the shop\r\n\n  memory-limit   =  \"2GiB\"   # half of the machine = \"enough\"\n" +
		"fsync = \"\"\"\neverysec\"\"\" # as written\n\"max-connections\" = 500\naddr = \"127.0.0.1:8342\"\n\n# Added by CONFIG REWRITE\nidle-timeout = \"30s\"\n"
	got, err := ServerTable().Rewrite("f", []byte(file), Default(), &c)
	if err != nil || string(got) != want {
		t.Errorf("Rewrite returned error %v and:\n%s\nwant:\n%s", err, got, want)
	}
	// A second rewrite must append under the existing header.
	if err := Lookup("eviction").Set(&c, "allkeys-lru"); err != nil {
		t.Fatal(err)
	}
	if got, err = ServerTable().Rewrite("f", got, Default(), &c); err != nil || string(got) != want+"eviction = \"allkeys-lru\"\n" {
		t.Errorf("the second Rewrite returned error %v and:\n"+
			"%s\nwant only the eviction line to be appended", err, got)
	}
	if _, err := ServerTable().Rewrite("f", []byte("nonsense = 1"), Default(), &c); err == nil || !strings.Contains(err.Error(), "nonsense") {
		t.Errorf("Rewrite of a file with an unknown setting = %v, want an error that names the setting", err)
	}
}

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
