package config

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// These tests cover the two printed forms of the settings: the --help text and the TOML file that
// FileText produces. Help returns the ten most important settings separately from the others. To
// read printed settings back, the tests use two helpers from load_test.go: loadSettings(table,
// args, env, readFile) resolves the settings as the server does at startup, and fakeFiles serves
// files from memory.

var update = flag.Bool("update", false, "rewrite the golden files and docs/configuration.md")

func TestHelp_MatchesGoldenFile(t *testing.T) {
	main, others := ServerTable().Help()
	golden(t, filepath.Join("testdata", "help.golden"), main+others)
}

func TestHelp_BeginsWithTenSettingsAndHasEachSettingOnce(t *testing.T) {
	main, others := ServerTable().Help()
	if n := strings.Count(main, "\n  --"); n != 10 {
		t.Errorf("the first section has %d settings, want 10:%s", n, main)
	}
	for _, s := range Settings() {
		if n := strings.Count(main+others, "\n  --"+s.Name+" "); n != 1 {
			t.Errorf("%s is listed %d times, want once", s.Name, n)
		}
	}
}

// golden checks that the file at path contains exactly got. With the -update flag, it rewrites the
// file first.
func golden(t *testing.T, path, got string) {
	t.Helper()
	if *update {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(want) != got {
		t.Errorf("%s is out of date: run go test ./internal/base/config -update", path)
	}
}

func TestPrintedSettings_RoundTrip(t *testing.T) {
	c := Default()
	// The path contains characters that must be escaped in TOML.
	c.DataDir = `C:\data "x" ü` + "\u0085"
	c.MemoryLimit = 3 << 30
	c.InMemory = true
	c.IdleTimeout = 90 * time.Second
	text := ServerTable().FileText(&c, Origins{"data-dir": FromFlag})
	got, err := loadSettings(ServerTable(), []string{"--config=f"}, nil, fakeFiles(map[string]string{"f": text}))
	if err != nil || got != c {
		t.Errorf("loading the printed settings (error: %v):\n got %+v\nwant %+v\n%s", err, got, c, text)
	}
	if !strings.Contains(text, "# flag") {
		t.Error("the output of FileText does not show the origins")
	}
}

// The password must appear neither in printed settings nor in errors. The printed settings must
// also fail to load, because the password has been replaced by a placeholder.
func TestRequirePass_IsNeitherPrintedNorQuoted(t *testing.T) {
	c := Default()
	c.RequirePass = "hunter2"
	text := ServerTable().FileText(&c, nil)
	if strings.Contains(text, "hunter2") {
		t.Errorf("FileText reveals the password:\n%s", text)
	}
	// Every file is invalid: it has the placeholder, a control character, no quotes, or an unclosed
	// quote.
	for _, file := range []string{text, `requirepass = "hunter2\n"`, `requirepass = hunter2`, `requirepass = "hunter2`} {
		_, err := loadSettings(ServerTable(), []string{"--config=f"}, nil, fakeFiles(map[string]string{"f": file}))
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("loadSettings(%.30q) returned error %v, want one without the password", file, err)
		}
	}
	if _, err := loadSettings(ServerTable(), []string{"--requirepass=hunter2\n"}, nil, fakeFiles(nil)); err == nil ||
		strings.Contains(err.Error(), "hunter2") {
		t.Errorf("loadSettings with an invalid --requirepass returned error %v, want one without the password", err)
	}
}
