//go:build unix

// Command faultyserver is a build of vega-server whose disk and clock fail when a test tells them
// to. Package faultfs describes how it is controlled, and package clustertest builds it. Never use
// it to store real data.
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

// launch starts the node. If a test has provided a control socket and the node has a data
// directory, the node uses the fault-injecting disk and clocks of package faultfs.
func launch(cfg vegadb.Config) (*vegadb.Node, error) {
	socket := os.Getenv(faultfs.Variable)
	if socket == "" || cfg.InMemory {
		return vegadb.Launch(cfg)
	}
	faulty, err := faultfs.Connect(socket, cfg.DataDir)
	if err != nil {
		return nil, err
	}
	// Setting Machine.FS would make the server behave as it does in the simulator, where it neither
	// validates its settings nor writes an archive. Adjust runs after that choice has been made, so
	// it replaces the disk without those side effects.
	cfg.Machine = &node.Machine{Network: network.OS(), Adjust: func(o *node.Options) {
		o.FS = faulty.FS
		o.Clock = faulty.Clock
		o.Elapsed = faulty.Elapsed
	}}
	return vegadb.Launch(cfg)
}
