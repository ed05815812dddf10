package main

import (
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
	bytesPerEntry metric = "B per entry" // resident memory
	misses        metric = "% misses"    // of all cache reads
	heldData      metric = "MB of values"
	medianLatency metric = "ms (median)"
	tailLatency   metric = "ms (p99)"
	capacity      metric = "MiB of data" // keys and values that fit in a container
	traffic       metric = "MiB sent"    // to and from one server
	roundTrip     metric = "ms per round trip"
)

func (m metric) higherIsBetter() bool { return m == rate || m == capacity }

// suffix returns the metric's unit in its shortest form, to be appended to a number.
func (m metric) suffix() string {
	if m == rate {
		return "/s"
	}
	return " " + strings.Fields(string(m))[0]
}

type sample struct {
	metric metric
	value  float64
}

// targets maps a metric to its target.
type targets map[metric]target

// target is the worst acceptable median. The limit applies either to the ratio between VegaDB and
// its rival (see result.rival), or to VegaDB's absolute result.
type target struct{ ratio, absolute float64 }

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

// The verdicts of a comparison.
const equal, better, worse = "equal", "better", "worse"

// over returns the ratio of s to other in each round. The sides of one round run seconds apart, so
// these paired ratios cancel most of the changes in the machine's speed.
func (s series) over(other series) (ratios series) {
	for round := range s {
		ratios = append(ratios, s[round]/other[round])
	}
	return ratios
}

// verdict compares two series of the metric round by round. They are equal unless the same one was
// better in every round. In that case the text gives the median ratio, as in "2.5× worse". class is
// the text's last word.
func (m metric) verdict(ours, theirs series) (text, class string) {
	ratios := ours.over(theirs)
	if consistent := slices.Min(ratios) > 1 || slices.Max(ratios) < 1; !consistent {
		return equal, equal
	}
	ratio := ratios.median()
	class = worse
	if (ratio > 1) == m.higherIsBetter() {
		class = better
	}
	ratio = max(ratio, 1/ratio)
	decimals := 1
	switch {
	case ratio < 1.1:
		decimals = 2
	case ratio >= 10:
		decimals = 0
	}
	return fmt.Sprintf("%.*f× %s", decimals, ratio, class), class
}

// sideResult holds one side's measurements of one metric.
type sideResult struct {
	Name   string
	Values series
}

// result holds all measurements of one metric in one test. It corresponds to one line in the
// results table, and to one group of bars in a chart.
type result struct {
	Work   string // the test's description, as in "Three nodes: SET, 50 clients"
	Metric metric
	Sides  []sideResult // VegaDB comes first
}

// side returns the measurements of the named side.
func (r result) side(name string) series {
	return r.Sides[slices.IndexFunc(r.Sides, func(s sideResult) bool { return s.Name == name })].Values
}

// rival returns the peer against which VegaDB is judged. This is etcd if it took part, and
// otherwise the peer with the best median. Without peers, it is VegaDB itself.
func (r result) rival() sideResult {
	best := r.Sides[0]
	for _, s := range r.Sides {
		isBetter := (s.Values.median() > best.Values.median()) == r.Metric.higherIsBetter()
		switch {
		case s.Name == etcdName:
			return s
		case !isVega(s.Name) && (isVega(best.Name) || isBetter):
			best = s
		}
	}
	return best
}

// against is like metric.verdict, but compares ours with a peer and names it, as in "equal to
// Redis". That peer is normally the rival. A noisy rival must not flatter VegaDB, so a result
// counts as better only if no peer's is equal, and as equal only if no peer's is better.
func (r result) against(ours series) (text, class string, peer sideResult) {
	peer = r.rival()
	text, class = r.Metric.verdict(ours, peer.Values)
	for _, s := range r.Sides {
		otherText, other := r.Metric.verdict(ours, s.Values)
		isLessFavorable := (class == better && other == equal) || (class == equal && other == worse)
		if isLessFavorable && !isVega(s.Name) {
			text = otherText
			class = other
			peer = s
		}
	}
	if class == equal {
		return text + " to " + peer.Name, class, peer
	}
	return text + " than " + peer.Name, class, peer
}

// ratio returns VegaDB's median divided by its rival's.
func (r result) ratio() float64 { return r.Sides[0].Values.median() / r.rival().Values.median() }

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

// check describes the target and whether the result meets it. It returns "" for the zero target.
func (t target) check(r result) string {
	if t == (target{}) {
		return ""
	}
	value := r.Sides[0].Values.median()
	limit := t.absolute
	text := fmt.Sprint(limit)
	if t.ratio > 0 {
		value = r.ratio()
		limit = t.ratio
		text = fmt.Sprint(limit, " × ", r.rival().Name)
	}
	sign := "≤ "
	isMet := value <= limit
	if r.Metric.higherIsBetter() {
		sign = "≥ "
		isMet = value >= limit
	}
	if isMet {
		return sign + text + ": met"
	}
	return sign + text + ": **missed**"
}

const tableHeader = "| Row | Workload | VegaDB | The others, and how VegaDB compares | Target |\n" +
	"| --- | --- | --- | --- | --- |\n"

// tableLines formats a row's results as the lines that follow tableHeader. The targets are checked
// only if withTargets is true.
func (r row) tableLines(results []result, withTargets bool) (lines string) {
	for _, result := range results {
		ours := result.Sides[0].Values
		var others []string
		for _, other := range result.Sides[1:] {
			verdict, _ := result.Metric.verdict(ours, other.Values)
			others = append(others, fmt.Sprintf("%s: %s (%s)", other.Name, other.Values, verdict))
		}
		var checked string
		for _, t := range append(r.tests, r.mean) {
			if t.desc == result.Work && withTargets {
				checked = t.targets[result.Metric].check(result)
			}
		}
		lines += fmt.Sprintf("| `%s` | %s | %s %s | %s | %s |\n",
			r.name, result.Work, ours, result.Metric, strings.Join(others, "; "), checked)
	}
	return lines
}
