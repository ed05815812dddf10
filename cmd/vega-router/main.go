// Command vega-router is identical to cmd/router. It exists because `go install` names a binary
// after its directory.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/routercmd"
)

func main() { os.Exit(routercmd.Main()) }
