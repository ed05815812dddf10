package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// This file lists the benchmarks. The rows that are defined here and in scripts.go are the workloads
// from which "make pgo" records its profile.

// row is a named group of tests that run on the same servers.
type row struct {
	name  string
	setup setup
	tests []test
	mean  test // reports the tests' geometric mean, unless its desc is empty

	withEtcd     bool // add etcd as a peer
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
}

func (r row) inGuide() bool { return strings.HasPrefix(r.name, "guide-") }

// test is a single workload. desc describes it, and identifies it in the saved results.
type test struct {
	desc string
	load load
}

// load prepares a side for a test, warms it up if necessary, and returns a function that measures
// one round on that side.
type load func(context.Context, *bench, *side) (round, error)

// round runs a workload once and returns one sample per metric.
type round func() ([]sample, error)

// allRows returns all rows, in the order in which their results are printed.
func allRows() []row {
	return slices.Concat(guideRows(), oneNodeRows(), scriptRows(), []row{typesRow()}, clusterRows(),
		pipelineRows(), coreRows(), []row{sweepRow()})
}

const (
	getKey = "GET key:__rand_int__"
	setKey = "SET key:__rand_int__ __data__"
)

func oneNodeRows() []row {
	resp := func(text string, pipeline int) load {
		return commands{text: text, fill: setKey, keyspace: 1_000_000, connections: 50, pipeline: pipeline}.load
	}
	respRow := func(pipeline int) row {
		work := fmt.Sprintf(", 50 connections, pipeline %d, in memory", pipeline)
		return row{name: fmt.Sprint("resp-p", pipeline), tests: []test{
			{"RESP GET" + work, resp(getKey, pipeline)},
			{"RESP SET" + work, resp(setKey, pipeline)},
		}}
	}
	nativeRow := func(name string, callers, batch int) row {
		work := fmt.Sprintf(", %d goroutines, %d per call: our client against rueidis on Redis", callers, batch)
		return row{name: name, tests: []test{
			{"GET" + work, calls{workload.Read, callers, batch, valueBytes}.load},
			{"SET" + work, calls{workload.Update, callers, batch, valueBytes}.load},
		}}
	}
	return []row{
		{name: "fsync-always", setup: setup{fsync: "always"}, tests: []test{
			{"RESP SET, 50 connections, no pipeline, fsync always", resp(setKey, 1)},
		}},
		respRow(1),
		respRow(16),
		// The numbers are the goroutine count and the keys per call.
		nativeRow("native", 1000, 1),
		nativeRow("native-batch", 16, 100),
	}
}

// coreRows returns the rows that give one server 1, 2, 4 and so on, up to half of the machine's CPUs.
func coreRows() (rows []row) {
	for cpus := 1; cpus <= runtime.NumCPU()/2; cpus *= 2 {
		r := row{name: fmt.Sprint("cores-", cpus), setup: setup{cpus: cpus}}
		for _, pipeline := range []int{1, 32} {
			for _, text := range []string{getKey, setKey, "HSET hash:__rand_int__ field __data__"} {
				c := commands{
					text: text, fill: setKey, keyspace: 1_000_000, connections: 32 * cpus, pipeline: pipeline,
					serverCPUs: cpus,
				}
				name, _, _ := strings.Cut(text, " ")
				desc := fmt.Sprintf("%s, %d connections, pipeline %d, in memory", name, c.connections, pipeline)
				r.tests = append(r.tests, test{desc, c.load})
			}
		}
		rows = append(rows, r)
	}
	return rows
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

func clusterRows() []row {
	twoReplicas := setup{fsync: "always", replicas: 2}
	oneGroup := setup{fsync: "always", replicas: 1, partitions: 1}
	writes := calls{kind: workload.Update, callers: 1000, valueBytes: 100}
	reads := calls{kind: workload.Read, callers: 1000, valueBytes: 100}
	limiter := commands{script: limiterScript, text: "{limiter}:__rand_int__ 100", connections: 200, pipeline: 1}
	return []row{
		{name: "quorum-writes", setup: twoReplicas, withEtcd: true, tests: []test{
			{"quorum writes of 100 B, 1,000 callers, fsync always", writes.load},
		}},
		{name: "linearizable-reads", setup: twoReplicas, withEtcd: true, tests: []test{
			{"linearizable reads (Redis and Valkey: from the primary), 1,000 callers", reads.load},
		}},
		{name: "limiter", setup: oneGroup, tests: []test{
			{"a token bucket at the leader, 200 connections, no pipeline", limiter.load},
		}},
		{name: "queue", setup: oneGroup, tests: []test{
			{"a queue: two shared connections to a follower", queue{atFollower, true}.load},
			{"a queue: 20 connections to the leader", queue{atLeader, false}.load},
		}},
		{name: "blocked-workers", setup: oneGroup, tests: []test{
			{"bullmq with eight workers, at the leader", blockedWorkers},
		}},
	}
}

// pipelineRows returns the rows that measure pipelining in a cluster. They show whether the cost of
// a commit or a read confirmation is paid once per pipeline or once per command.
func pipelineRows() []row {
	oneGroup := setup{fsync: "always", replicas: 2, partitions: 1}
	portNames := [...]string{atLeader: "the leader", atFollower: "a follower", atReplica: "a follower"}
	// pipelined returns a test that sends the command in text over the given number of connections,
	// each with the given pipeline depth.
	pipelined := func(text string, at port, connections, pipeline int) test {
		name, _, _ := strings.Cut(text, " ")
		work := fmt.Sprintf("%s at %s, connections × pipeline: %d × %d", name, portNames[at], connections, pipeline)
		c := commands{
			text: text, fill: setKey, keyspace: 100_000, connections: connections, pipeline: pipeline, port: at,
		}
		return test{desc: work, load: c.load}
	}
	return []row{
		{name: "pipelined-writes", setup: oneGroup, tests: []test{
			pipelined(setKey, atLeader, 20, 50),
			pipelined("HSET hash __rand_int__ __data__", atLeader, 20, 50),
			pipelined("RPUSH list __rand_int__", atLeader, 20, 50),
		}},
		{name: "pipelined-reads", setup: oneGroup, tests: []test{
			pipelined(getKey, atLeader, 50, 16),
			pipelined(getKey, atLeader, 20, 50),
		}},
		{name: "follower", setup: oneGroup, tests: []test{
			pipelined("LPUSH list __data__", atFollower, 1, 50),
			pipelined(getKey, atReplica, 4, 50),
		}},
	}
}
