// Command vega-server is cmd/server under the name that `go install` gives the program.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/servercmd"
)

func main() { os.Exit(servercmd.Main()) }
