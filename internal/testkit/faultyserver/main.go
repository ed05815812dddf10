//go:build unix

// Command faultyserver is a build of vega-server whose disk and clock fail when a test tells them
// to, and in which one write panics. Package faultfs describes how it is controlled, and package clustertest builds it. Never use
// it to store real data.
package main

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/cli/servercmd"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
	"github.com/prakashpandey/vegadb/internal/types"
)

func main() {
	var dataDir string
	injectPanic(&dataDir)
	os.Exit(servercmd.MainWith(func(cfg vegadb.Config) (*vegadb.Node, error) {
		dataDir = cfg.DataDir
		return launch(cfg)
	}))
}

// injectPanic makes a log entry panic if it contains an HSET whose last argument is "poison". The
// panic's value contains the arguments, as a real one might.
func injectPanic(dataDir *string) {
	poison := []byte("poison")
	applying := regexp.MustCompile(`statemachine\.\(\*Group\)\.Apply|partition\.\(\*Run\)\.apply`)
	spec := types.Table().Lookup([]byte("HSET"))
	do := spec.Do
	spec.Do = func(c *command.Call) {
		do(c)
		isPoison := bytes.Equal(c.Args[len(c.Args)-1], poison)
		if !isPoison || !applying.Match(debug.Stack()) {
			return
		}
		// A standalone node applies an entry before it is on disk. Wait for the worst case.
		for *dataDir != "" {
			if log, _ := os.ReadFile(*dataDir + "/log/0000000000000001.wal"); bytes.Contains(log, poison) {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		panic(fmt.Errorf("cannot store %q", c.Args))
	}
}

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
