// Command vega-server is identical to cmd/server. It exists because `go install` names a binary
// after its directory.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/servercmd"
)

func main() { os.Exit(servercmd.Main()) }
