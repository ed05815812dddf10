//go:build unix

// Command faultyserver is vega-server with a disk and a clock that fail on the orders of a test: see
// package faultfs. Package clustertest builds it. Keep no data with it.
package main

import (
	"os"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/cli/servercmd"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
)

func main() { os.Exit(servercmd.MainWith(launch)) }

func launch(cfg vegadb.Config) (*vegadb.Node, error) {
	socket := os.Getenv(faultfs.Variable)
	if socket == "" || cfg.InMemory {
		return vegadb.Launch(cfg)
	}
	faulty, err := faultfs.Connect(socket, cfg.DataDir)
	if err != nil {
		return nil, err
	}
	// With a disk in Machine.FS, the server would behave as in the simulator: it would not validate its
	// settings, and would write no archive. Adjust replaces the disk below that decision.
	cfg.Machine = &node.Machine{Network: network.OS(), Adjust: func(o *node.Options) {
		o.FS = faulty.FS
		o.Clock = faulty.Clock
		o.Elapsed = faulty.Elapsed
	}}
	return vegadb.Launch(cfg)
}
