// Command vega-server runs a VegaDB node, a Redis-compatible key-value server. Run vega-server
// --help for usage.
//
// It is the same program as cmd/server; both only call servercmd.Main. This copy exists because `go
// install` names a binary after its directory, and would otherwise install it as "server".
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/servercmd"
)

func main() { os.Exit(servercmd.Main()) }
