//go:build faketime

package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/prakashpandey/vegadb/internal/verify/world"
)

func main() {
	debug.SetGCPercent(400) // a run is short, and needs little memory
	var c world.Config
	c.Bind(flag.CommandLine)
	flag.Uint64Var(&c.Seed, "seed", 0, "the seed")
	flag.Parse()
	r := world.Run(c)
	if c.Verbose || r.Failed() {
		fmt.Fprintln(os.Stderr, r)
	}
	_ = json.NewEncoder(os.Stdout).Encode(r.Figures)
	if r.Failed() {
		os.Exit(1)
	}
}
