// Command vega-server runs a VegaDB node. Run vega-server --help for usage.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/servercmd"
)

func main() { os.Exit(servercmd.Main()) }
