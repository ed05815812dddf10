package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file implements the --sentinel test. VegaDB nodes answer Redis Sentinel queries on their
// discovery ports, and report the partition leader as the master. The test checks that real
// Sentinel clients follow a change of master without losing acknowledged writes.

// goSentinel is the first argument that makes this binary run a Sentinel client.
const goSentinel = "go-sentinel"

// A sentinelTrial is an event that happens to the master while all clients are writing.
type sentinelTrial struct {
	name    string
	trigger func(ctx context.Context, master *clustertest.Node) error
	// planned is set for planned events, during which no write may be applied twice.
	planned bool
	// masterLast puts the master's own sentinel last in the clients' list. Otherwise it comes
	// first, so that clients lose their sentinel along with the master.
	masterLast bool
}

// runSentinelClients takes the Sentinel clients of six libraries through each trial. The clients
// use the nodes' discovery ports as their sentinels.
func runSentinelClients(ctx context.Context, o options) (err error) {
	c, err := o.open(ctx, clustertest.Options{Nodes: o.nodes, Partitions: 1, Discovery: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	transfer := func(ctx context.Context, _ *clustertest.Node) error { return rotateLeader(ctx, c) }
	stop := func(ctx context.Context, n *clustertest.Node) error { return n.Terminate(ctx) }
	freeze := func(_ context.Context, n *clustertest.Node) error { return n.Pause() }
	kill := func(_ context.Context, n *clustertest.Node) error {
		n.Kill()
		return nil
	}
	ran := 0
	for _, trial := range []sentinelTrial{
		{name: "leader transfers", trigger: transfer, planned: true},
		{name: "graceful shutdown", trigger: stop, planned: true, masterLast: true},
		{name: "graceful shutdown of the first sentinel", trigger: stop, planned: true},
		{name: "kill", trigger: kill},
		{name: "freeze", trigger: freeze, masterLast: true},
		{name: "freeze of the first sentinel", trigger: freeze},
	} {
		if len(o.names) > 0 && !slices.Contains(o.names, trial.name) {
			continue
		}
		ran++
		fmt.Println(trial.name)
		if err := trial.run(ctx, o, c); err != nil {
			return fmt.Errorf("%s: %w", trial.name, err)
		}
	}
	if ran < len(o.names) {
		return fmt.Errorf("unknown trial name in %q", o.names)
	}
	return nil
}

// rotateLeader makes each node the leader of the first partition, twice.
func rotateLeader(ctx context.Context, c *clustertest.Cluster) error {
	for _, n := range slices.Repeat(c.Nodes(), 2) {
		id, err := n.ID()
		if err != nil {
			return err
		}
		transfer := wire.AdminRequest{Op: wire.AdminTransfer, Partition: new(0), Node: id}
		if err := wait(ctx, "the next leader", func() error { return n.Command(ctx, transfer, nil) }); err != nil {
			return err
		}
		time.Sleep(300 * time.Millisecond) // let the clients write under each leader
	}
	return nil
}

// findMaster returns the node that the first node's sentinel reports as the master.
func findMaster(ctx context.Context, c *clustertest.Cluster) (master *clustertest.Node, err error) {
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: c.Node(1).Sentinel})
	defer sentinel.Close()
	err = wait(ctx, "the master", func() error {
		addr, err := sentinel.GetMasterAddrByName(ctx, "mymaster").Result()
		for _, n := range c.Nodes() {
			if n.Addr == strings.Join(addr, ":") {
				master = n
				return nil
			}
		}
		return fmt.Errorf("the sentinel returned %q, %v; want the address of a node", addr, err)
	})
	return master, err
}

// run starts the writers, applies the trial's event to the master, waits for the writers to resume,
// and checks their lists on a surviving node. It then restarts the old master.
func (t sentinelTrial) run(ctx context.Context, o options, c *clustertest.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	if err := c.WaitSettled(ctx); err != nil {
		return err
	}
	master, err := findMaster(ctx, c)
	if err != nil {
		return err
	}
	sentinels := []string{master.Sentinel}
	for _, n := range c.Others(master) {
		sentinels = append(sentinels, n.Sentinel)
	}
	if t.masterLast {
		slices.Reverse(sentinels)
	}
	writers, stopWriters, err := startSentinelWriters(o, t.name, sentinels)
	defer stopWriters()
	if err != nil {
		return err
	}

	if err := awaitWrites(ctx, writers); err != nil {
		return err
	}
	if err := t.trigger(ctx, master); err != nil {
		return err
	}
	err = awaitWrites(ctx, writers)
	survivor := redis.NewClient(&redis.Options{Addr: c.Others(master)[0].Addr})
	defer survivor.Close()
	for _, w := range writers {
		err = errors.Join(err, w.check(ctx, survivor, t.planned))
	}
	stopWriters()
	// The trial may have left the old master running, frozen or stopped. Killing it first makes the
	// restart the same in every case.
	master.Kill()
	return errors.Join(err, restartServer(master))
}

// A writer is a client process that writes 1, 2, 3 and so on, and prints "ok N" for each write that
// succeeds. After an error it moves on to the next number, so any duplicate is caused by a retry
// inside the library. The Sentinel clients push the numbers to a list.
type writer struct{ library, list, log string }

// startSentinelWriters starts one writer per library, passing it the library's name, its list and
// the sentinel addresses. The caller must call stop even if an error is returned.
func startSentinelWriters(o options, trial string, sentinels []string) (all []writer, stop func(), err error) {
	var cleanups []func()
	stop = func() {
		for _, cleanup := range slices.Backward(cleanups) {
			cleanup()
		}
		cleanups = nil
	}
	self, err := os.Executable()
	if err != nil {
		return nil, stop, err
	}
	dir, err := os.MkdirTemp("", "vegadb-sentinel-")
	if err != nil {
		return nil, stop, err
	}
	cleanups = append(cleanups, func() { os.RemoveAll(dir) })
	for _, p := range []program{
		{Name: "go-redis", command: []string{self, goSentinel}},
		{Name: "rueidis", command: []string{self, goSentinel}},
		{Name: "ioredis", command: o.script("node/sentinel-writer.mjs")},
		{Name: "node-redis", command: o.script("node/sentinel-writer.mjs")},
		{Name: "redis-py", command: o.script("python/sentinel-writer.py")},
		{Name: "redis-rb", command: o.script("ruby/sentinel-writer.rb")},
	} {
		w := writer{library: p.Name, list: trial + ":" + p.Name, log: filepath.Join(dir, p.Name)}
		cmd, err := startClient(o, "", w.log, slices.Concat(p.command, []string{w.library, w.list}, sentinels))
		if err != nil {
			return nil, stop, err
		}
		cleanups = append(cleanups, func() {
			killGroup(cmd)
			cmd.Wait()
		})
		all = append(all, w)
	}
	return all, stop, nil
}

var ackLine = regexp.MustCompile(`(?m)^ok (\d+)\n`)

// output returns the acknowledged numbers and the remainder of the writer's log.
func (w writer) output() (acknowledged []string, rest string) {
	text, err := os.ReadFile(w.log)
	if err != nil {
		return nil, err.Error()
	}
	for _, match := range ackLine.FindAllSubmatch(text, -1) {
		acknowledged = append(acknowledged, string(match[1]))
	}
	return acknowledged, string(ackLine.ReplaceAll(text, nil))
}

// awaitWrites waits until each client has completed more new writes than it could have had in
// flight, which shows that it has a working connection.
func awaitWrites(ctx context.Context, writers []writer) error {
	before := make([]int, len(writers))
	for i, w := range writers {
		acknowledged, _ := w.output()
		before[i] = len(acknowledged)
	}
	return wait(ctx, "a client", func() (err error) {
		time.Sleep(500 * time.Millisecond) // poll slowly, because the logs are long
		for i, w := range writers {
			if acknowledged, rest := w.output(); len(acknowledged) < before[i]+30 {
				err = errors.Join(err, fmt.Errorf("%s completed too few new writes: %.1000s", w.library, rest))
			}
		}
		return err
	})
}

// check compares the writer's list with its log. Lost writes are always an error, and duplicates
// are an error if the trial was planned.
func (w writer) check(ctx context.Context, c *redis.Client, planned bool) error {
	acknowledged, rest := w.output()
	stored, err := c.LRange(ctx, w.list, 0, -1).Result()
	if err != nil {
		return err
	}
	isStored := map[string]bool{}
	for _, number := range stored {
		isStored[number] = true
	}
	duplicated := len(stored) - len(isStored)
	lost := 0
	for _, number := range acknowledged {
		if !isStored[number] {
			lost++
		}
	}
	fmt.Printf("  %-10s %5d acknowledged, %d failed, %d duplicated, %d lost\n",
		w.library, len(acknowledged), strings.Count(rest, "write failed:"), duplicated, lost)
	if lost > 0 || (planned && duplicated > 0) {
		return fmt.Errorf("%s lost %d writes and duplicated %d: %.1000s", w.library, lost, duplicated, rest)
	}
	return nil
}
