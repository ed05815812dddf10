package main

import (
	"cmp"
	"fmt"
	"math"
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
	medianLatency metric = "ms (median)"
	tailLatency   metric = "ms (p99)"
	earlyLatency  metric = "ms (median at first)"   // after a fault begins
	lateLatency   metric = "ms (median after 20 s)" // see slowDiskSeconds
	readTail      metric = "ms (GET p99.9)"
	writeTail     metric = "ms (SET p99.9)"
	maxLatency    metric = "ms (slowest request)"
	steadyMemory  metric = "MiB (steady)" // resident memory of the largest server
	peakMemory    metric = "MiB (peak)"
	traffic       metric = "MiB sent" // to and from one server
	roundTrip     metric = "ms per round trip"
	capacity      metric = "op/s (estimate)" // if each node had one core; see scaling.go
)

func (m metric) higherIsBetter() bool { return m == rate || m == capacity }

// suffix returns the metric's unit in its shortest form, to be appended to a number.
func (m metric) suffix() string {
	if m == rate || m == capacity {
		return "/s"
	}
	return " " + strings.Fields(string(m))[0]
}

// qualifier returns the part of the unit that is in parentheses, such as "peak", or "".
func (m metric) qualifier() string {
	_, text, _ := strings.Cut(string(m), "(")
	return strings.TrimSuffix(text, ")")
}

type sample struct {
	metric metric
	value  float64
}

// series holds one value per round.
type series []float64

// median returns the median value. Unlike the mean, it is not skewed by a single noisy round.
func (s series) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// String formats the range from the lowest to the highest value. It shows two significant digits,
// and a third only if the rounds agree closely enough for that digit to be meaningful.
func (s series) String() string {
	low, high := slices.Min(s), slices.Max(s)
	decimals := 1 - int(math.Floor(math.Log10(low)))
	if high-low < 2*math.Pow10(-decimals) {
		decimals++
	}
	text := func(v float64) string {
		if decimals > 0 {
			return fmt.Sprintf("%.*f", decimals, v)
		}
		step := math.Pow10(-decimals)
		return status.Thousands(int64(math.Round(v/step) * step))
	}
	if text(low) == text(high) {
		return text(low)
	}
	return text(low) + "–" + text(high)
}

// over returns the ratio of s to other in each round. The sides of one round run seconds apart, so
// these paired ratios cancel most of the changes in the machine's speed.
func (s series) over(other series) (ratios series) {
	for round := range s {
		ratios = append(ratios, s[round]/other[round])
	}
	return ratios
}

// The verdicts of a comparison.
const equal, better, worse = "equal", "better", "worse"

// equalWithin is the largest factor by which two results can differ and still be called equal.
const equalWithin = 1.1

// A comparison relates one of VegaDB's results to a peer's, round by round.
type comparison struct {
	peer   string
	metric metric
	ratios series // VegaDB's value divided by the peer's in the same round
}

// advantage converts a ratio to a factor that is above 1 if VegaDB was better.
func (c comparison) advantage(ratio float64) float64 {
	if c.metric.higherIsBetter() {
		return ratio
	}
	return 1 / ratio
}

// factor returns by how many times the two sides differ in the median round. It is at least 1.
func (c comparison) factor() float64 { return max(c.ratios.median(), 1/c.ratios.median()) }

// agreeing returns the number of rounds that had the same winner as the median. A tie has no winner.
func (c comparison) agreeing() (rounds int) {
	for _, ratio := range c.ratios {
		if ratio != 1 && (ratio > 1) == (c.ratios.median() > 1) {
			rounds++
		}
	}
	return rounds
}

func (c comparison) isUnanimous() bool { return c.agreeing() == len(c.ratios) }

// verdict returns equal only if the rounds disagree about the winner and the median ratio is within
// 10%. Otherwise, the median decides between better and worse.
func (c comparison) verdict() string {
	switch {
	case !c.isUnanimous() && c.factor() <= equalWithin:
		return equal
	case c.advantage(c.ratios.median()) > 1:
		return better
	}
	return worse
}

// String describes the verdict, as in "equal to Redis" or "2.5× worse than Redis". If the rounds
// disagree about a difference that is too large to be called equal, it adds how many of them support
// the verdict, as in "1.3× worse than Redis (4 of 5 rounds)".
func (c comparison) String() string {
	if c.verdict() == equal {
		return "equal to " + c.peer
	}
	decimals := 1
	switch {
	case c.factor() < 1.01:
		decimals = 3
	case c.factor() < 1.2:
		decimals = 2
	case c.factor() >= 10:
		decimals = 0
	}
	text := fmt.Sprintf("%.*f× %s than %s", decimals, c.factor(), c.verdict(), c.peer)
	if !c.isUnanimous() {
		text += fmt.Sprintf(" (%d of %d rounds)", c.agreeing(), len(c.ratios))
	}
	return text
}

// spread formats the median and the range of the ratios, as in "0.60 (0.55–0.77)". It accompanies
// every published verdict.
func (c comparison) spread() string {
	text := func(ratio float64) string {
		decimals := max(1-int(math.Floor(math.Log10(ratio))), 0) // two significant digits
		if ratio >= 1 && ratio < 2 {
			decimals = 2
		}
		return fmt.Sprintf("%.*f", decimals, ratio)
	}
	return fmt.Sprintf("%s (%s–%s)", text(c.ratios.median()), text(slices.Min(c.ratios)), text(slices.Max(c.ratios)))
}

// sideResult holds one side's measurements of one metric.
type sideResult struct {
	Name   string
	Values series
}

// result holds all measurements of one metric in one test. It corresponds to one group of bars
// in a chart.
type result struct {
	Work   string // the test's description, as in "Three nodes: SET, 50 clients"
	Metric metric
	Sides  []sideResult // VegaDB comes first, except in the scaling rows
}

// side returns the measurements of the named side.
func (r result) side(name string) series {
	return r.Sides[slices.IndexFunc(r.Sides, func(s sideResult) bool { return s.Name == name })].Values
}

// comparisons compares ours with each of the peers.
func (r result) comparisons(ours series) (all []comparison) {
	for _, s := range r.Sides {
		if isPeer(s.Name) {
			all = append(all, comparison{s.Name, r.Metric, ours.over(s.Values)})
		}
	}
	return all
}

// byAdvantage orders comparisons from the least to the most favorable median.
func byAdvantage(a, b comparison) int {
	return cmp.Compare(a.advantage(a.ratios.median()), b.advantage(b.ratios.median()))
}

// against returns the least favorable comparison of ours with a peer, for the places that have room
// for only one verdict. The verdict counts before the median, so that a noisy peer cannot hide that
// VegaDB lost every round against a steady one.
func (r result) against(ours series) comparison {
	rank := func(c comparison) int {
		if c.verdict() == better && c.isUnanimous() {
			return 3
		}
		return slices.Index([]string{worse, equal, better}, c.verdict())
	}
	return slices.MinFunc(r.comparisons(ours), func(a, b comparison) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), byAdvantage(a, b))
	})
}

// ratio returns the median ratio between VegaDB and the peer that did best, or 1 without peers.
func (r result) ratio() float64 {
	all := r.comparisons(r.Sides[0].Values)
	if len(all) == 0 {
		return 1
	}
	return slices.MinFunc(all, byAdvantage).ratios.median()
}

// geometricMeans returns the geometric means of the tests' throughput and CPU time.
func geometricMeans(work string, all []result) (means []result) {
	for _, m := range []metric{rate, cpu} {
		parts := slices.DeleteFunc(slices.Clone(all), func(r result) bool { return r.Metric != m })
		if len(parts) == 0 {
			continue
		}
		mean := result{Work: work, Metric: m}
		for i, side := range parts[0].Sides {
			// For each round, multiply the nth roots of the n tests' values.
			side.Values = slices.Repeat(series{1}, len(side.Values))
			for _, part := range parts {
				for round, v := range part.Sides[i].Values {
					side.Values[round] *= math.Pow(v, 1/float64(len(parts)))
				}
			}
			mean.Sides = append(mean.Sides, side)
		}
		means = append(means, mean)
	}
	return means
}

const tableHeader = "| Row | Workload | VegaDB | " +
	"Each peer's result, the verdict, and the ratio's median (range) |\n" +
	"| --- | --- | --- | --- |\n"

// tableLines formats a row's results as the lines that follow tableHeader, with one line for each
// configuration of VegaDB.
func (r row) tableLines(results []result) (lines string) {
	for _, result := range results {
		for _, s := range result.Sides {
			if isPeer(s.Name) {
				continue
			}
			ours := fmt.Sprint(s.Values, " ", result.Metric)
			if s.Name != vegaName {
				ours = s.Name + ": " + ours
			}
			var others []string
			for _, c := range result.comparisons(s.Values) {
				others = append(others, fmt.Sprintf("%s %s: %s, %s", c.peer, result.side(c.peer), c, c.spread()))
			}
			lines += fmt.Sprintf("| `%s` | %s | %s | %s |\n", r.name, result.Work, ours, strings.Join(others, "<br>"))
		}
	}
	return lines
}
