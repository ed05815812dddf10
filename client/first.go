//go:build !simulated

package client

// firstAddress is a hook for the deterministic simulator, which is built with the simulated tag. See
// first_simulated.go.
func firstAddress(Observer) func() string { return nil }
