// Command vega-router is cmd/router under the name that `go install` gives the program.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/routercmd"
)

func main() { os.Exit(routercmd.Main()) }
