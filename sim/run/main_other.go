//go:build !faketime

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr,
		"this binary requires the seeded runtime; use go run ./sim to build and run it")
	os.Exit(2)
}
