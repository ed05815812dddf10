package config

import (
	"strings"
	"testing"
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
