package servercmd

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// rewriter(file, startupSettings, origins) returns the function that implements CONFIG REWRITE by
// saving the current settings to file. At startup, FitMemory derives some limits from the available
// memory, here a 1 GiB container. Saving those limits would freeze them even if the container were
// later resized.
//
// In this test, the configuration file is reached through a symbolic link. The rewrite must update
// the link's target, preserve its comments and mode, and omit computed settings that no client has
// changed.
func TestConfigRewrite_ReplacesTheFileBehindALink(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "real.toml")
	link := filepath.Join(dir, "link.toml")
	if err := os.WriteFile(file, []byte("max-connections = 9 # few\n"), 0o640); err != nil {
		t.Fatal(err)
	}
	err := os.Symlink(file, link)
	if err == nil {
		_, err = os.Lstat(link) // Wine reports success without creating the link
	}
	if err != nil && runtime.GOOS == "windows" {
		t.Skip("creating symbolic links on Windows requires a privilege:", err)
	} else if err != nil {
		t.Fatal(err)
	}
	c := config.Default()
	from := config.GuessOrigins(&c)
	c.FitMemory(config.Memory{Bytes: 1 << 30, Dedicated: true}, from)
	fitted := c
	// Change a few settings. The other non-default values were computed by FitMemory and must not
	// be written.
	c.MaxConnections = 10
	// Partitions cannot be changed at run time, so this change must not be written.
	c.Partitions = 12
	c.OutputLimit = config.Default().OutputLimit // differs from the value computed for this container
	if err := rewriter(link, fitted, from)(&c); err != nil {
		t.Fatal(err)
	}
	const want = "max-connections = 10 # few\n\n# Added by CONFIG REWRITE\noutput-limit = \"256MiB\"\n"
	text, err := os.ReadFile(file)
	if err != nil || string(text) != want {
		t.Errorf("reading the rewritten file returned %q, %v, want %q", text, err, want)
	}
	hasModes := runtime.GOOS != "windows"
	if info, err := os.Stat(file); err != nil || (hasModes && info.Mode().Perm() != 0o640) {
		t.Errorf("the rewritten file has mode %v (error %v), want 0640", info.Mode(), err)
	}
	if files, _ := os.ReadDir(dir); len(files) != 2 {
		t.Errorf("the directory contains %v, want 2 files and no temporary file", files)
	}
	if rewriter("", c, from) != nil {
		t.Error("rewriter() without a configuration file returned a function, want nil")
	}
}

func TestConfigRewrite_NeverSavesASecretFromTheEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "vega.toml")
	const old = "requirepass = \"in-file\"\n"
	if err := os.WriteFile(file, []byte(old), 0o644); err != nil {
		t.Fatal(err)
	}
	start := config.Default()
	start.RequirePass = "in-environment"
	start.OTLPEndpoint = "https://user:in-environment@127.0.0.1"
	from := config.GuessOrigins(&start)
	from["requirepass"] = config.FromEnv
	from["otlp-endpoint"] = config.FromEnv
	current := start
	for _, want := range []string{old, "requirepass = \"by-command\"\n"} {
		err := rewriter(file, start, from)(&current)
		if text, _ := os.ReadFile(file); err != nil || string(text) != want {
			t.Errorf("the file contains %q (%v), want %q", text, err, want)
		}
		current.RequirePass = "by-command"
	}
	if info, err := os.Stat(file); err != nil || (runtime.GOOS != "windows" && info.Mode()&0o007 != 0) {
		t.Errorf("the file with the new password is %v (%v), want no access for others", info, err)
	}
}
