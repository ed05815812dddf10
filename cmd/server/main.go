// Command vega-server runs a VegaDB node: a Redis-compatible key-value server that works on its own
// or as a member of a cluster replicated with Raft. Run vega-server --help for usage.
//
// The implementation is in package servercmd, whose Main reads the arguments and environment, runs
// the node and returns the exit code.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/cli/servercmd"
)

func main() { os.Exit(servercmd.Main()) }
