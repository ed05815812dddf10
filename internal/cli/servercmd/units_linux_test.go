package servercmd

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// readUnit returns a file of the packaging directory, with its continuation lines joined.
func readUnit(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "packaging", name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\\\n", " ")
}

// A node takes a new CacheID for a sign of a power failure.
func TestUnit_StartDoesNotTouchTheNodesFiles(t *testing.T) {
	lib := t.TempDir()
	lock := filepath.Join(lib, "vegadb", "LOCK")
	if err := os.Mkdir(filepath.Dir(lock), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(lock, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	before := vfs.OS().CacheID(lock)
	owner, err := user.Current()
	if err != nil {
		t.Skip(err)
	}
	scripts := regexp.MustCompile(`(?m)^ExecStartPre=.* -c "(.*)"$`).FindAllStringSubmatch(readUnit(t, "vega-server.service"), -1)
	for _, script := range scripts {
		cmd := exec.Command("sh", "-c", strings.NewReplacer("/var/lib", lib, "$$", "$").Replace(script[1]))
		cmd.Env = append(os.Environ(), "USER="+owner.Username)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", script[1], err, out)
		}
	}
	if after := vfs.OS().CacheID(lock); after != before || len(scripts) == 0 {
		t.Errorf("after %d commands, CacheID() = %q, want %q", len(scripts), after, before)
	}
}

func TestUnits_AllowWhatTheProgramsNeed(t *testing.T) {
	for _, c := range []struct{ unit, line, purpose string }{
		{"vega-server.service", "RestrictAddressFamilies=.*AF_NETLINK", "node-operator's login"},
		{"vega-server-cluster.conf", "Environment=VEGA_USERS_FILE=/etc/", "ACL LOAD"},
		{"vega-backup.service", "CapabilityBoundingSet=CAP_DAC_OVERRIDE", "the metrics file"},
	} {
		if !regexp.MustCompile("(?m)^" + c.line).MatchString(readUnit(t, c.unit)) {
			t.Errorf("%s lacks %s, which %s needs", c.unit, c.line, c.purpose)
		}
	}
}
