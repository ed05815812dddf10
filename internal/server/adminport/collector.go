package adminport

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// A Collector converts statistics to Prometheus metrics at scrape time. This lets the data path use
// its own cheap counters. It does not use the Prometheus client library, which would change an
// application that embeds a node (see package process).
type Collector struct {
	Prefix string // prefix for all metric names, such as "vegadb_"
	// Report is called once per scrape to report every metric, so that all values describe the same
	// moment.
	Report func(s Scrape)
}

// Gather calls Report, and returns the metrics sorted by their names and labels.
func (c Collector) Gather() []*dto.MetricFamily {
	s := Scrape{c.Prefix, map[string]*dto.MetricFamily{}}
	c.Report(s)
	var families []*dto.MetricFamily
	for _, name := range slices.Sorted(maps.Keys(s.families)) {
		family := s.families[name]
		slices.SortFunc(family.Metric, func(a, b *dto.Metric) int {
			return slices.CompareFunc(a.Label, b.Label, func(a, b *dto.LabelPair) int {
				return cmp.Compare(a.GetValue(), b.GetValue())
			})
		})
		families = append(families, family)
	}
	return families
}

// A Scrape collects the metrics for one request. The labels passed to its methods are alternating
// names and values. If a metric has several values, only one call needs to supply the help text.
type Scrape struct {
	prefix   string
	families map[string]*dto.MetricFamily // keyed by metric name
}

// Gauge reports a value that can go up and down.
func (s Scrape) Gauge(name, help string, value float64, labels ...string) {
	s.add(name, help, dto.MetricType_GAUGE, labels).Gauge = &dto.Gauge{Value: &value}
}

// Counter reports a value that only increases.
func (s Scrape) Counter(name, help string, value float64, labels ...string) {
	s.add(name, help, dto.MetricType_COUNTER, labels).Counter = &dto.Counter{Value: &value}
}

// Histogram reports h, converting its counts to the cumulative form that Prometheus requires.
func (s Scrape) Histogram(name, help string, h stats.Histogram, labels ...string) {
	histogram := &dto.Histogram{SampleCount: new(h.Count()), SampleSum: &h.SumSeconds}
	var sum uint64
	for i, bound := range h.BoundsSeconds {
		if i < len(h.Counts) {
			sum += h.Counts[i]
		}
		histogram.Bucket = append(histogram.Bucket, &dto.Bucket{UpperBound: &bound, CumulativeCount: new(sum)})
	}
	s.add(name, help, dto.MetricType_HISTOGRAM, labels).Histogram = histogram
}

// add adds a series to the named metric. The caller must set its value.
func (s Scrape) add(name, help string, kind dto.MetricType, labels []string) *dto.Metric {
	family := s.families[name]
	if family == nil {
		family = &dto.MetricFamily{Name: new(s.prefix + name), Type: &kind}
		s.families[name] = family
	}
	family.Help = new(cmp.Or(family.GetHelp(), help))
	series := new(dto.Metric)
	for pair := range slices.Chunk(labels, 2) {
		// Prometheus rejects a whole scrape that contains invalid UTF-8.
		value := strings.ToValidUTF8(pair[1], "\uFFFD")
		series.Label = append(series.Label, &dto.LabelPair{Name: new(pair[0]), Value: &value})
	}
	slices.SortFunc(series.Label, func(a, b *dto.LabelPair) int { return cmp.Compare(a.GetName(), b.GetName()) })
	family.Metric = append(family.Metric, series)
	return series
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

// Health reports the metric vegadb_health, which has the same name on nodes and routers.
func (s Scrape) Health(r *health.Report) {
	const help = "1 if a health check fails, or 0 if it passes or is muted. The server is the one that has the " +
		"problem. The voters of the meta group also report the checks that concern the whole cluster."
	s.prefix = "vegadb_"
	failing := map[health.Code][]string{}
	for _, f := range cmp.Or(r, &health.Report{}).Findings {
		if f.MutedUntilMs == 0 && !slices.Contains(failing[f.Code], f.Server) {
			failing[f.Code] = append(failing[f.Code], f.Server)
		}
	}
	for _, c := range health.Checks() {
		labels := []string{"check", string(c.Code), "severity", string(c.Severity), "server"}
		for _, server := range failing[c.Code] {
			s.Gauge("health", help, 1, append(labels, server)...)
		}
		if len(failing[c.Code]) == 0 && c.Scope != health.OnPrometheus {
			s.Gauge("health", help, 0, append(labels, "")...)
		}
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
		s.Health(f.Health)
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
