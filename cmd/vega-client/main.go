// Command vega-client is cmd/client under the name that `go install` gives the program.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/clientcmd"
)

func main() { os.Exit(clientcmd.Main()) }
