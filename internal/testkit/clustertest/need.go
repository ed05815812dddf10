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
func requireFeature(t testing.TB, feature string, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if os.Getenv(requireEnv) != "" {
		t.Fatalf("%s: %v (failing instead of skipping because %s is set)", feature, err, requireEnv)
	}
	t.Skipf("%s: %v", feature, err)
}
