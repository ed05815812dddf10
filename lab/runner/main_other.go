//go:build !faketime

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, `this program requires the seeded runtime; use "go run ./lab/serve" to build it`)
	os.Exit(2)
}
