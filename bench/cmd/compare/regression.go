package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"strings"
	"sync"
)

// This file implements --regression, which compares the CPU time of two builds on a few core
// workloads. A shared machine changes its speed by 10% or more within seconds, which hides a small
// regression even if the builds take turns. Here, both builds run at the same time, so that every
// disturbance affects both. Throughput is meaningless under these conditions, and is not reported.

// tolerance is the ratio of CPU times above which a workload counts as a regression. It lies halfway
// between no change and the 5% that the comparison must detect.
const tolerance = 1.025

func regressionRows() []row {
	add := func(r *row, desc string, c commands) {
		c.keyspace = 100_000
		load := func(ctx context.Context, b *bench, s *side) (round, error) {
			measure, err := c.load(ctx, b, s)
			return onlyCPU(measure), err
		}
		r.tests = append(r.tests, test{desc: desc, load: load})
	}
	pipelined := func(text string) commands { return commands{text: text, connections: 8, pipeline: 100} }
	plain := func(text string) commands { return commands{text: text, connections: 50, pipeline: 1} }
	filled := func(c commands) commands {
		c.fill = setKey
		return c
	}

	node := row{name: "one node", setup: setup{oneCPU: true}, together: true}
	add(&node, "pipelined SET", pipelined(setKey))
	add(&node, "pipelined GET", filled(pipelined(getKey)))
	add(&node, "pipelined GET of missing keys", pipelined("GET missing:__rand_int__"))
	add(&node, "GET, 50 clients", filled(plain(getKey)))
	add(&node, "pipelined collection writes", pipelined("HSET hash __rand_int__ __data__ ; "+
		"ZADD ranks __rand_int__ m:__rand_int__ ; RPUSH list __data__ ; LPOP list"))
	add(&node, "a token bucket script",
		commands{script: limiterScript, text: "limiter:__rand_int__ 100", connections: 8, pipeline: 16})

	synced := row{name: "one synced node", setup: setup{fsync: "always"}, together: true}
	add(&synced, "pipelined SET", pipelined(setKey))

	cluster := row{name: "three nodes", setup: setup{fsync: "always", replicas: 2}, together: true}
	add(&cluster, "pipelined SET", pipelined(setKey))
	add(&cluster, "SET, 50 clients", plain(setKey))
	rows := []row{node, synced, cluster}

	// The level is explicit, because the default is not the same in every release.
	for _, level := range []string{"linearizable", "lease"} {
		reads := row{name: "three nodes, " + level, setup: cluster.setup, together: true}
		reads.setup.readLevel = level
		get := filled(plain(getKey))
		add(&reads, "GET, 50 clients", get)
		get.port = atReplica
		add(&reads, "GET at a follower", get)
		add(&reads, "pipelined GET", filled(pipelined(getKey)))
		rows = append(rows, reads)
	}
	return rows
}

// measureTogether runs one round on all sides at the same time, and returns each side's samples.
func measureTogether(sides []round) ([][]sample, error) {
	samples := make([][]sample, len(sides))
	errs := make([]error, len(sides))
	var wg sync.WaitGroup
	for i, measure := range sides {
		wg.Go(func() { samples[i], errs[i] = measure() })
	}
	wg.Wait()
	return samples, errors.Join(errs...)
}

// runRegression compares b.server with b.against, prints one line per workload, and returns an error
// if any of them has regressed.
func (b *bench) runRegression(ctx context.Context) error {
	if b.against == "" {
		return errors.New("--regression requires --against")
	}
	rows := regressionRows()
	if err := b.checkSelection(rows); err != nil {
		return err
	}
	if err := b.prepare(ctx); err != nil {
		return err
	}
	var lines strings.Builder
	var regressed []string
	for _, r := range rows {
		results, err := b.measureFreshly(ctx, r)
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		for _, result := range results {
			name := r.name + ": " + result.Work
			c := changeOf(result.Sides[0].Values, result.Sides[1].Values)
			fmt.Fprintf(&lines, "%-46s %8.2f %8.2f %6.3f  %.3f–%.3f  %s\n", name, result.Sides[1].Values.median(),
				result.Sides[0].Values.median(), c.median, c.low, c.high, c.verdict())
			if c.verdict() == worse {
				regressed = append(regressed, name)
			}
		}
	}
	fmt.Printf("%-46s %8s %8s %6s  %s\n%s", "µs of CPU time per request", "before", "after", "ratio",
		"middle half", lines.String())
	if len(regressed) > 0 {
		return errors.New("these workloads need more CPU time than before: " + strings.Join(regressed, "; "))
	}
	return nil
}

// measureFreshly measures a row several times with new servers, and combines the rounds. Two
// processes of the same build can differ by a few percent for as long as they run, depending on where
// their memory happens to lie, so more rounds with the same servers would not help.
func (b *bench) measureFreshly(ctx context.Context, r row) (all []result, err error) {
	const starts = 4
	for start := range starts {
		log.Printf("%s: run %d of %d", r.name, start+1, starts)
		results, err := b.runRow(ctx, r)
		if err != nil {
			return nil, err
		}
		if all == nil {
			all = results
			continue
		}
		for i, result := range results {
			for j, side := range result.Sides {
				all[i].Sides[j].Values = append(all[i].Sides[j].Values, side.Values...)
			}
		}
	}
	return all, nil
}

// A change summarizes the per-round ratios of two builds by their median and quartiles.
type change struct{ low, median, high float64 }

func changeOf(after, before series) change {
	ratios := after.over(before)
	slices.Sort(ratios)
	quarter := len(ratios) / 4
	return change{low: ratios[quarter], median: ratios.median(), high: ratios[len(ratios)-1-quarter]}
}

// The verdicts for a change that is neither better nor worse.
const (
	inconclusive = "inconclusive; repeat on a quieter machine" // the rounds disagree too much
	noRegression = "no regression"
)

// verdict classifies a change in CPU time. It is better or worse only if the median exceeds the
// tolerance and at least three quarters of the rounds agree about the direction.
func (c change) verdict() string {
	switch {
	case c.median > tolerance && c.low > 1:
		return worse
	case c.median < 1/tolerance && c.high < 1:
		return better
	case c.median > tolerance, c.high > tolerance*tolerance:
		return inconclusive
	}
	return noRegression
}
