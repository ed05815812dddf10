package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// unitProgram matches the executable in an Exec line of a systemd unit, after its prefixes.
var unitProgram = regexp.MustCompile(`(?m)^Exec\w+=[-+]*(\S+)`)

// The systemd units may run only VegaDB's own binaries and /bin/sh, because VegaDB's OS packages
// declare no dependencies. A minimal Debian system does not even have /bin/kill.
func TestUnits_RunOnlyOurBinariesAndTheShell(t *testing.T) {
	units, err := filepath.Glob(filepath.Join(root, "packaging/*.service"))
	if err != nil || len(units) == 0 {
		t.Fatalf("no systemd units found (%v)", err)
	}
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range unitProgram.FindAllStringSubmatch(string(text), -1) {
			if program := match[1]; program != "/bin/sh" && !strings.HasPrefix(program, "vega-") {
				t.Errorf("%s runs %s, which may not be installed", unit, program)
			}
		}
	}
}
