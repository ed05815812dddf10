package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file implements the --outage test, which checks that applications recover from a long outage
// without a restart. Each client subscribes to a channel once, keeps publishing to it, and prints
// "ok N" for every message that it receives. The Node.js clients also use a rate limiter that loads
// its scripts once.

// goSubscriber is the first argument that makes this binary run a go-redis subscriber.
const goSubscriber = "go-subscriber"

// runOutage takes away the majority of a cluster for o.outage. Halfway through, the remaining node
// restarts too. Clients start in each phase, at that node and at a router, and all must work
// afterward.
func runOutage(ctx context.Context, o options) (err error) {
	c, err := o.open(ctx, clustertest.Options{Nodes: o.nodes, Partitions: o.partitions})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	dir, err := os.MkdirTemp("", "vegadb-outage-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	router, err := newRouter(o, c, dir)
	if err != nil {
		return err
	}
	defer router.Kill()
	if err := router.Start(ctx); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	commands := map[string][]string{
		"go-redis":   {self, goSubscriber},
		"ioredis":    o.script("node/outage.mjs"),
		"node-redis": o.script("node/outage.mjs"),
		"redis-py":   o.script("python/outage.py"),
	}
	survivor := c.Node(1)
	others := c.Others(survivor)
	var clients []writer
	for _, phase := range []struct {
		name string
		// next leads to the following phase once this phase's clients have started.
		next func() error
	}{
		{"before the outage", func() error {
			err := awaitWrites(ctx, clients)
			for _, n := range others {
				n.Kill()
			}
			return err
		}},
		{"without a majority", func() error {
			time.Sleep(o.outage / 2)
			survivor.Kill()
			return survivor.Launch()
		}},
		{"while the node restarts", func() (err error) {
			time.Sleep(o.outage / 2)
			for _, n := range others {
				err = errors.Join(err, n.Launch())
			}
			return errors.Join(err, awaitWrites(ctx, clients))
		}},
	} {
		for server, addr := range map[string]string{"a node": survivor.Addr, "a router": router.Addr} {
			for library, command := range commands {
				name := fmt.Sprintf("%s, started at %s %s", library, server, phase.name)
				w := writer{library: name, log: filepath.Join(dir, name)}
				cmd, err := startClient(o, addr, w.log, append(command, name))
				if err != nil {
					return err
				}
				defer killGroup(cmd)
				clients = append(clients, w)
			}
		}
		if err := phase.next(); err != nil {
			return err
		}
	}
	fmt.Printf("all %d clients recovered from an outage of %v\n", len(clients), o.outage)
	return nil
}
