//go:build release

package release

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/version"
)

// The test builds a release of the current commit for the host architecture twice, and checks that
// both builds are identical. It then does what a user would: it verifies the checksums, installs
// the Debian package under a temporary root, runs the binaries, and removes the package.
func TestRelease_IsReproducibleInstallsAndRuns(t *testing.T) {
	t.Chdir("../..")
	t.Setenv("TARGETS", "linux_"+command(t, "go", "env", "GOARCH"))
	build := func(umask, zone string) (sums string) {
		t.Setenv("TZ", zone)
		command(t, "sh", "-c", "umask "+umask+" && scripts/release.sh --snapshot")
		return command(t, "cat", "dist/release/SHA256SUMS")
	}
	// The builds must not depend on the umask or the time zone.
	if first, second := build("077", "Asia/Tokyo"), build("022", "UTC"); first != second {
		t.Errorf("the checksums of two builds differ:\n%s\n\n%s", first, second)
	}
	// A snapshot build's version ends with the first 12 digits of the commit hash.
	want := version.Release + "+" + command(t, "git", "rev-parse", "HEAD")[:12]
	t.Chdir("dist/release")
	command(t, "sha256sum", "--check", "--strict", "SHA256SUMS")
	if notes := command(t, "cat", "notes.md"); notes == "" || strings.Contains(notes, "## [") {
		t.Errorf("release notes = %q, want exactly one section of the changelog", notes)
	}

	archive := command(t, "tar", "--list", "--file", globOne(t, "*.tar.gz")) + "\n"
	for _, file := range []string{"docs/deploy.md", "packaging/vega-router.service", "packaging/vega-router.toml"} {
		if !strings.Contains(archive, "/"+file+"\n") {
			t.Errorf("the archive is missing %s", file)
		}
	}

	chart := command(t, "tar", "--extract", "--to-stdout", "--file", globOne(t, "*.tgz"),
		"vegadb/Chart.yaml", "vegadb/values.yaml", "vegadb/templates/statefulset.yaml")
	if !strings.Contains(chart, "appVersion: "+version.Release) {
		t.Errorf("the Helm chart does not contain appVersion %s", version.Release)
	}

	// Create an empty dpkg database, so that the package can be installed under root.
	root := t.TempDir()
	for _, folder := range []string{"updates", "info", "triggers"} {
		if err := os.MkdirAll(filepath.Join(root, "var/lib/dpkg", folder), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(root, "var/lib/dpkg/status"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	command(t, "dpkg", "--root="+root, "--force-script-chrootless", "--install", globOne(t, "*.deb"))
	for _, program := range []string{"server", "client", "router"} {
		if got := command(t, filepath.Join(root, "usr/bin/vega-"+program), "version"); !strings.HasPrefix(got, "vega-"+program+" "+want+" (") {
			t.Errorf("vega-%s version printed %q, want version %s", program, got, want)
		}
		// Each binary ships with a software bill of materials (SBOM) in CycloneDX format.
		var list struct{ Components []any }
		text, err := os.ReadFile(globOne(t, "vega-"+program+"_*.cdx.json"))
		if err == nil {
			err = json.Unmarshal(text, &list)
		}
		if err != nil || len(list.Components) < 5 {
			t.Errorf("the SBOM of vega-%s lists %d libraries (error: %v), want at least 5",
				program, len(list.Components), err)
		}
	}
	for _, example := range []string{"vega-server-cluster.conf", "vega-router.toml", "monitoring/prometheus.yml", "monitoring/vegadb-rules.yml",
		"docs/configuration.md"} {
		globOne(t, filepath.Join(root, "usr/share/doc/vegadb", example))
	}
	// Purging the package must leave nothing behind except dpkg's own database.
	command(t, "dpkg", "--root="+root, "--force-script-chrootless", "--purge", "vegadb")
	filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !strings.Contains(path, "var/lib/dpkg") {
			t.Errorf("%s remains after the package was removed", path)
		}
		return err
	})
}

func TestRelease_FailsForADevelopmentVersion(t *testing.T) {
	if !strings.Contains(version.Release, "-dev") {
		return // this commit is a release
	}
	out, err := exec.CommandContext(t.Context(), "../../scripts/release.sh").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "set Release") {
		t.Errorf("release.sh exited with %v and printed %s, want an error that says to set Release", err, out)
	}
}

// globOne returns the only file that matches pattern, and fails the test unless there is exactly
// one.
func globOne(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) != 1 {
		t.Fatalf("Glob(%s) = %v, %v; want one file", pattern, files, err)
	}
	return files[0]
}

// command runs a program and returns its trimmed output. It fails the test if the program fails.
func command(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("running %s failed: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
