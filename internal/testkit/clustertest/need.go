//go:build unix

package clustertest

import (
	"os"
	"testing"
)

// requireEnv makes tests fail instead of being skipped.
const requireEnv = "VEGADB_TEST_REQUIRE"

// need skips the test if the machine does not support it, or fails it if the caller has set requireEnv.
func need(t testing.TB, what string, missing error) {
	t.Helper()
	if missing == nil {
		return
	}
	if os.Getenv(requireEnv) != "" {
		t.Fatalf("%s: %v, and %s is set", what, missing, requireEnv)
	}
	t.Skipf("%s: %v", what, missing)
}
