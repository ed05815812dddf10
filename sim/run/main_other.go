//go:build !simulated

package main

import (
	"fmt"
	"os"
)

// main is a placeholder for ordinary builds. The simulator needs the deterministic Go runtime of
// package seeded, whose builds set the simulated tag and select the real main function in main.go.
// This version keeps the package compiling without that tag, and explains how to run it.
func main() {
	fmt.Fprintln(os.Stderr,
		"this binary requires the seeded runtime; use go run ./sim to build and run it")
	os.Exit(2)
}
