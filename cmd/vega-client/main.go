// Command vega-client is identical to cmd/client. It exists because `go install` names a binary
// after its directory.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/clientcmd"
)

func main() { os.Exit(clientcmd.Main()) }
