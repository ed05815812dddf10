//go:build unix

package clustertest

import (
	"os"
	"testing"
)

// requireEnv names the environment variable that makes tests fail instead of being skipped.
const requireEnv = "VEGADB_TEST_REQUIRE"

// need skips the test if missing is non-nil, meaning that the machine does not provide the feature
// described by what. If requireEnv is set, it fails the test instead.
func need(t testing.TB, what string, missing error) {
	t.Helper()
	if missing == nil {
		return
	}
	if os.Getenv(requireEnv) != "" {
		t.Fatalf("%s: %v (failing instead of skipping because %s is set)", what, missing, requireEnv)
	}
	t.Skipf("%s: %v", what, missing)
}
