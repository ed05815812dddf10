//go:build !faketime

package main

import (
	"fmt"
	"os"
)

// main only reports an error, because the simulator cannot run on the standard Go runtime. The real
// main function is in main.go.
func main() {
	fmt.Fprintln(os.Stderr, `this program requires the seeded runtime; use "go run ./lab/serve" to build it`)
	os.Exit(2)
}
