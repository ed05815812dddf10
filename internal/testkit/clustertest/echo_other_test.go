//go:build unix && !linux && (integration || long)

package clustertest

// echoIfAsked does nothing here, because the namespace test that needs it runs only on Linux.
func echoIfAsked() {}
