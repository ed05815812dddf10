package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// cacheRows returns the benchmarks for cache workloads, which involve large values, expiry and
// eviction.
//
// A row is a named group of tests that share a server setup. Each test runs on every side, which is
// the set of running servers for one product (here VegaDB or Redis), and a round is one measurement
// on one side. A target is the highest acceptable ratio of VegaDB's result to Redis's, so {cpu:
// {ratio: 1.4}} allows 1.4 times the CPU time per request.
func cacheRows() []row {
	// set returns a step that sends a fixed number of SET requests, with values of size bytes, to
	// the leader or a follower. cycle repeats its steps for the duration of a round.
	set := func(size, connections, requests int, at port) step {
		c := commands{text: setKey, keyspace: 20, size: size, connections: connections, pipeline: 1, port: at}
		return step{c, requests}
	}
	var mixed []step
	for _, size := range []int{900_000, 600_000, 1_200_000, 700_000} {
		mixed = append(mixed, set(size, 10, 60, atLeader))
	}
	onOneNode := []test{
		{desc: "SET of 10 kB, 50 connections", load: cycle(set(10_000, 50, 10_000, atLeader))},
		{desc: "SET of 100 kB, 50 connections", load: cycle(set(100_000, 50, 2000, atLeader))},
		{desc: "SET of 1 MB, 10 connections", load: cycle(set(1_000_000, 10, 200, atLeader))},
		{desc: "SET of 0.6 to 1.2 MB in turn, 10 connections", load: cycle(mixed...)},
	}
	// Send two thirds of the requests to a follower, as a load balancer would.
	onThreeNodes := []test{
		{
			desc: "SET of 100 kB, 12 connections",
			load: cycle(set(100_000, 12, 160, atLeader), set(100_000, 12, 320, atFollower)),
		},
		{
			desc: "SET of 1 MB, 6 connections",
			load: cycle(set(1_000_000, 6, 16, atLeader), set(1_000_000, 6, 32, atFollower)),
		},
	}
	// Each cycle resets a HyperLogLog to a copy of "start", which has 2,000 elements, and then adds
	// 10,000 random elements. The fill command creates the data beforehand, and valkey-benchmark
	// replaces __rand_int__ with a number below keyspace.
	sketches := cycle(
		step{commands{text: "COPY start sketch REPLACE", fill: "PFADD start __rand_int__",
			keyspace: 2000, connections: 1, pipeline: 1}, 1},
		step{commands{text: "PFADD sketch __rand_int__", keyspace: 1e9, connections: 4, pipeline: 50}, 10_000},
	)
	// Each set has 500 members that are in both sets, and 500 that are not.
	intersections := cycle(step{commands{
		text: "SINTER a b", fill: "SADD a both:__rand_1st__ a:__rand_1st__ ; SADD b both:__rand_1st__ b:__rand_1st__",
		keyspace: 500, connections: 4, pipeline: 5,
	}, 1000})
	var traces []test
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu"} {
		for _, t := range []trace{
			{name: "mixed sizes"}, {name: "scans", scan: 1200}, {name: "a shifting hot set", shift: 3000},
		} {
			t.policy = policy
			// At a miss rate of 66%, two extra percentage points are a ratio of 1.03. The same
			// ratio is a stricter target when the miss rate is lower.
			traces = append(traces,
				test{desc: policy + ": " + t.name, load: t.load, targets: targets{misses: {ratio: 1.03}}})
		}
	}
	// mean returns the summary line of a row, which limits the geometric mean of its tests' CPU
	// time to ratio times Redis's.
	mean := func(work string, ratio float64) test {
		return test{desc: work + ": geometric mean", targets: targets{cpu: {ratio: ratio}}}
	}
	return []row{
		{name: "large-writes", onlyRedis: true, tests: onOneNode, mean: mean("one node in memory", 1.4)},
		{name: "large-synced", onlyRedis: true, tests: onOneNode, mean: mean("one node, every write synced", 1.25),
			setup: setup{fsync: "always"}},
		{name: "large-cluster", onlyRedis: true, tests: onThreeNodes, mean: mean("three nodes", 2.2),
			setup: setup{fsync: "always", replicas: 2, partitions: 1}},
		{name: "pfadd-sinter", onlyRedis: true, mean: mean("PFADD and SINTER", 1.6), tests: []test{
			{desc: "PFADD, from 2,000 to 12,000 elements", load: sketches},
			{desc: "SINTER of two sets of 1,000", load: intersections},
		}},
		{name: "mass-expiry", onlyRedis: true, roundTime: 20 * time.Second, tests: []test{{
			desc: "a million keys expire together: until nine tenths are gone",
			load: massExpiry, targets: targets{seconds: {ratio: 1}},
		}}},
		{name: "hit-rate", onlyRedis: true, roundTime: 10 * time.Second, tests: traces},
	}
}

// massExpiry measures how long an idle server takes to remove 90% of a million keys that all expire
// at the same time.
func massExpiry(ctx context.Context, b *bench, s *side) (round, error) {
	e := newExpiry(b, s, 1_000_000)
	return func() ([]sample, error) {
		if err := e.prepare(ctx); err != nil {
			return nil, err
		}
		err := e.await(ctx, e.keys/10)
		return []sample{{seconds, time.Since(e.deadline).Seconds()}}, err
	}, nil
}

// An expiry makes many keys of one side expire at the same time. It can be repeated.
type expiry struct {
	side      *side
	keys      int           // number of keys that expire
	otherKeys int           // number of keys that stay
	lead      time.Duration // time allowed for writing the keys
	deadline  time.Time
}

func newExpiry(b *bench, s *side, keys int) *expiry {
	return &expiry{side: s, keys: b.scaled(keys), lead: 2 * b.roundTime}
}

// prepare writes the keys, and returns one second before they expire. The deadline has to be chosen
// before the first write, so prepare starts over if the writes take longer than it expected.
func (e *expiry) prepare(ctx context.Context) error {
	value := strings.Repeat("v", valueBytes)
	for range 5 {
		began := time.Now()
		e.deadline = began.Add(e.lead + time.Second)
		at := fmt.Sprint(e.deadline.UnixMilli())
		err := e.side.write(ctx, e.keys, func(key int) []string {
			return []string{"SET", fmt.Sprintf("ttl:%012d", key), value, "PXAT", at}
		})
		if err != nil {
			return err
		}
		spare := time.Until(e.deadline) - time.Second
		if spare > 0 {
			e.lead = time.Since(began) * 3 / 2
			timeutil.Sleep(ctx, spare)
			return e.side.checkKeys(ctx, e.otherKeys+e.keys)
		}
		e.lead = 2 * time.Since(began)
	}
	return errors.New("the keys kept expiring before all of them were written")
}

// await waits until the server has removed all but the given number of the expired keys.
func (e *expiry) await(ctx context.Context, remaining int) error {
	timeutil.Sleep(ctx, time.Until(e.deadline))
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return clustertest.Poll(ctx, func() error {
		size, err := e.side.do(ctx, "DBSIZE") // includes expired keys that have not been removed yet
		if n := int(size.N) - e.otherKeys; n > remaining {
			return fmt.Errorf("%d expired keys remain", n)
		}
		return err
	})
}

// trace simulates a cache client. It reads keys with a Zipf distribution and stores each key that
// it misses.
type trace struct {
	name, policy string
	scan         int // requests per 5,000 that are for keys that are never read again
	shift        int // number of hot keys that are replaced every 10,000 requests
}

const (
	traceRequests = 60_000
	traceWarmUp   = 20_000 // initial requests that are not measured
	tracePeriod   = 1000   // requests between adjustments of the memory limit
	cacheBytes    = 8e6    // target total size of the cached values
)

// valueSize returns the size of a key's value, chosen by hashing the key. 80% of the values are
// small, 17% are medium and 3% are large.
func valueSize(key int) int {
	// This is Knuth's multiplicative hash, which keeps a key's size independent of its popularity.
	switch percentile := key * 2654435761 >> 8 % 100; {
	case percentile < 80:
		return 100
	case percentile < 97:
		return 2000
	}
	return 60_000
}

// load measures the cache miss rate. The servers account for memory differently, so giving them the
// same memory limit would not be fair. Instead, each server's limit is adjusted until the server
// holds cacheBytes of values.
func (t trace) load(ctx context.Context, b *bench, s *side) (round, error) {
	return func() (_ []sample, firstErr error) {
		c, err := s.flushAll(ctx)
		if err != nil {
			return nil, err
		}
		do := func(args ...string) resp.Value {
			reply, err := c.Do(args...)
			firstErr = cmp.Or(firstErr, err, ctx.Err())
			return reply
		}
		limit := int(cacheBytes)
		do("CONFIG", "SET", "maxmemory-policy", t.policy, "maxmemory", fmt.Sprint(limit))
		zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.01, 3, 30_000)
		var missed, cachedBytesSum float64
		for i := 1; i <= traceRequests && firstErr == nil; i++ {
			// Low keys are the most popular, so adding a growing offset moves the hot set.
			key := int(zipf.Uint64()) + i/10_000*t.shift
			if i%5000 < t.scan {
				// Simulate a scan with a new key from outside the Zipf range.
				key = 1e6 + i
			}
			if i == traceWarmUp+1 {
				missed = 0
				cachedBytesSum = 0
			}
			if do("GET", fmt.Sprint(key)).Bulk == nil {
				missed++
				do("SET", fmt.Sprint(key), strings.Repeat("v", valueSize(key)))
			}
			if i%tracePeriod != 0 {
				continue
			}
			// Redis tracks idle times with a resolution of one second, so running the trace without
			// pauses would put it at a disadvantage.
			timeutil.Sleep(ctx, b.roundTime/30)
			cachedBytes := 0
			for _, name := range do("KEYS", "*").Elements {
				key, _ := strconv.Atoi(string(name.Bulk))
				cachedBytes += valueSize(key)
			}
			cachedBytesSum += float64(cachedBytes)
			if i > traceWarmUp/2 { // by now, the cache is full
				// Correct half of the difference in each period, so that the size converges
				// gradually.
				limit += (cacheBytes - cachedBytes) / 2
				do("CONFIG", "SET", "maxmemory", fmt.Sprint(limit))
			}
		}
		const counted = traceRequests - traceWarmUp
		return []sample{{misses, 100 * missed / counted},
			{heldData, cachedBytesSum * tracePeriod / counted / 1e6}}, firstErr
	}, nil
}
