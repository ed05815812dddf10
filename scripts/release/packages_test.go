//go:build release

package main

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestRelease_WhatIsPublishedInstallsAndRuns builds the release of this commit for the machine's processor, and does what a user does: check the
// sums, install the deb into a folder, start the programs, and remove it again (`make test-release`; Debian).
func TestRelease_WhatIsPublishedInstallsAndRuns(t *testing.T) {
	t.Chdir("../..")
	r := release{out: filepath.Join(t.TempDir(), "release"), snapshot: true}
	if err := r.identify(); err != nil {
		t.Fatal(err)
	}
	processor := command(t, "go", "env", "GOARCH")
	if err := r.build([]string{"linux/" + processor}); err != nil {
		t.Fatal(err)
	}
	t.Chdir(r.out)
	command(t, "sha256sum", "--check", "--strict", "SHA256SUMS")

	root := t.TempDir()
	for _, folder := range []string{"updates", "info", "triggers"} {
		if err := os.MkdirAll(filepath.Join(root, "var/lib/dpkg", folder), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(root, "var/lib/dpkg/status"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	command(t, "dpkg", "--root="+root, "--install", single(t, "*.deb"))
	for _, program := range programs {
		if got := command(t, filepath.Join(root, "usr/bin/vega-"+program), "version"); !strings.HasPrefix(got, "vega-"+program+" "+r.version+" (") {
			t.Errorf("%s says %q, want version %s", program, got, r.version)
		}
		var list bom
		text, err := os.ReadFile(single(t, "vega-"+program+"_*.cdx.json"))
		if err == nil {
			err = json.Unmarshal(text, &list)
		}
		if err != nil || len(list.Components) < 5 {
			t.Errorf("%s: a list of %d libraries, %v", program, len(list.Components), err)
		}
	}
	command(t, "dpkg", "--root="+root, "--purge", "vegadb")
	filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !strings.Contains(path, "var/lib/dpkg") {
			t.Errorf("%s is left when the package is removed", path)
		}
		return err
	})
}

// single returns the one file in the folder that matches.
func single(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) != 1 {
		t.Fatalf("%s: %v %v", pattern, files, err)
	}
	return files[0]
}

func command(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
