//go:build unix && !linux && (integration || long)

package clustertest

// runHelperIfRequested is called by TestMain. On Linux, it turns the test binary into a helper
// process for the network namespace test. That test does not run on other systems, so this version
// does nothing.
func runHelperIfRequested() {}
