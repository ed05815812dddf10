package admin

import (
	"cmp"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Collector converts statistics to Prometheus metrics on request. So the data path keeps its own cheap
// counters and does not depend on Prometheus.
type Collector struct {
	Prefix string // of all names, such as "vegadb_"
	// Report is called once for each scrape, so that all values are from the same moment.
	Report func(s Scrape)
}

// Describe implements prometheus.Collector. It announces nothing: each metric is described where its
// value is reported, and the registry checks the result of each scrape.
func (c Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(ch chan<- prometheus.Metric) {
	c.Report(Scrape{c.Prefix, ch, map[string]string{}})
}

// Scrape takes the metrics for one request. The labels of its methods are alternating names and values.
// Only the first value of a metric needs a help text.
type Scrape struct {
	prefix string
	ch     chan<- prometheus.Metric
	help   map[string]string // by name
}

// Gauge reports a value that can rise and fall.
func (s Scrape) Gauge(name, help string, value float64, labels ...string) {
	s.ch <- prometheus.MustNewConstMetric(s.describe(name, help, labels), prometheus.GaugeValue, value)
}

// Counter reports a value that only rises.
func (s Scrape) Counter(name, help string, value float64, labels ...string) {
	s.ch <- prometheus.MustNewConstMetric(s.describe(name, help, labels), prometheus.CounterValue, value)
}

// Histogram reports h with cumulative counts, as Prometheus requires.
func (s Scrape) Histogram(name, help string, h stats.Histogram, labels ...string) {
	buckets := make(map[float64]uint64, len(h.BoundsSeconds))
	var sum uint64
	for i, bound := range h.BoundsSeconds {
		if i < len(h.Counts) {
			sum += h.Counts[i]
		}
		buckets[bound] = sum
	}
	s.ch <- prometheus.MustNewConstHistogram(s.describe(name, help, labels), h.Count(), h.SumSeconds, buckets)
}

func (s Scrape) describe(name, help string, labels []string) *prometheus.Desc {
	values := prometheus.Labels{}
	for i := 0; i < len(labels); i += 2 {
		values[labels[i]] = labels[i+1]
	}
	s.help[name] = cmp.Or(s.help[name], help)
	return prometheus.NewDesc(s.prefix+name, s.help[name], nil, values)
}

// Fields reports all metrics that the tags in a struct define: see package stats.
func (s Scrape) Fields(v any) { s.walk(reflect.ValueOf(v), "", "", nil) }

func (s Scrape) walk(v reflect.Value, name, help string, labels []string) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		if !v.IsNil() {
			s.walk(v.Elem(), name, help, labels)
		}
	case kind == reflect.Slice:
		for _, element := range v.Seq2() {
			s.walk(element, name, help, labels)
		}
	case kind == reflect.Map:
		for key, element := range v.Seq2() {
			s.walk(element, name, help, append(labels, key.String()))
		}
	case name != "":
		s.value(v, name, help, labels)
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if label := field.Tag.Get("label"); label != "" {
				labels = append(labels, label, fmt.Sprint(value))
			} else if field.IsExported() {
				words := strings.Split(strings.ReplaceAll(field.Tag.Get("metric"), "=", " "), " ")
				s.walk(value, words[0], field.Tag.Get("help"), slices.Concat(labels, words[1:]))
			}
		}
	}
}

func (s Scrape) value(v reflect.Value, name, help string, labels []string) {
	report := s.Gauge
	if strings.HasSuffix(name, "_total") {
		report = s.Counter
	}
	switch value := v.Interface().(type) {
	case stats.Histogram:
		s.Histogram(name, help, value, labels...)
	case time.Time:
		report(name, help, timestamp(value), labels...)
	case bool:
		report(name, help, Truth(value), labels...)
	default:
		report(name, help, v.Convert(reflect.TypeFor[float64]()).Float(), labels...)
	}
}

// Truth returns the value of a gauge for a truth value: 1 or 0.
func Truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// timestamp converts a time to Prometheus' format; 0: none.
func timestamp(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1000
}

// NodeMetrics returns the metrics of a node.
func NodeMetrics(source Source) Collector {
	return Collector{Prefix: "vegadb_", Report: func(s Scrape) {
		f := source.Facts()
		s.Fields(f)
		s.Gauge("build_info", "Always 1; the labels say which version runs.", 1,
			"version", f.Node.Version, "go_version", runtime.Version())
		s.Gauge("node_info", "Always 1; the labels show the node and its guarantees for a write.", 1,
			"name", f.Node.Name, "node_id", f.Node.NodeID, "cluster_id", f.Node.ClusterID,
			"durability", f.Node.Durability)
		s.Gauge("loading_ratio", "Progress of loading at start, 0 to 1.", f.State.Percent()/100)
		if f.Cluster != nil {
			reportCluster(s, f.Cluster)
		}
	}}
}

// reportCluster reports the metrics of a cluster that are computed from other statistics.
func reportCluster(s Scrape, c *stats.Cluster) {
	for _, state := range stats.MemberStates() {
		s.Gauge("cluster_members", "Members by state, as this node knows them.",
			float64(c.CountMembers(state)), "state", state)
	}
	steps := map[string]float64{}
	for _, move := range c.Moves {
		steps[move.Step]++
	}
	for _, step := range stats.MoveSteps() {
		s.Gauge("cluster_moves", "Partitions on their way to other nodes, by step, in the whole cluster.",
			steps[step], "step", step)
	}
	leads := slices.ContainsFunc(c.Members, func(m stats.Member) bool { return m.Self && m.ID == c.MetaLeader })
	s.Gauge("cluster_meta_leader", "1 while this node leads the meta group.", Truth(leads))
	leases := c.Reads.ByLevel["lease"]
	hits := c.Reads.LeaseHits
	s.Counter("lease_reads_total", "Reads with level lease, by whether they needed a ReadIndex round.",
		float64(hits), "result", "hit")
	s.Counter("lease_reads_total", "", float64(leases-min(hits, leases)), "result", "round")
	s.Counter("transaction_locked_seconds_total", "Time for which batches have locked keys here.",
		float64(c.Transactions.Totals.LockedMicros)/1e6)
}
