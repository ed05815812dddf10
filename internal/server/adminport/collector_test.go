package adminport

import (
	"io"
	"math"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	dto "github.com/prometheus/client_model/go"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// These tests use fixtures from fake_test.go. busyNode returns fixed statistics for a node in a
// three-node cluster, and options configures a handler to serve them without authentication. get
// sends a GET request to a handler, and its last two arguments are the user name and password,
// which are empty here.

func TestMetrics_FollowPrometheusConventions(t *testing.T) {
	problems, err := promlint.NewWithMetricFamilies(NodeMetrics(busyNode()).Gather()).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("lint error in metric %s: %s", p.Metric, p.Text)
	}
}

func TestMetrics_AreConsistentAndPrefixed(t *testing.T) {
	// Gatherers rejects duplicate series, invalid labels, and values of the wrong type.
	gather := func() ([]*dto.MetricFamily, error) { return NodeMetrics(busyNode()).Gather(), nil }
	families, err := prometheus.Gatherers{prometheus.GathererFunc(gather)}.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "vegadb_") {
			t.Errorf("metric %s does not start with vegadb_", f.GetName())
		}
		if f.GetHelp() == "" || !strings.HasSuffix(f.GetHelp(), ".") {
			t.Errorf("metric %s: help = %q, want a sentence that ends with a period", f.GetName(), f.GetHelp())
		}
	}
}

// The expected values are those that busyNode sets, in the Prometheus text format.
func TestMetrics_ReportTheNodeStatistics(t *testing.T) {
	w := get(t, newHandler(options(busyNode())), "/metrics", "", "")
	wantContains(t, w.Body.String(),
		"vegadb_ready 1\n", "vegadb_keys 1.234567e+06\n", "vegadb_keys_by_type{type=\"hash\"} 34567\n", "vegadb_memory_limit_bytes 2.147483648e+09\n", "vegadb_memory_refused_writes_total 3\n",
		`vegadb_node_info{cluster_id="c-11",durability="always",name="db1",node_id="n-7f"} 1`, `vegadb_build_info{go_version="go`,
		`vegadb_tls_certificate_expiry_timestamp_seconds{port="data"} 1.8e+09`,
		`vegadb_connections{protocol="resp"} 40`, `vegadb_connections_closed_total{reason="idle_timeout"} 1`,
		`vegadb_log_refused_writes_total{reason="no_space"} 2`, `vegadb_snapshots_total{result="failed"} 1`,
		"vegadb_history_disk_bytes 4096\n", "vegadb_history_since_timestamp_seconds 1000\n", "vegadb_history_gaps_total 2\n",
		`vegadb_command_errors_total{command="set"} 2`,
		`vegadb_command_duration_seconds_bucket{command="get",le="4e-06"} 1.23e+06`,
		`vegadb_command_duration_seconds_bucket{command="get",le="+Inf"} 1.234567e+06`,
		`vegadb_command_duration_seconds_sum{command="get"} 2.5`, `vegadb_command_duration_seconds_count{command="get"} 1.234567e+06`,
		`vegadb_log_fsync_duration_seconds_bucket{le="0.01"} 99`, "vegadb_log_fsync_duration_seconds_count 100",
		"vegadb_cluster_member 1\n", "vegadb_cluster_epoch 42\n", "vegadb_cluster_meta_leader 1\n", "vegadb_cluster_partitions_degraded 64\n",
		`vegadb_cluster_members{state="active"} 2`, `vegadb_cluster_members{state="down"} 1`, `vegadb_cluster_members{state="draining"} 0`,
		`vegadb_cluster_moves{step="copying"} 1`, `vegadb_raft_groups{role="leader"} 34`, `vegadb_raft_proposals_total{outcome="unknown"} 2`,
		`vegadb_reads_total{level="linearizable"} 70`, `vegadb_lease_reads_total{result="hit"} 19`, `vegadb_lease_reads_total{result="round"} 1`,
		`vegadb_raft_snapshots_total{direction="sent",result="failed"} 1`, "vegadb_raft_snapshots_sending_pending_bytes 3.145728e+06\n",
		`vegadb_peer_connected{peer="b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2"} 1`, `vegadb_peer_dropped_frames_total{peer="c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3"} 8`,
		"go_goroutines ", "go_memstats_heap_alloc_bytes ", "process_resident_memory_bytes ",
	)
}

func TestMetrics_AreCompressedOnRequest(t *testing.T) {
	server := httptest.NewServer(newHandler(options(busyNode())))
	defer server.Close()
	response, err := server.Client().Get(server.URL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || !response.Uncompressed {
		t.Fatalf("compressed = %v with error %v, want a compressed response", response.Uncompressed, err)
	}
	wantContains(t, string(body), "vegadb_ready 1\n")
}

func TestMetrics_RejectTooManyConcurrentScrapes(t *testing.T) {
	o := options(busyNode())
	var h *handler
	var codes []int
	// Each scrape starts another one before it finishes.
	o.ProcessMetrics = func(io.Writer) error {
		code := get(t, h, "/metrics", "", "").Code
		codes = append(codes, code)
		return nil
	}
	h = newHandler(o)
	get(t, h, "/metrics", "", "")
	if want := []int{503, 200, 200, 200}; !slices.Equal(codes, want) {
		t.Errorf("the nested scrapes returned %v, want %v", codes, want)
	}
}

func TestMetrics_OmitClusterMetricsWithoutPeers(t *testing.T) {
	standalone := busyNode()
	standalone.facts.Cluster = nil
	body := get(t, newHandler(options(standalone)), "/metrics", "", "").Body.String()
	if found := regexp.MustCompile(`(?m)^vegadb_(cluster|raft|peer|reads|sessions).*$`).FindString(body); found != "" {
		t.Errorf("a node without peers exports the cluster metric %s", found)
	}
}

// A node that is still loading does not have any statistics yet, but a scrape must succeed anyway.
func TestMetrics_WorkWithAnEmptySource(t *testing.T) {
	w := get(t, newHandler(options(&fakeSource{})), "/metrics", "", "")
	if w.Code != 200 {
		t.Fatalf("GET /metrics = %d %s, want status 200", w.Code, w.Body)
	}
	wantContains(t, w.Body.String(), "vegadb_ready 0\n", "vegadb_log_fsync_duration_seconds_count 0\n", "vegadb_snapshot_last_success_timestamp_seconds 0\n")
	if bad := regexp.MustCompile(`(?m)^vegadb_.*(NaN| -).*$`).FindString(w.Body.String()); bad != "" {
		t.Errorf("a metric is negative or NaN: %s", bad)
	}
}

// Interpolation is linear in the first bucket and geometric in the others, so the middle of the
// bucket from 1 to 2 (q = 0.7) is the square root of 2. The last count is the overflow bucket, for
// which Quantile returns the highest bound.
func TestQuantile_IsInterpolatedWithinItsBucket(t *testing.T) {
	h := stats.Histogram{BoundsSeconds: []float64{1, 2, 4}, Counts: []uint64{50, 40, 9, 1}}
	// The map gives the expected value for each quantile. For example, 50 of the 100 samples are at
	// most 1, so the median is 1.
	for q, want := range map[float64]float64{.25: .5, .5: 1, .7: math.Sqrt2, .9: 2, .99: 4, .999: 4, 1: 4} {
		if got := h.Quantile(q); math.Abs(got-want) > 1e-9 {
			t.Errorf("Quantile(%v) = %v, want %v", q, got, want)
		}
	}
	if got := (stats.Histogram{}).Quantile(.5); got != 0 {
		t.Errorf("Quantile of an empty histogram = %v, want 0", got)
	}
}
