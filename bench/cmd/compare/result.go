package main

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
)

// This file aggregates measurements and formats them for the results table. A test is measured in
// several rounds, on VegaDB and on each peer (Redis, Valkey or etcd). Each of these products is
// called a side.

// metric is a measured quantity. Its value is the unit shown in the results.
type metric string

const (
	rate          metric = "op/s"
	cpu           metric = "µs CPU" // per operation, summed over all servers
	seconds       metric = "s"
	bytesPerEntry metric = "B per entry" // resident memory
	misses        metric = "% misses"    // of all cache reads
	heldData      metric = "MB of values"
	medianLatency metric = "ms (median)"
	tailLatency   metric = "ms (p99)"
	capacity      metric = "MiB of data" // keys and values that fit in a container
)

func (m metric) higherIsBetter() bool { return m == rate || m == capacity }

type sample struct {
	metric metric
	value  float64
}

// targets maps a metric to its worst acceptable median. The limit applies either to the ratio
// between VegaDB and the first peer, or to VegaDB's absolute result.
type targets map[metric]struct{ ratio, absolute float64 }

// series holds one value per round.
type series []float64

// median returns the median value. Unlike the mean, it is not skewed by a single noisy round.
func (s series) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// dividedBy returns the ratio of s to other for each round. Dividing per round cancels out noise
// that affected both sides.
func (s series) dividedBy(other series) (ratios series) {
	for i := range s {
		ratios = append(ratios, s[i]/other[i])
	}
	return ratios
}

// String formats the median, followed by the range in parentheses.
func (s series) String() string {
	return fmt.Sprintf("%s (%s–%s)", format(s.median()), format(slices.Min(s)), format(slices.Max(s)))
}

// format formats a number with about three significant digits. Numbers of 100 or more are rounded
// to an integer.
func format(v float64) string {
	switch {
	case v >= 100:
		return status.Thousands(int64(math.Round(v)))
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// sideResult holds one side's measurements of one metric.
type sideResult struct {
	name   string
	values series
}

// result holds all measurements of one metric in one test. It corresponds to one line in the
// results table.
type result struct {
	test
	metric metric
	sides  []sideResult // VegaDB comes first
}

// sortPeers sorts the peers from best to worst, so that targets are checked against the best one.
func (r result) sortPeers() {
	peers := r.sides[1:]
	slices.SortFunc(peers, func(a, b sideResult) int { return cmp.Compare(a.values.median(), b.values.median()) })
	if r.metric.higherIsBetter() {
		slices.Reverse(peers)
	}
}

// ratio returns the median ratio of VegaDB's result to the first peer's, or 1 if there are no
// peers.
func (r result) ratio() float64 {
	// Without peers, VegaDB is divided by itself.
	peer := r.sides[min(1, len(r.sides)-1)]
	return r.sides[0].values.dividedBy(peer.values).median()
}

// geometricMeans returns the geometric means of the tests' throughput and CPU time.
func geometricMeans(t test, all []result) (means []result) {
	for _, m := range []metric{rate, cpu} {
		parts := slices.DeleteFunc(slices.Clone(all), func(r result) bool { return r.metric != m })
		if len(parts) == 0 {
			continue
		}
		mean := result{test: t, metric: m}
		for i, side := range parts[0].sides {
			// For each round, multiply the nth roots of the n tests' values.
			side.values = slices.Repeat(series{1}, len(side.values))
			for _, part := range parts {
				for round, v := range part.sides[i].values {
					side.values[round] *= math.Pow(v, 1/float64(len(parts)))
				}
			}
			mean.sides = append(mean.sides, side)
		}
		means = append(means, mean)
	}
	return means
}

// met and missed are the possible last cells of a table line that has a target.
const met, missed = "| met |", "| **missed** |"

// verdict returns the last two cells of the result's table line, which show the target and whether
// it was met.
func (r result) verdict() string {
	target, ok := r.targets[r.metric]
	if !ok {
		return " |  |"
	}
	values := r.sides[0].values
	limit := target.absolute
	text := fmt.Sprint(limit)
	if target.ratio > 0 {
		values = values.dividedBy(r.sides[1].values)
		limit = target.ratio
		text = fmt.Sprint(limit, " ×")
	}
	sign := "≤ "
	isMet := values.median() <= limit
	if r.metric.higherIsBetter() {
		sign = "≥ "
		isMet = values.median() >= limit
	}
	if isMet {
		return sign + text + " " + met
	}
	return sign + text + " " + missed
}

// releaseNumber matches the version number in a peer's name. The tables omit it, because
// bench/README.md lists the versions separately.
var releaseNumber = regexp.MustCompile(` \d+\.\d+\.\d+$`)

// tableLine formats the result as a table line for bench/README.md.
func (r result) tableLine(row string) string {
	ours := r.sides[0].values
	var ratios []string
	for _, peer := range r.sides[1:] {
		name := releaseNumber.ReplaceAllString(peer.name, "")
		ratios = append(ratios, name+": "+ours.dividedBy(peer.values).String())
	}
	return fmt.Sprintf("| `%s` | %s | %s %s | %s | %s\n",
		row, r.desc, format(ours.median()), r.metric, strings.Join(ratios, "; "), r.verdict())
}
