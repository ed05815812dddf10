package monitoring

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/health"
)

// A check that no test has ever seen fail and pass again may not work at all.
func TestChecks_EachHasAnIncident(t *testing.T) {
	call := regexp.MustCompile(`healthtest\.Incident\([\w.]+, health\.(\w+),`)
	tested := map[string]bool{}
	for _, root := range []string{"../../internal", "../../test"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, "_test.go") {
				for _, m := range call.FindAllStringSubmatch(readFile(t, path), -1) {
					tested[strings.ToLower(m[1])] = true
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	ruleTests := readFile(t, "vegadb-rules-test.yml")
	for _, c := range health.Checks() {
		if c.Scope == health.OnPrometheus {
			if !strings.Contains(ruleTests, `alertname="`+alertName(c.Code)+`"`) {
				t.Errorf("vegadb-rules-test.yml does not test the alert for %s", c.Code)
			}
		} else if !tested[strings.ReplaceAll(string(c.Code), "-", "")] {
			t.Errorf("no test passes the check %s to healthtest.Incident", c.Code)
		}
	}
}
