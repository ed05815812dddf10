// Command vega-router runs a proxy in front of a VegaDB cluster. It stores no data and forwards
// each request to the node that owns its key, so clients can use the whole cluster through a single
// address. Run vega-router --help for usage, or see docs/router.md.
//
// The implementation is in package routercmd, whose Main reads the arguments and environment, runs
// the router and returns the exit code.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/routercmd"
)

func main() { os.Exit(routercmd.Main()) }
