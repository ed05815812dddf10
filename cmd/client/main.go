// Command vega-client is the command line client of VegaDB. It has single commands, an interactive shell,
// import and export of files, and a load generator. docs/client.md is its manual.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/clientcmd"
)

func main() { os.Exit(clientcmd.Main()) }
