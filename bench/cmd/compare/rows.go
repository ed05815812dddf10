package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// This file lists the benchmarks and their performance targets. Each test runs on VegaDB and on its
// peers, which are normally Redis and Valkey. The running servers of one product are called a side.
// A target such as {rate: {ratio: 1.3}} requires at least 1.3 times the throughput of the best
// peer, and {cpu: {ratio: 0.7}} allows at most 0.7 times its CPU time.

// row is a named group of tests that run on the same servers.
type row struct {
	name  string
	setup setup
	tests []test
	mean  test // reports the tests' geometric mean, unless its desc is empty

	withEtcd     bool // add etcd as a peer, and check the targets against it
	withoutRedis bool
	onlyRedis    bool // do not run Valkey
	withLease    bool // also run the tests whose description contains GET at the lease level
	compressed   bool // also run VegaDB with compression
	scaling      bool // compare VegaDB clusters of several sizes with each other, and with no other peer
	ranked       bool // sort by worst ratio, and publish only the first ten results
	// fresh makes each measurement start its own servers.
	fresh bool
	// together runs each round on all sides at the same time. It suits only metrics that do not
	// depend on having the machine to oneself.
	together bool
	// roundTime, if not 0, estimates how long one side takes for one round of a test. It is set for
	// tests that do not last as long as --each specifies, and limits them to three rounds.
	roundTime time.Duration
	// baseline, if not empty, is the name of an additional peer that the targets are checked
	// against. This peer is the same VegaDB build, but with one partition and, if the load supports
	// it, with small values.
	baseline string
}

func (r row) inGuide() bool { return strings.HasPrefix(r.name, "guide-") }

// test is a single workload and its performance targets. desc describes the workload, and
// identifies it in the saved results.
type test struct {
	desc    string
	load    load
	targets targets
}

// load prepares a side for a test, warms it up if necessary, and returns a function that measures
// one round on that side.
type load func(context.Context, *bench, *side) (round, error)

// round runs a workload once and returns one sample per metric.
type round func() ([]sample, error)

// allRows returns all rows, in the order in which they appear in bench/README.md.
func allRows() []row {
	return slices.Concat(guideRows(), oneNodeRows(), scriptRows(), []row{typesRow()}, clusterRows(),
		pipelineRows(), cacheRows(), []row{sweepRow()})
}

const (
	getKey = "GET key:__rand_int__"
	setKey = "SET key:__rand_int__ __data__"
)

func oneNodeRows() []row {
	resp := func(text string, pipeline int) load {
		return commands{text: text, fill: setKey, keyspace: 1_000_000, connections: 50, pipeline: pipeline}.load
	}
	respRow := func(pipeline int, get, set targets) row {
		work := fmt.Sprintf(", 50 connections, pipeline %d, in memory", pipeline)
		return row{name: fmt.Sprint("resp-p", pipeline), tests: []test{
			{"RESP GET" + work, resp(getKey, pipeline), get},
			{"RESP SET" + work, resp(setKey, pipeline), set},
		}}
	}
	nativeRow := func(name string, callers, batch int, t targets) row {
		work := fmt.Sprintf(", %d goroutines, %d per call: our client against rueidis on Redis", callers, batch)
		return row{name: name, tests: []test{
			{"GET" + work, calls{workload.Read, callers, batch, valueBytes}.load, t},
			{"SET" + work, calls{workload.Update, callers, batch, valueBytes}.load, t},
		}}
	}
	synced := setup{fsync: "always"}
	parity := targets{rate: {ratio: 1}}
	faster := targets{rate: {ratio: 1.3}, cpu: {ratio: 0.7}}
	return []row{
		{name: "fsync-always", setup: synced, tests: []test{{
			"RESP SET, 50 connections, no pipeline, fsync always", resp(setKey, 1),
			targets{rate: {ratio: 1.15}, cpu: {ratio: 0.95}},
		}}},
		// The arguments are the pipeline depth, the targets for GET, and the targets for SET.
		respRow(1, parity, parity),
		respRow(16, faster, faster),
		respRow(100, nil, targets{cpu: {ratio: 0.6}}),
		// The numbers are the goroutine count and the keys per call.
		nativeRow("native", 1000, 1, targets{rate: {ratio: 2}}),
		nativeRow("native-batch", 16, 100, targets{rate: {ratio: 4}}),
		{name: "jobs", setup: synced, tests: []test{
			{"asynq, every write synced", jobs("asynq", atLeader), parity},
			{"bullmq, every write synced", jobs("bullmq", atLeader), parity},
		}},
		{name: "restart", setup: setup{snapshots: true}, roundTime: 10 * time.Second, tests: []test{{
			"restart after kill -9 with 5,000,000 entries", restart,
			targets{seconds: {ratio: 0.5}},
		}}},
		{name: "memory", roundTime: 15 * time.Second, tests: []test{{
			"5,000,000 entries of 16 B keys and 64 B values, in memory", memory,
			targets{bytesPerEntry: {absolute: 108}},
		}}},
	}
}

// typesRow returns a row that covers the common commands of each data type. Each read test uses the
// data written by the test before it.
func typesRow() row {
	r := row{name: "types"}
	add := func(work, text, fill string) {
		c := commands{text: text, fill: fill, keyspace: 100_000, connections: 4, pipeline: 100}
		r.tests = append(r.tests, test{desc: work + ", 4 connections, pipeline 100", load: c.load})
	}
	for _, t := range []struct{ name, write, read string }{
		{"a large hash", "HSET hash __rand_int__ __data__", "HGET hash __rand_int__"},
		{"small hashes", "HSET hash:__rand_int__ a 1 b 2 c 3 d 4 e 5", "HGET hash:__rand_int__ c"},
		{"a set", "SADD set __rand_int__", "SISMEMBER set __rand_int__"},
		{"a sorted set", "ZADD ranks __rand_int__ m:__rand_int__", "ZRANK ranks m:__rand_int__ ; ZRANGE ranks 500 509"},
		{"a list", "RPUSH list __rand_int__", "LINDEX list 5000"},
		{"a stream", "XADD stream * sensor __rand_int__", "XRANGE stream - + COUNT 10"},
		{"10 strings", "MSET" + strings.Repeat(" key:__rand_int__ __data__", 10),
			"MGET" + strings.Repeat(" key:__rand_int__", 10)},
	} {
		add("writes of "+t.name, t.write, t.write)
		add("reads of "+t.name, t.read, "")
	}
	add("LPUSH, RPOPLPUSH and LPOP in turn", "LPUSH a __rand_int__ ; RPOPLPUSH a b ; LPOP b", "")
	add("MULTI, 8 × SET and EXEC in turn", "MULTI"+strings.Repeat(" ; "+setKey, 8)+" ; EXEC", "")
	return r
}

func manyGroups() setup { return setup{fsync: "always", replicas: 2, partitions: manyPartitions} }

func clusterRows() []row {
	twoReplicas := setup{fsync: "always", replicas: 2}
	oneGroup := setup{fsync: "always", replicas: 1, partitions: 1}
	slowDisks := oneGroup
	slowDisks.syncDelay = 20 * time.Millisecond

	writes := calls{kind: workload.Update, callers: 1000, valueBytes: 100}
	reads := calls{kind: workload.Read, callers: 1000, valueBytes: 100}
	queues := []test{
		{desc: "a queue: two shared connections to a follower", load: queue{atFollower, true}.load},
		{desc: "a queue: 20 connections to the leader", load: queue{atLeader, false}.load},
	}
	return []row{
		{name: "quorum-writes", setup: twoReplicas, withEtcd: true, tests: []test{{
			"quorum writes of 100 B, 1,000 callers, fsync always", writes.load, targets{rate: {ratio: 8}},
		}}},
		{name: "linearizable-reads", setup: twoReplicas, withEtcd: true, tests: []test{{
			"linearizable reads (Redis and Valkey: from the primary), 1,000 callers", reads.load,
			targets{rate: {ratio: 18}},
		}}},
		{name: "limiter", setup: oneGroup, tests: []test{{
			"a token bucket at the leader, 200 connections, no pipeline",
			commands{script: limiterScript, text: "{limiter}:__rand_int__ 100", connections: 200, pipeline: 1}.load,
			nil,
		}}},
		{name: "queue", setup: oneGroup, tests: queues, mean: test{
			"a queue: geometric mean", nil, targets{rate: {ratio: 0.6}},
		}},
		{name: "queue-slow-disk", setup: slowDisks, tests: queues, mean: test{
			"a queue, each sync 20 ms slower: geometric mean", nil, targets{rate: {ratio: 1}},
		}},
		{name: "cluster-jobs", setup: oneGroup, tests: []test{
			{desc: "asynq, at the leader", load: jobs("asynq", atLeader)},
			{desc: "bullmq, at the leader", load: jobs("bullmq", atLeader)},
		}},
		{name: "blocked-workers", setup: oneGroup, tests: []test{
			{desc: "bullmq with eight workers, at the leader", load: blockedWorkers},
		}},
		{name: "failover", setup: manyGroups(), withoutRedis: true, roundTime: time.Minute, tests: []test{{
			"node killed, 12 times: the longest time until each partition takes a write", failover,
			targets{seconds: {absolute: 1.5}},
		}}},
	}
}

// pipelineRows returns the rows that measure pipelining in a cluster. They show whether the cost of
// a commit or a read confirmation is paid once per pipeline or once per command.
func pipelineRows() []row {
	oneGroup := setup{fsync: "always", replicas: 2, partitions: 1}
	portNames := [...]string{atLeader: "the leader", atFollower: "a follower", atReplica: "a follower"}
	// pipelined returns a test that sends the command in text over the given number of connections,
	// each with the given pipeline depth. t is nil if the test has no targets of its own.
	pipelined := func(text string, at port, connections, pipeline int, t targets) test {
		name, _, _ := strings.Cut(text, " ")
		work := fmt.Sprintf("%s at %s, connections × pipeline: %d × %d", name, portNames[at], connections, pipeline)
		c := commands{
			text: text, fill: setKey, keyspace: 100_000, connections: connections, pipeline: pipeline, port: at,
		}
		return test{desc: work, load: c.load, targets: t}
	}
	return []row{
		{name: "plain-clients", setup: oneGroup, tests: []test{
			pipelined(getKey, atLeader, 50, 1, nil),
			pipelined(setKey, atLeader, 50, 1, nil),
		}, mean: test{desc: "GET and SET without a pipeline: geometric mean"}},
		{name: "pipelined-writes", setup: oneGroup, tests: []test{
			pipelined(setKey, atLeader, 20, 50, nil),
			pipelined("HSET hash __rand_int__ __data__", atLeader, 20, 50, nil),
			pipelined("RPUSH list __rand_int__", atLeader, 20, 50, nil),
		}, mean: test{desc: "three kinds of write: geometric mean", targets: targets{cpu: {ratio: 1}}}},
		{name: "pipelined-reads", setup: oneGroup, tests: []test{
			pipelined(getKey, atLeader, 50, 16, nil),
			pipelined(getKey, atLeader, 20, 50, nil),
		}, mean: test{desc: "linearizable reads: geometric mean", targets: targets{cpu: {ratio: 1.6}}}},
		{name: "follower", setup: oneGroup, tests: []test{
			pipelined("LPUSH list __data__", atFollower, 1, 50, nil),
			pipelined(getKey, atReplica, 4, 50, targets{cpu: {ratio: 2.2}}),
		}},
		{name: "12-partitions", setup: manyGroups(), withoutRedis: true, baseline: "one partition", tests: []test{
			pipelined(setKey, atLeader, 20, 50, targets{cpu: {ratio: 1.5}}),
			pipelined(getKey, atLeader, 20, 50, targets{cpu: {ratio: 1.5}}),
			{desc: "BullMQ removes 4,000 jobs at once", load: removeJobs, targets: targets{cpu: {ratio: 2}}},
		}},
	}
}
