//go:build !faketime

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "this program needs the seeded runtime: go run ./lab/serve builds it")
	os.Exit(2)
}
