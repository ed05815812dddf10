// Command vega-router runs a proxy that stores no data and forwards clients' requests to a VegaDB
// cluster. Run vega-router --help for usage.
//
// It is the same program as cmd/router; both only call routercmd.Main. This copy exists because `go
// install` names a binary after its directory, and would otherwise install it as "router".
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/routercmd"
)

func main() { os.Exit(routercmd.Main()) }
