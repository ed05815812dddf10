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

// metric is a measured quantity, named by its unit.
type metric string

const (
	rate          metric = "op/s"
	cpu           metric = "µs CPU" // of all servers, for one operation
	seconds       metric = "s"
	bytesPerEntry metric = "B per entry" // resident memory
	misses        metric = "% misses"    // of the reads of a cache
	heldData      metric = "MB of values"
	medianLatency metric = "ms (median)"
	tailLatency   metric = "ms (p99)"
	capacity      metric = "MiB of data" // keys and values in a full container
)

func (m metric) higherIsBetter() bool { return m == rate || m == capacity }

type sample struct {
	metric metric
	value  float64
}

// targets has the worst acceptable median of some metrics: of the ratio to the first peer, or of our own value.
type targets map[metric]struct{ ratio, absolute float64 }

// series has one value for each round.
type series []float64

// median is used instead of the mean, because one disturbed round must not decide.
func (s series) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// over divides round by round, so that a disturbance of both sides cancels out.
func (s series) over(other series) (ratios series) {
	for i := range s {
		ratios = append(ratios, s[i]/other[i])
	}
	return ratios
}

// String returns the median with the range.
func (s series) String() string {
	return fmt.Sprintf("%s (%s–%s)", format(s.median()), format(slices.Min(s)), format(slices.Max(s)))
}

// format returns a number with about three digits, or with all digits before the point.
func format(v float64) string {
	switch {
	case v >= 100:
		return status.Thousands(int64(math.Round(v)))
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// measured is one metric of one side.
type measured struct {
	name   string
	values series
}

// result is one metric of a test: a line of the table.
type result struct {
	test
	metric metric
	sides  []measured // ours is the first
}

// sortPeers makes the best peer the first one.
func (r result) sortPeers() {
	peers := r.sides[1:]
	slices.SortFunc(peers, func(a, b measured) int { return cmp.Compare(a.values.median(), b.values.median()) })
	if r.metric.higherIsBetter() {
		slices.Reverse(peers)
	}
}

// ratio returns the median ratio to the first peer, or to our own side if there is no peer.
func (r result) ratio() float64 {
	peer := r.sides[min(1, len(r.sides)-1)]
	return r.sides[0].values.over(peer.values).median()
}

// geometricMeans combines the rates of several tests, and their CPU times.
func geometricMeans(t test, all []result) (means []result) {
	for _, m := range []metric{rate, cpu} {
		parts := slices.DeleteFunc(slices.Clone(all), func(r result) bool { return r.metric != m })
		if len(parts) == 0 {
			continue
		}
		mean := result{test: t, metric: m}
		for i, side := range parts[0].sides {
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

// The last cell of a line with a target.
const met, missed = "| met |", "| **missed** |"

// verdict returns the last two cells of the table.
func (r result) verdict() string {
	target, ok := r.targets[r.metric]
	if !ok {
		return " |  |"
	}
	values := r.sides[0].values
	limit := target.absolute
	text := fmt.Sprint(limit)
	if target.ratio > 0 {
		values = values.over(r.sides[1].values)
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

// releaseNumber matches the version in the name of a peer. bench/README.md names each version once.
var releaseNumber = regexp.MustCompile(` \d+\.\d+\.\d+$`)

// tableLine returns the line for bench/README.md.
func (r result) tableLine(row string) string {
	ours := r.sides[0].values
	var ratios []string
	for _, peer := range r.sides[1:] {
		name := releaseNumber.ReplaceAllString(peer.name, "")
		ratios = append(ratios, name+": "+ours.over(peer.values).String())
	}
	return fmt.Sprintf("| `%s` | %s | %s %s | %s | %s\n",
		row, r.work, format(ours.median()), r.metric, strings.Join(ratios, "; "), r.verdict())
}
