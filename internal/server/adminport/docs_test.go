package adminport

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate docs/metrics.md")

// The documentation, alert rules and dashboards must refer only to metrics that exist. The list of
// existing metrics comes from an unauthenticated scrape of busyNode, a fake cluster node with fixed
// statistics.
func TestMetrics_ReferencedInDocsAndDashboardsExist(t *testing.T) {
	metrics := get(t, newHandler(options(busyNode())), "/metrics", "", "").Body.String()
	// The backup metrics are not served by the node. They are exported through node_exporter.
	backup, err := os.ReadFile(filepath.Join("..", "..", "..", "test", "tools", "testdata", "metrics.prom"))
	if err != nil {
		t.Fatal(err)
	}
	metrics += string(backup)
	types := map[string]string{}
	for _, m := range regexp.MustCompile(`# TYPE (vegadb_\w+) (\w+)`).FindAllStringSubmatch(metrics, -1) {
		types[m[1]] = m[2]
	}
	for _, file := range []string{
		"docs/monitoring.md", "docs/memory.md", "docs/standby.md", "docs/undo.md",
		"packaging/monitoring/vegadb-rules.yml", "packaging/monitoring/grafana-dashboard.json",
	} {
		text, err := os.ReadFile(filepath.Join("..", "..", "..", file))
		if err != nil {
			t.Fatal(err)
		}
		mentioned := regexp.MustCompile(`vegadb_[a-z_]+`).FindAllString(string(text), -1)
		if len(mentioned) == 0 {
			t.Errorf("%s does not mention any metric", file)
		}
		for _, name := range mentioned {
			// A router exports a node's server metrics under its own prefix.
			name = strings.Replace(name, "vegadb_router_", "vegadb_", 1)
			// A histogram is declared under its base name, but queried with a suffix.
			histogram := strings.TrimSuffix(strings.TrimSuffix(name, "_bucket"), "_count")
			if types[name] == "" && types[histogram] != "histogram" {
				t.Errorf("%s refers to the metric %s, which does not exist", file, name)
			}
		}
	}
}

// metricsHead is the fixed text of docs/metrics.md that precedes the generated table rows.
const metricsHead = `# Metrics

<!-- Generated from what /metrics says: change the texts in internal/protocol/stats, then run
     go test ./internal/server/adminport -run TestMetrics_AreAllDocumented -update -->

Every node exports Prometheus metrics at ` + "`http://127.0.0.1:8343/metrics` (the setting `admin-addr`)" + `. This page lists VegaDB's own; cluster metrics only appear on nodes with peers.
See [Monitoring](monitoring.md) for ready-made alerts and a Grafana dashboard. The router has [its own metrics](router.md#deployment-and-monitoring).

Names that end in ` + "`_total` are counters, histograms are marked, and all others are gauges." + `

| Metric and labels | Meaning |
| --- | --- |
`

// metricsTable converts text, a scrape in the Prometheus exposition format, to the Markdown table
// that documents the node's metrics.
func metricsTable(t *testing.T, text string) string {
	type metric struct {
		kind, help string
		labels     []string
	}
	metrics := map[string]*metric{}
	var names []string
	// sample matches a line such as `vegadb_x_bucket{le="1"} 5`. It captures the name without any
	// histogram suffix, and the labels.
	sample := regexp.MustCompile(`^(vegadb_[a-z0-9_]+?)(?:_bucket|_sum|_count)?(?:\{(.*)\})? [^ ]+$`)
	label := regexp.MustCompile(`(?:^|,)([a-z_]+)="`)
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if rest, ok := strings.CutPrefix(line, "# HELP vegadb_"); ok {
			name, help, _ := strings.Cut(rest, " ")
			names = append(names, "vegadb_"+name)
			metrics["vegadb_"+name] = &metric{help: help}
		} else if rest, ok := strings.CutPrefix(line, "# TYPE vegadb_"); ok {
			name, kind, _ := strings.Cut(rest, " ")
			metrics["vegadb_"+name].kind = kind
		} else if m := sample.FindStringSubmatch(line); m != nil {
			// Try the full name first, in case an ordinary metric's name ends in a histogram
			// suffix.
			family := metrics[strings.TrimRight(line[:strings.IndexAny(line, "{ ")], " ")]
			if family == nil {
				family = metrics[m[1]] // a histogram series
			}
			for _, l := range label.FindAllStringSubmatch(m[2], -1) {
				// Every histogram has the label "le" (the bucket's upper bound), so the table omits
				// it.
				if l[1] != "le" && !slices.Contains(family.labels, l[1]) {
					family.labels = append(family.labels, l[1])
				}
			}
		}
	}
	slices.Sort(names)
	var b strings.Builder
	for _, name := range names {
		m := metrics[name]
		if (m.kind == "counter") != strings.HasSuffix(name, "_total") {
			t.Errorf("%s is a %s, but a name must end in _total if and only if it is a counter", name, m.kind)
		}
		if len(m.labels) > 0 {
			name += "{" + strings.Join(m.labels, ",") + "}"
		}
		if m.kind == "histogram" {
			m.help = "Histogram. " + m.help
		}
		fmt.Fprintf(&b, "| `%s` | %s |\n", name, m.help)
	}
	return b.String()
}

// docs/metrics.md is generated from a scrape. This test fails if the file is out of date, and
// rewrites it when run with -update.
func TestMetrics_AreAllDocumented(t *testing.T) {
	want := metricsHead + metricsTable(t, get(t, newHandler(options(busyNode())), "/metrics", "", "").Body.String())
	name := filepath.Join("..", "..", "..", "docs", "metrics.md")
	if *update {
		if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Error("docs/metrics.md is out of date; run: go test ./internal/server/adminport -run " +
			"TestMetrics_AreAllDocumented -update")
	}
}
