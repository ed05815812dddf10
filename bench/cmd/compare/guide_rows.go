package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// The descriptions of the guide's tests have the form "servers: request, details", and are built
// from these fragments. The charts select their tests by matching the fragments.
const (
	oneNode    = "One node: "
	threeNodes = "Three nodes: "

	oneClient   = ", one client"
	manyClients = ", 50 clients"
	inPipelines = ", 50 clients, 16 commands at a time"
)

// guideRows returns the benchmarks that are shown in docs/performance.md. Each row is a named group
// of tests that share a server setup, and runs on VegaDB, Redis and Valkey. A test's load prepares
// one product's servers (a side), and returns a function that takes one measurement (a round).
//
// Write-heavy tests come last in each row, so that the snapshots they trigger do not affect the
// other tests.
func guideRows() []row {
	// request returns a load in which valkey-benchmark sends the command in text to the leader or a
	// follower. The three helpers below it build tests with one client, 50 clients, and 50
	// pipelining clients.
	request := func(text string, at port, connections, pipeline int) load {
		c := commands{text: text, keyspace: 100_000, connections: connections, pipeline: pipeline, port: at}
		// Latency is reported only without pipelining, where it is the time of a single request.
		c.latency = pipeline == 1
		if text == getKey {
			c.fill = setKey
		}
		return c.load
	}
	single := func(work, text string, at port) test {
		return test{desc: work + oneClient, load: request(text, at, 1, 1)}
	}
	many := func(work, text string, at port) test {
		return test{desc: work + manyClients, load: request(text, at, 50, 1)}
	}
	pipelined := func(work, text string) test {
		return test{desc: work + inPipelines, load: request(text, atLeader, 50, 16)}
	}
	script := func(work, text, key string) test {
		c := commands{script: text, text: key + ":__rand_int__ 100", connections: 4, pipeline: 4}
		return test{desc: work + ", 4 clients, 4 scripts at a time", load: c.load}
	}
	bullMQ := func(ctx context.Context, b *bench, s *side) (round, error) {
		longer := *b
		longer.roundTime *= 2 // each round starts Node.js, which needs time to warm up
		return blockedWorkers(ctx, &longer, s)
	}
	largeValues := commands{text: setKey, keyspace: 20, size: 100_000, connections: 12, pipeline: 1}
	goReads := calls{kind: workload.Read, callers: 1000, valueBytes: valueBytes}
	return []row{
		{name: "guide-node", tests: []test{
			single(oneNode+"GET", getKey, atLeader),
			many(oneNode+"GET", getKey, atLeader),
			pipelined(oneNode+"pipelined GET", getKey),
			pipelined(oneNode+"pipelined SET in memory", setKey),
			script(oneNode+"Lua that runs commands", jobScript, "{job}"),
			script(oneNode+"Lua that only computes", tablesScript, "{lua}"),
		}},
		{name: "guide-synced", setup: setup{fsync: "always"}, tests: []test{
			single(oneNode+"SET synced to disk", setKey, atLeader),
			many(oneNode+"SET synced to disk", setKey, atLeader),
		}},
		{name: "guide-cluster", setup: setup{fsync: "always", replicas: 2, partitions: 1}, tests: []test{
			single(threeNodes+"GET at the leader", getKey, atLeader),
			single(threeNodes+"GET at a follower", getKey, atFollower),
			single(threeNodes+"SET", setKey, atLeader),
			many(threeNodes+"GET at the leader", getKey, atLeader),
			many(threeNodes+"GET at a follower", getKey, atFollower),
			pipelined(threeNodes+"pipelined GET", getKey),
			{desc: threeNodes + "GET from 1,000 goroutines, our Go client; rueidis for the others", load: goReads.load},
			{desc: threeNodes + "BullMQ jobs, 4 producers, 8 workers", load: bullMQ},
			many(threeNodes+"SET", setKey, atLeader),
			pipelined(threeNodes+"pipelined SET", setKey),
			{desc: threeNodes + "SET of 100 kB, 12 clients", load: largeValues.load},
		}},
		// The last two arguments are the number of replicas besides the leader, and the value size
		// in bytes.
		capacityRow("guide-fill-node-100", oneNode, 0, 100),
		capacityRow("guide-fill-node-4000", oneNode, 0, 4000),
		capacityRow("guide-fill-cluster-4000", threeNodes, 2, 4000),
	}
}

const containerBytes = 1 << 30

// capacityRow returns a row that measures how much data fits into a fresh server. Each server runs
// in its own memory-limited container.
func capacityRow(name, servers string, replicas, size int) row {
	fill := func(ctx context.Context, _ *bench, s *side) (round, error) {
		return func() ([]sample, error) {
			bytes, err := s.fillUntilOOM(ctx, replicas, size)
			return []sample{{capacity, float64(bytes) / (1 << 20)}}, err
		}, nil
	}
	work := fmt.Sprintf("%svalues of %s bytes, 1 GiB for each server", servers, format(float64(size)))
	return row{
		name: name, once: true, tests: []test{{desc: work, load: fill}},
		setup: setup{snapshots: true, replicas: replicas, inContainers: true},
	}
}

// fillUntilOOM writes keys until the first OOM error, and returns the total size of the stored keys
// and values in bytes.
func (s *side) fillUntilOOM(ctx context.Context, replicas, size int) (int64, error) {
	const keyBytes, keysPerCommand, batchBytes = 16, 50, 1 << 20
	c, err := s.flushAll(ctx)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	value := strings.Repeat("v", size)
	// Send about 1 MiB of data per pipeline of MSET commands.
	pipeline := batchBytes / (keysPerCommand * (keyBytes + size))
	full := false
	for first := 0; !full; first += pipeline * keysPerCommand {
		err := clustertest.Poll(ctx, func() error {
			for command := range pipeline {
				args := append(make([]string, 0, 1+2*keysPerCommand), "MSET")
				for i := range keysPerCommand {
					args = append(args, fmt.Sprintf("key:%012d", first+command*keysPerCommand+i), value)
				}
				c.Send(args...)
			}
			_, err := c.AwaitReplies(pipeline)
			serverErr, rejected := errors.AsType[resp.ServerError](err)
			full = serverErr.Class() == "OOM"
			switch {
			case err == nil, full:
				return nil
			case rejected:
				return err // retry the batch, for example after a slow disk caused a timeout
			}
			return clustertest.Stop(err)
		})
		if err == nil && s.cluster == nil { // keep Redis from spending memory on buffers for lagging replicas
			_, err = c.Do("WAIT", fmt.Sprint(replicas), "0")
		}
		if err != nil {
			return 0, err
		}
	}
	keys, err := c.Do("DBSIZE")
	return keys.N * int64(keyBytes+size), err
}
