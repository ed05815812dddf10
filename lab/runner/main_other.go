//go:build !simulated

package main

import (
	"fmt"
	"os"
)

// main is a stub that lets the package compile in an ordinary build. The real command, in main.go,
// runs a cluster simulation, which requires the seeded runtime: a patched Go runtime in which
// scheduling and time are deterministic. Builds that use that runtime set the simulated tag, and so
// exclude this file.
func main() {
	fmt.Fprintln(os.Stderr, `this program requires the seeded runtime; use "go run ./lab/serve" to build it`)
	os.Exit(2)
}
