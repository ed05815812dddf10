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

// A Collector converts statistics to Prometheus metrics at scrape time. This lets the data path use
// its own cheap counters without depending on the Prometheus library.
type Collector struct {
	Prefix string // prefix for all metric names, such as "vegadb_"
	// Report is called once per scrape to report every metric, so that all values describe the same
	// moment.
	Report func(s Scrape)
}

// Describe implements prometheus.Collector. It does not send any descriptors, because each metric
// is described at the point where its value is reported. The registry validates the result of every
// scrape instead.
func (c Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(ch chan<- prometheus.Metric) {
	c.Report(Scrape{c.Prefix, ch, map[string]string{}})
}

// A Scrape collects the metrics for one request. The labels passed to its methods are alternating
// names and values. If a metric has several values, only the first call needs to supply the help
// text.
type Scrape struct {
	prefix string
	ch     chan<- prometheus.Metric
	help   map[string]string // keyed by metric name
}

// Gauge reports a value that can go up and down.
func (s Scrape) Gauge(name, help string, value float64, labels ...string) {
	s.ch <- prometheus.MustNewConstMetric(s.describe(name, help, labels), prometheus.GaugeValue, value)
}

// Counter reports a value that only increases.
func (s Scrape) Counter(name, help string, value float64, labels ...string) {
	s.ch <- prometheus.MustNewConstMetric(s.describe(name, help, labels), prometheus.CounterValue, value)
}

// Histogram reports h, converting its counts to the cumulative form that Prometheus requires.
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

// describe builds the descriptor for one value of a metric. It reuses the first help text given for
// name, because Prometheus requires all values of a metric to have the same text.
func (s Scrape) describe(name, help string, labels []string) *prometheus.Desc {
	values := prometheus.Labels{}
	for i := 0; i < len(labels); i += 2 {
		values[labels[i]] = labels[i+1]
	}
	s.help[name] = cmp.Or(s.help[name], help)
	return prometheus.NewDesc(s.prefix+name, s.help[name], nil, values)
}

// Fields reports every metric that is defined by the struct tags in v. The metric tag holds the
// name and any labels, and the help tag holds the description. For example:
//
//	Written uint64           `metric:"snapshots_total result=ok"` // snapshots_total{result="ok"}
//	Open    map[string]int64 `metric:"connections protocol"`      // connections{protocol="<map key>"}
//	ID      string           `label:"peer"`                       // adds peer="<ID>" to later fields
//
// Nested structs, pointers and slices are traversed.
func (s Scrape) Fields(v any) { s.walk(reflect.ValueOf(v), "", "", nil) }

// walk recursively reports the metrics in v. name and help come from the tags of the field that
// contains v, and name is empty if that field is not a metric itself.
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
		// The field's tag ended with a label name, and each map key supplies a value for it.
		for key, element := range v.Seq2() {
			s.walk(element, name, help, append(labels, key.String()))
		}
	case name != "":
		s.reportValue(v, name, help, labels)
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			// A field with a label tag is not a metric. Its value labels the metrics of the fields
			// that follow it.
			if label := field.Tag.Get("label"); label != "" {
				labels = append(labels, label, fmt.Sprint(value))
			} else if field.IsExported() {
				// The tag holds the metric name followed by its labels, as in "name label=value".
				words := strings.Split(strings.ReplaceAll(field.Tag.Get("metric"), "=", " "), " ")
				s.walk(value, words[0], field.Tag.Get("help"), slices.Concat(labels, words[1:]))
			}
		}
	}
}

// reportValue reports a single field. Histograms are recognized by their type. Any other field is a
// counter if name ends in "_total", and a gauge otherwise.
func (s Scrape) reportValue(v reflect.Value, name, help string, labels []string) {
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
		report(name, help, BoolValue(value), labels...)
	default:
		report(name, help, v.Convert(reflect.TypeFor[float64]()).Float(), labels...)
	}
}

// BoolValue converts b to a gauge value, 1 for true and 0 for false.
func BoolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// timestamp converts t to seconds since the Unix epoch, as Prometheus expects. The zero time
// becomes 0.
func timestamp(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1000
}

// NodeMetrics returns a Collector for a node's metrics.
func NodeMetrics(source Source) Collector {
	return Collector{Prefix: "vegadb_", Report: func(s Scrape) {
		f := source.Facts()
		s.Fields(f)
		s.Gauge("build_info", "Always 1. The labels identify the running version.", 1,
			"version", f.Node.Version, "go_version", runtime.Version())
		s.Gauge("node_info", "Always 1. The labels identify the node and its write durability.", 1,
			"name", f.Node.Name, "node_id", f.Node.NodeID, "cluster_id", f.Node.ClusterID,
			"durability", f.Node.Durability)
		s.Gauge("loading_ratio", "Progress of loading data at startup, from 0 to 1.", f.State.Percent()/100)
		if f.Cluster != nil {
			reportCluster(s, f.Cluster)
		}
	}}
}

// reportCluster reports the cluster metrics that are derived from other statistics rather than
// defined by struct tags.
func reportCluster(s Scrape, c *stats.Cluster) {
	for _, state := range stats.MemberStates() {
		s.Gauge("cluster_members", "Number of cluster members by state, as seen by this node.",
			float64(c.CountMembers(state)), "state", state)
	}
	steps := map[string]float64{}
	for _, move := range c.Moves {
		steps[move.Step]++
	}
	for _, step := range stats.MoveSteps() {
		s.Gauge("cluster_moves", "Number of partitions being moved to other nodes in the whole cluster, by step.",
			steps[step], "step", step)
	}
	isMetaLeader := slices.ContainsFunc(c.Members, func(m stats.Member) bool { return m.Self && m.ID == c.MetaLeader })
	s.Gauge("cluster_meta_leader", "1 if this node is the leader of the meta group, otherwise 0.",
		BoolValue(isMetaLeader))
	// A read at the consistency level "lease" is a hit if the leader's lease was valid. Otherwise
	// the leader must first confirm its leadership with a majority (a Raft ReadIndex round). The
	// min below keeps the unsigned difference from wrapping around.
	leaseReads := c.Reads.ByLevel["lease"]
	hits := c.Reads.LeaseHits
	s.Counter("lease_reads_total", "Reads at consistency level lease, by whether they needed a ReadIndex round.",
		float64(hits), "result", "hit")
	s.Counter("lease_reads_total", "", float64(leaseReads-min(hits, leaseReads)), "result", "round")
	s.Counter("transaction_locked_seconds_total", "Total time for which transaction batches have held key "+
		"locks on this node.",
		float64(c.Transactions.Totals.LockedMicros)/1e6)
}
