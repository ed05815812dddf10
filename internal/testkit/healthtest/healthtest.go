// Package healthtest follows an incident through the health checks. Every row of the table in
// package health must be passed to [Incident] by some test.
package healthtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Incident is called once a test has caused a problem. It waits until findings returns a finding of
// the given check that names its server and contains text. It then calls remedy, waits until the
// check has no findings, and returns the finding that it saw.
func Incident(t testing.TB, code health.Code, text string, findings func() []health.Finding,
	remedy func()) health.Finding {
	t.Helper()
	var seen health.Finding
	suite.EventuallySucceeds(t, func() error {
		all := findings()
		for _, f := range all {
			if f.Code == code && strings.Contains(f.Summary, text) && strings.Contains(f.Summary, f.Server) {
				seen = f
				return nil
			}
		}
		return fmt.Errorf("no finding of %s says %q: %+v", code, text, all)
	})
	remedy()
	suite.EventuallySucceeds(t, func() error {
		all := findings()
		if i := slices.IndexFunc(all, func(f health.Finding) bool { return f.Code == code }); i >= 0 {
			return fmt.Errorf("the remedy has not cleared %s: %s", code, all[i].Summary)
		}
		return nil
	})
	return seen
}
