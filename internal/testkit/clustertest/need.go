//go:build unix

package clustertest

import (
	"os"
	"testing"
)

// requireEnv names the environment variable that turns skips into failures. A make target sets it
// to guarantee that the tests actually ran.
const requireEnv = "VEGADB_TEST_REQUIRE"

// requireFeature skips the test if the machine does not provide a feature, such as network
// namespaces. err is the result of checking for the feature, and is nil if it is available. If the
// variable named by requireEnv is set, the test fails instead.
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
