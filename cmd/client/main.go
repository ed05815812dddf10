// Command vega-client is VegaDB's command-line client. It runs individual commands, provides an
// interactive shell, imports and exports files, and generates load for benchmarks. See
// docs/client.md for the manual.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/clientcmd"
)

func main() { os.Exit(clientcmd.Main()) }
