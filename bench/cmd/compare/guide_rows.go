package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// The descriptions of the guide's tests have the form "servers: request, details".
const (
	oneNode      = "One node: "
	threeNodes   = "Three nodes: "
	distantNodes = "Three nodes 2 ms apart: "
)

// guideRows returns the benchmarks that are shown in docs/performance.md. Each row is a named group
// of tests that share a server setup, and most run on VegaDB, Redis and Valkey. A test's load
// prepares one product's servers (a side), and returns a function that takes one measurement (a
// round).
//
// No workload appears in two rows, because the rows run at different times and would publish two
// figures for the same thing. In particular, replicas do not affect a read at Redis's primary, so a
// read test belongs to either a single-node row or a cluster row. Reads and large writes have their
// own rows, so that snapshots triggered by other tests do not affect them.
func guideRows() []row {
	many := func(work, text string, at port) test {
		c := commands{text: text, fill: setKey, keyspace: 100_000, connections: 50, pipeline: 1, port: at, latency: true}
		return test{desc: work + ", 50 clients", load: c.load}
	}
	pipelined := func(work, text, fill string) test {
		c := commands{text: text, fill: fill, keyspace: 100_000, connections: 50, pipeline: 16}
		return test{desc: work + ", 50 clients, 16 commands at a time", load: c.load}
	}
	script := func(work, text, key string) test {
		c := commands{script: text, text: key + ":__rand_int__ 100", connections: 4, pipeline: 4}
		return test{desc: work + ", 4 clients, 4 scripts at a time", load: c.load}
	}
	single := func(work string, at port, lines ...string) test {
		return test{desc: distantNodes + work + ", one client", load: oneClient(at, lines)}
	}
	const bullMQ = "BullMQ jobs, 4 producers, 8 workers"
	largeValues := commands{text: setKey, keyspace: 20, size: 100_000, connections: 12, pipeline: 1}
	goReads := calls{kind: workload.Read, callers: 1000, valueBytes: valueBytes}
	set := "SET key " + strings.Repeat("v", valueBytes)
	setJSON := "SET key:__rand_int__ " + order(rand.New(rand.NewPCG(1, 1)), 5)
	cluster := setup{fsync: "always", replicas: 2, partitions: 1}
	zones := cluster
	zones.distant = true
	restarts := setup{snapshots: true, replicas: 2, partitions: 1, distant: true}
	return []row{
		{name: "guide-node", tests: []test{
			many(oneNode+"SET in memory", setKey, atLeader),
			pipelined(oneNode+"pipelined GET", getKey, setKey),
			pipelined(oneNode+"pipelined SET in memory", setKey, setKey),
			script(oneNode+"Lua that runs commands", jobScript, "{job}"),
			script(oneNode+"Lua that only computes", tablesScript, "{lua}"),
		}},
		{name: "guide-synced", setup: setup{fsync: "always"}, tests: []test{
			many(oneNode+"SET synced to disk", setKey, atLeader),
			{desc: oneNode + "synced " + bullMQ, load: blockedWorkers},
		}},
		{name: "guide-cluster-reads", setup: cluster, withLease: true, tests: []test{
			many(threeNodes+"GET at the leader", getKey, atLeader),
			many(threeNodes+"GET at a follower", getKey, atReplica),
			{desc: threeNodes + "GET from 1,000 goroutines, our Go client; rueidis for the others", load: goReads.load},
		}},
		{name: "guide-cluster-writes", setup: cluster, tests: []test{
			many(threeNodes+"SET", setKey, atLeader),
			pipelined(threeNodes+"pipelined SET", setKey, setKey),
		}},
		{name: "guide-cluster-large", setup: cluster, tests: []test{
			{desc: threeNodes + "SET of 100 kB, 12 clients", load: largeValues.load},
		}},
		{name: "guide-zones", setup: zones, withLease: true, tests: []test{
			{desc: distantNodes + "PING across the simulated network", load: pingAcrossLink},
			single("SET", atLeader, set), // comes first, because it creates the key
			single("SET and WAIT for one replica", atLeader, set, "WAIT 1 0"),
			single("GET at the leader", atLeader, "GET key"),
			single("GET at a follower", atReplica, "GET key"),
			{desc: distantNodes + bullMQ, load: blockedWorkers},
		}},
		etcdReadsRow("guide-etcd-loopback", threeNodes, cluster),
		etcdReadsRow("guide-etcd-distant", distantNodes, zones),
		slowDiskRow("guide-slow-disk", cluster),
		libraryScriptsRow("guide-libraries-node", oneNode, setup{}),
		libraryScriptsRow("guide-libraries-cluster", threeNodes, cluster),
		{name: "guide-compression", compressed: true, tests: []test{
			pipelined(oneNode+"GET of JSON documents", getKey, setJSON),
			pipelined(oneNode+"SET of JSON documents", setJSON, setJSON),
		}},
		memoryRow("guide-memory-json", oneNode+"JSON documents, about 1.4 kB on average", 0, true, anyOrder),
		memoryRow("guide-memory-random", oneNode+"incompressible values, 1,400 bytes", 0, true, randomBytes(1400)),
		memoryRow("guide-memory-small", oneNode+"small values, 100 bytes", 0, false, randomBytes(100)),
		memoryRow("guide-memory-cluster", threeNodes+"larger values, 4,000 bytes", 2, false, randomBytes(4000)),
		eventsRow("guide-events-node", oneNode, setup{fsync: "always"}),
		eventsRow("guide-events-cluster", threeNodes, cluster),
		scalingRow("guide-scaling-plain", 1),
		scalingRow("guide-scaling-pipelined", 16),
		{name: "guide-restart", setup: restarts, roundTime: 30 * time.Second, tests: []test{
			{desc: distantNodes + "restart of a replica, 1 GiB of data, 1,000 writes per second", load: restartReplica},
		}},
	}
}

// oneClient returns a load that measures the latency of a request, which consists of the commands
// in lines. It does not use valkey-benchmark, whose resolution of 8 µs is too coarse for a read.
func oneClient(at port, lines []string) load {
	return func(ctx context.Context, b *bench, s *side) (round, error) {
		return func() ([]sample, error) {
			all, err := timeRequests(ctx, s.addrs[at], b.roundTime, lines...)
			if err != nil {
				return nil, err
			}
			return []sample{{medianLatency, all.median()}, {tailLatency, all[len(all)*99/100]}}, nil
		}, nil
	}
}

// pingAcrossLink measures the round-trip time that the simulated network actually achieves.
func pingAcrossLink(ctx context.Context, b *bench, s *side) (round, error) {
	_, addr, err := delayedProxy(ctx, s.addrs[atLeader])
	return func() ([]sample, error) {
		all, err := timeRequests(ctx, addr.String(), b.roundTime/10, "PING")
		if err != nil {
			return nil, err
		}
		return []sample{{roundTrip, all.median()}}, nil
	}, err
}

// timeRequests sends one request after another for the duration d, and returns their latencies in
// milliseconds, in ascending order. Each request is a pipeline of the commands in lines.
func timeRequests(ctx context.Context, addr string, d time.Duration, lines ...string) (all series, err error) {
	c, err := (&redis.Server{Address: addr, Timeout: time.Minute}).Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for start := time.Now(); time.Since(start) < d && err == nil; {
		for _, line := range lines {
			c.Send(strings.Fields(line)...)
		}
		sent := time.Now()
		_, err = c.AwaitReplies(len(lines))
		all = append(all, time.Since(sent).Seconds()*1000)
	}
	slices.Sort(all)
	return all, err
}
