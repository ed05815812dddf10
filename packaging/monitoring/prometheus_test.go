//go:build prometheus

package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/server/adminport/process"
)

// emptyWhenHealthy lists the panels that are expected to show no data for a healthy cluster.
var emptyWhenHealthy = map[string]bool{"Errors by command": true}

// TestPrometheus_FillsTheDashboard runs a cluster under load and a Prometheus server that scrapes
// it. Every dashboard query must return data, every rule must evaluate successfully, and no alert
// may fire.
func TestPrometheus_FillsTheDashboard(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	config := vegadb.DefaultConfig()
	config.ProcessMetrics = process.WriteMetrics
	config.MemoryLimit = 1 << 30
	config.Partitions = 12 // the dashboard includes cross-partition transactions
	cluster, err := vegadb.StartDevCluster(ctx, 3, vegadb.DevConfig{Node: config})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close(context.Background()) })
	startLoad(ctx, t, cluster.Addrs())
	api := startPrometheus(t, cluster)

	// Prometheus sets the "up" metric to 1 for each target whose last scrape succeeded.
	waitUntil(ctx, t, "three nodes are scraped", func() error {
		if found, err := api.query(ctx, `count(up{job="vegadb"} == 1) == 3`); err != nil || !found {
			return fmt.Errorf("not all nodes are up yet (query error: %v)", err)
		}
		return nil
	})
	// Poll each query, because a rate has no data until Prometheus has scraped at least twice.
	for title, queries := range dashboardQueries(t) {
		for _, query := range queries {
			waitUntil(ctx, t, fmt.Sprintf("panel %q returns data for %s", title, query), func() error {
				found, err := api.query(ctx, query)
				if err == nil && !found && !emptyWhenHealthy[title] {
					err = fmt.Errorf("no data")
				}
				return err
			})
		}
	}
	api.checkRules(ctx, t)
}

// startLoad writes and reads keys in the background until the test ends, so that the dashboard's
// rates are nonzero.
func startLoad(ctx context.Context, t *testing.T, addrs []string) {
	c, err := client.Open(ctx, client.Options{Addresses: addrs})
	if err != nil {
		t.Fatal(err)
	}
	loadCtx, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; loadCtx.Err() == nil; i++ {
			key := fmt.Sprint("key:", i%1000)
			c.Put(loadCtx, key, []byte("value"))
			c.Get(loadCtx, key)
		}
	}()
	t.Cleanup(func() { stop(); <-done; c.Close() })
}

// dashboardQueries returns the dashboard's queries by panel title, with Grafana's variables
// substituted.
func dashboardQueries(t *testing.T) map[string][]string {
	text, err := os.ReadFile("grafana-dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	fill := strings.NewReplacer("$__rate_interval", "5s", "$job", ".*", "$instance", ".*")
	queries := map[string][]string{}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries[panel.Title] = append(queries[panel.Title], fill.Replace(target.Expr))
		}
	}
	// If the dashboard's JSON layout changed, the test could otherwise pass without running any
	// queries.
	if len(queries) < 15 {
		t.Fatalf("found %d panels with queries in the dashboard, want at least 15", len(queries))
	}
	return queries
}

// prometheus is the base URL of a running Prometheus server's HTTP API.
type prometheus string

// securityLines matches the TLS and authentication lines in prometheus.yml. This test removes them
// because its nodes use neither. Package test/operations tests the file with these lines intact.
var securityLines = regexp.MustCompile(`(?m)^ *(scheme|tls_config|basic_auth):.*\n`)

// startPrometheus starts Prometheus with this directory's configuration, modified to scrape the
// cluster's nodes at a shorter interval.
func startPrometheus(t *testing.T, cluster *vegadb.DevCluster) prometheus {
	config, err := os.ReadFile("prometheus.yml")
	if err != nil {
		t.Fatal(err)
	}
	rules, err := filepath.Abs("vegadb-rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	var targets []string
	for _, node := range cluster.Nodes() {
		targets = append(targets, fmt.Sprintf("%q", node.AdminAddr()))
	}
	// Shorten the intervals, replace the example addresses with the nodes' addresses, and refer to
	// the rules by their absolute path, because the modified configuration is written to another
	// directory.
	text := strings.NewReplacer(
		"15s", "1s",
		`"10.0.0.1:8343", "10.0.0.2:8343", "10.0.0.3:8343"`, strings.Join(targets, ", "),
		"vegadb-rules.yml", rules,
	).Replace(securityLines.ReplaceAllString(string(config), ""))
	dir := t.TempDir()
	file := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	addr := freeAddress(t)
	output, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("prometheus", "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+addr)
	cmd.Stdout = output
	cmd.Stderr = output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		output.Close()
		if t.Failed() {
			log, _ := os.ReadFile(output.Name())
			t.Logf("Prometheus output:\n%s", log)
		}
	})
	return prometheus("http://" + addr + "/api/v1/")
}

func freeAddress(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	return ln.Addr().String()
}

func (p prometheus) get(ctx context.Context, path string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, string(p)+path, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(into); err != nil {
		return fmt.Errorf("%s: %w", resp.Status, err)
	}
	return nil
}

// query runs a PromQL query and reports whether it returned any data. If Prometheus rejects the
// query, its error message is returned unchanged.
func (p prometheus) query(ctx context.Context, query string) (found bool, err error) {
	var reply struct {
		Error string
		Data  struct{ Result []any }
	}
	if err := p.get(ctx, "query?query="+url.QueryEscape(query), &reply); err != nil {
		return false, err
	}
	if reply.Error != "" {
		return false, fmt.Errorf("%s", reply.Error)
	}
	return len(reply.Data.Result) > 0, nil
}

// checkRules waits until Prometheus has evaluated every rule without an error, and then checks that
// no alert is firing.
func (p prometheus) checkRules(ctx context.Context, t *testing.T) {
	var reply struct {
		Data struct {
			Groups []struct {
				Rules []struct{ Name, Health, LastError, State string }
			}
		}
	}
	waitUntil(ctx, t, "every rule has been evaluated", func() error {
		if err := p.get(ctx, "rules", &reply); err != nil {
			return err
		}
		if len(reply.Data.Groups) != 1 || len(reply.Data.Groups[0].Rules) == 0 {
			return fmt.Errorf("the rules are not loaded")
		}
		for _, rule := range reply.Data.Groups[0].Rules {
			if rule.Health != "ok" {
				return fmt.Errorf("%s is %s: %s", rule.Name, rule.Health, rule.LastError)
			}
		}
		return nil
	})
	for _, rule := range reply.Data.Groups[0].Rules {
		if rule.State == "firing" {
			t.Errorf("alert %s is firing, want no alerts for a healthy cluster", rule.Name)
		}
	}
}

// waitUntil polls done until it returns nil, and fails the test if ctx expires first.
func waitUntil(ctx context.Context, t *testing.T, what string, done func() error) {
	t.Helper()
	for {
		err := done()
		if err == nil {
			return
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("timed out waiting until %s: %v", what, err)
		}
	}
}
