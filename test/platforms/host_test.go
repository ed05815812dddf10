//go:build platforms

package platforms

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// root is the repository's root directory.
const root = "../.."

// command runs a program and returns its trimmed output. It fails the test if the program fails.
func command(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("running %s failed: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

// installPackages installs those of the given Debian packages that are missing.
func installPackages(t *testing.T, packages ...string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("the platform tests must run as root")
	}
	var missing []string
	for _, name := range packages {
		status, _ := exec.Command("dpkg-query", "--show", "--showformat=${db:Status-Status}", name).Output()
		if string(status) != "installed" {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		command(t, "sh", "-c", "apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "+
			"--no-install-recommends -o DPkg::Lock::Timeout=600 "+strings.Join(missing, " "))
	}
}
