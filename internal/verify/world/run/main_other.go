//go:build !faketime

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr,
		"this program needs the seeded runtime: go run ./internal/verify/world/cmd builds and runs it")
	os.Exit(2)
}
