// Command vega-client is VegaDB's command-line client. It runs individual commands, provides an
// interactive shell, imports and exports files, and generates load for benchmarks. See
// docs/client.md for the manual.
//
// It is the same program as cmd/client; both only call clientcmd.Main. This copy exists because `go
// install` names a binary after its directory, and would otherwise install it as "client".
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/clientcmd"
)

func main() { os.Exit(clientcmd.Main()) }
