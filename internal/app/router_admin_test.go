//go:build integration || long

package app_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// This file tests the router's admin HTTP port: health checks, statistics and Prometheus metrics. A
// router is a proxy that stores no data and forwards each request to the partition (shard) that
// owns its key.
//
// startRouter(t, f, changes...) starts a router, with optional changes to its settings, in front of
// f, an in-memory fake cluster with 16 partitions. The fake's cluster ID is "fake". If f is nil,
// the router's attempts to connect fail with "no cluster in this test". The hook f.before sees each
// forwarded request first, and returns true if it has supplied the reply itself. On a connection
// from dial, c.Want(reply, command) sends a command and checks its reply, where "+" marks a status
// and "-" an error.

// get sends a GET request to the router's admin server.
func (r *testRouter) get(path string) (code int, body string) {
	r.t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: waitLimit}
	resp, err := client.Get("http://" + r.AdminAddr() + path)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// withAdmin is a settings change that opens the admin port.
func withAdmin(s *config.Router) { s.Front.AdminAddr = "127.0.0.1:0" }

// After three forwarded commands, one of which fails, each endpoint's response must contain the
// listed substrings.
func TestAdmin_ServerReportsTheStateOfTheRouter(t *testing.T) {
	f := newFakeProxyClient(t)
	r := startRouter(t, f, withAdmin)
	c := r.dial()
	c.Want("+OK", "SET k v")
	c.Want("v", "GET k")
	c.Want("-ERR value is not an integer or out of range", "INCR k")
	for path, want := range map[string][]string{
		"/healthz": {"ok"}, "/readyz": {"ready"},
		"/api/v1/stats": {`"partitions": 16`, `"id": "fake"`, `"name": "set"`, `"forwards"`},
		"/":             {`"forwards"`},
		"/metrics": {"vegadb_router_ready 1", "vegadb_router_forwards_total 3", `vegadb_router_command_errors_total{command="incr"} 1`,
			`vegadb_router_command_duration_seconds_count{command="get"} 1`, `vegadb_router_connections{protocol="resp"} 1`,
			`vegadb_router_cluster_info{cluster_id="fake"} 1`, "vegadb_router_cluster_partitions_without_leader 0"},
	} {
		code, body := r.get(path)
		if code != http.StatusOK {
			t.Errorf("GET %s = %d %s, want 200", path, code, body)
		}
		for _, w := range want {
			if !strings.Contains(body, w) {
				t.Errorf("response to GET %s does not contain %q:\n%s", path, w, body)
			}
		}
	}
	var facts app.RouterFacts
	_, body := r.get("/api/v1/stats")
	if err := json.Unmarshal([]byte(body), &facts); err != nil || facts.Forwards.Total != 3 {
		t.Errorf("GET /api/v1/stats: error %v, facts %+v; want 3 forwarded requests", err, facts)
	}
}

func TestAdmin_WithoutAClusterTheRouterIsHealthyAndNotReady(t *testing.T) {
	r := startRouter(t, nil, withAdmin)
	// The process is alive even though it cannot serve requests.
	if code, _ := r.get("/healthz"); code != http.StatusOK {
		t.Errorf("GET /healthz = %d, want 200", code)
	}
	r.eventually("the first connection attempt has failed",
		func() bool { return r.Proxy().Err() != proxy.ErrNotConnected })
	if code, body := r.get("/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "no cluster in this test") {
		t.Errorf("GET /readyz = %d %s, want 503 with the connection error", code, body)
	}
	// The users are not loaded yet, so nobody is authorized to read the metrics.
	if code, body := r.get("/metrics"); code != http.StatusServiceUnavailable {
		t.Errorf("GET /metrics = %d %s, want 503", code, body)
	}
}

// Every metric that docs/router.md mentions must exist, and every router metric must be documented.
func TestAdmin_MetricsInTheDocumentationExist(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "router.md"))
	if err != nil {
		t.Fatal(err)
	}
	f := newFakeProxyClient(t)
	f.before = func(_ context.Context, _ int, _ *wire.Request, reply *wire.Response) (bool, error) {
		// Fail a request, so that the metrics that count errors have a sample to export.
		reply.Status = wire.Unavailable
		reply.Body = []byte("no leader")
		return true, nil
	}
	r := startRouter(t, f, withAdmin)
	r.dial().Want("-CLUSTERDOWN no leader", "GET k")
	_, metrics := r.get("/metrics")
	documented := regexp.MustCompile(`vegadb_router_[a-z_]+`).FindAllString(string(text), -1)
	if len(documented) == 0 {
		t.Error("docs/router.md does not mention any metric")
	}
	for _, name := range documented {
		if !strings.Contains(metrics, "# TYPE "+name+" ") {
			t.Errorf("docs/router.md mentions %s, which the router does not export", name)
		}
	}
	// Conversely, every exported metric must be documented, either in router.md or as a node metric
	// in metrics.md.
	nodeDocs, err := os.ReadFile(filepath.Join("..", "..", "docs", "metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	// A metric that routers share with nodes has the same name apart from its prefix.
	text = append(text, bytes.ReplaceAll(nodeDocs, []byte("vegadb_"), []byte("vegadb_router_"))...)
	for _, m := range regexp.MustCompile(`# TYPE (vegadb_router_[a-z_]+) `).FindAllStringSubmatch(metrics, -1) {
		if !strings.Contains(string(text), "`"+m[1]+"`") && !strings.Contains(string(text), "`"+m[1]+"{") {
			t.Errorf("metric %s is not documented in docs/router.md or docs/metrics.md", m[1])
		}
	}
}
