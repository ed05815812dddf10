// Command vega-router runs a proxy in front of a VegaDB cluster. Run vega-router --help for usage.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/routercmd"
)

func main() { os.Exit(routercmd.Main()) }
