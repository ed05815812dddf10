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

// cacheRows has the work of a cache: large values, expiry and eviction.
func cacheRows() []row {
	set := func(size, connections, requests int, at port) step {
		c := commands{text: setKey, numbers: 20, size: size, connections: connections, pipeline: 1, port: at}
		return step{c, requests}
	}
	var mixed []step
	for _, size := range []int{900_000, 600_000, 1_200_000, 700_000} {
		mixed = append(mixed, set(size, 10, 60, atLeader))
	}
	onOneNode := []test{
		{work: "SET of 10 kB, 50 connections", load: inTurn(set(10_000, 50, 10_000, atLeader))},
		{work: "SET of 100 kB, 50 connections", load: inTurn(set(100_000, 50, 2000, atLeader))},
		{work: "SET of 1 MB, 10 connections", load: inTurn(set(1_000_000, 10, 200, atLeader))},
		{work: "SET of 0.6 to 1.2 MB in turn, 10 connections", load: inTurn(mixed...)},
	}
	// As behind a load balancer, two thirds of the requests arrive at a follower.
	onThreeNodes := []test{
		{
			work: "SET of 100 kB, 12 connections",
			load: inTurn(set(100_000, 12, 160, atLeader), set(100_000, 12, 320, atFollower)),
		},
		{
			work: "SET of 1 MB, 6 connections",
			load: inTurn(set(1_000_000, 6, 16, atLeader), set(1_000_000, 6, 32, atFollower)),
		},
	}
	sketches := inTurn(
		step{commands{text: "COPY start sketch REPLACE", fill: "PFADD start __rand_int__",
			numbers: 2000, connections: 1, pipeline: 1}, 1},
		step{commands{text: "PFADD sketch __rand_int__", numbers: 1e9, connections: 4, pipeline: 50}, 10_000},
	)
	intersections := inTurn(step{commands{
		text: "SINTER a b", fill: "SADD a both:__rand_1st__ a:__rand_1st__ ; SADD b both:__rand_1st__ b:__rand_1st__",
		numbers: 500, connections: 4, pipeline: 5,
	}, 1000})
	var traces []test
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu"} {
		for _, t := range []trace{
			{name: "mixed sizes"}, {name: "scans", scan: 1200}, {name: "a shifting hot set", shift: 3000},
		} {
			t.policy = policy
			// Two points more than 66 % are 1.03 times as many. With fewer misses, the target is stricter.
			traces = append(traces,
				test{work: policy + ": " + t.name, load: t.load, targets: targets{misses: {ratio: 1.03}}})
		}
	}
	mean := func(work string, ratio float64) test {
		return test{work: work + ": geometric mean", targets: targets{cpu: {ratio: ratio}}}
	}
	return []row{
		{name: "large-writes", onlyRedis: true, tests: onOneNode, mean: mean("one node in memory", 1.4)},
		{name: "large-synced", onlyRedis: true, tests: onOneNode, mean: mean("one node, every write synced", 1.25),
			setup: setup{fsync: "always"}},
		{name: "large-cluster", onlyRedis: true, tests: onThreeNodes, mean: mean("three nodes", 2.2),
			setup: setup{fsync: "always", replicas: 2, partitions: 1}},
		{name: "pfadd-sinter", onlyRedis: true, mean: mean("PFADD and SINTER", 1.6), tests: []test{
			{work: "PFADD, from 2,000 to 12,000 elements", load: sketches},
			{work: "SINTER of two sets of 1,000", load: intersections},
		}},
		{name: "mass-expiry", onlyRedis: true, tests: []test{{
			work: "a million keys expire together: until nine tenths are gone",
			load: massExpiry, targets: targets{seconds: {ratio: 1}},
		}}},
		{name: "hit-rate", onlyRedis: true, tests: traces},
	}
}

// massExpiry measures how long an idle server needs to remove keys that expire at the same moment.
func massExpiry(ctx context.Context, b *bench, s *side) (round, error) {
	keys := b.scaled(1_000_000)
	return func() ([]sample, error) {
		deadline := time.Now().Add(4 * b.each)
		c := commands{fill: fmt.Sprint(setKey, " PXAT ", deadline.UnixMilli()), numbers: keys}
		if err := c.prepare(ctx, b, s); err != nil {
			return nil, err
		}
		if time.Now().After(deadline) {
			return nil, errors.New("the keys expired before all were written: raise --each")
		}
		timeutil.Sleep(ctx, time.Until(deadline))
		err := clustertest.Poll(ctx, func() error {
			size, err := s.do(ctx, "DBSIZE") // counts an expired key until it is removed
			if err == nil && size.N > int64(keys/10) {
				return fmt.Errorf("%d keys are left", size.N)
			}
			return err
		})
		return []sample{{seconds, time.Since(deadline).Seconds()}}, err
	}, nil
}

// trace is a client of a cache: it reads keys with a Zipf distribution, and stores those that are missing.
type trace struct {
	name, policy string
	scan         int // of every 5,000 requests, this many are for keys that are never read again
	shift        int // after every 10,000 requests, this many of the most popular keys are replaced
}

const (
	traceRequests = 60_000
	traceWarmUp   = 20_000 // requests that are not counted
	tracePeriod   = 1000   // requests between two corrections of the memory limit
	cacheBytes    = 8e6    // of values
)

// valueSize returns the size of a key's value: 80 % are small, 17 % medium and 3 % large.
func valueSize(key int) int {
	switch percentile := key * 2654435761 >> 8 % 100; {
	case percentile < 80:
		return 100
	case percentile < 97:
		return 2000
	}
	return 60_000
}

// load measures the share of reads that miss. The servers count their memory differently, so the same
// limit would not be fair. Instead, each server's limit is corrected until it holds cacheBytes of values.
func (t trace) load(ctx context.Context, b *bench, s *side) (round, error) {
	return func() (_ []sample, failure error) {
		c, err := s.emptied(ctx)
		if err != nil {
			return nil, err
		}
		do := func(args ...string) resp.Value {
			reply, err := c.Do(args...)
			failure = cmp.Or(failure, err, ctx.Err())
			return reply
		}
		limit := int(cacheBytes)
		do("CONFIG", "SET", "maxmemory-policy", t.policy, "maxmemory", fmt.Sprint(limit))
		popular := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.01, 3, 30_000)
		var missed, heldSum float64
		for i := 1; i <= traceRequests && failure == nil; i++ {
			key := int(popular.Uint64()) + i/10_000*t.shift
			if i%5000 < t.scan {
				key = 1e6 + i
			}
			if i == traceWarmUp+1 {
				missed = 0
				heldSum = 0
			}
			if do("GET", fmt.Sprint(key)).Bulk == nil {
				missed++
				do("SET", fmt.Sprint(key), strings.Repeat("v", valueSize(key)))
			}
			if i%tracePeriod != 0 {
				continue
			}
			// Redis measures the age of a key in seconds, so a trace without pauses would put it at a disadvantage.
			timeutil.Sleep(ctx, b.each/30)
			held := 0
			for _, name := range do("KEYS", "*").Elements {
				key, _ := strconv.Atoi(string(name.Bulk))
				held += valueSize(key)
			}
			heldSum += float64(held)
			if i > traceWarmUp/2 { // the cache is full
				limit += (cacheBytes - held) / 2
				do("CONFIG", "SET", "maxmemory", fmt.Sprint(limit))
			}
		}
		const counted = traceRequests - traceWarmUp
		return []sample{{misses, 100 * missed / counted}, {heldData, heldSum * tracePeriod / counted / 1e6}}, failure
	}, nil
}
