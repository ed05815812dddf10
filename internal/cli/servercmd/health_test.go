package servercmd

import (
	"bytes"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// The health check must succeed if /readyz returns 200, even when the admin address is a wildcard.
// Otherwise its error must include the response body.
func TestHealth_FollowsReadyz(t *testing.T) {
	status := http.StatusOK
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			t.Errorf("the health check requested %s, want /readyz", r.URL)
		}
		w.WriteHeader(status)
		w.Write([]byte("loading 40 %\n"))
	}))
	defer server.Close()
	_, port, err := net.SplitHostPort(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	for _, addr := range []string{"127.0.0.1:" + port, "0.0.0.0:" + port, ":" + port} {
		if err := checkHealth(t.Context(), &out, "http://", addr); err != nil {
			t.Errorf("checkHealth(%s) = %v, want nil", addr, err)
		}
	}
	// Once the server reports that it is not ready, the check must fail and quote the response
	// body.
	status = http.StatusServiceUnavailable
	if err := checkHealth(t.Context(), &out, "http://", "127.0.0.1:"+port); err == nil || !strings.Contains(err.Error(), "loading 40 %") {
		t.Error(err)
	}
	if err := checkHealth(t.Context(), &out, "http://", ""); err == nil {
		t.Error("checkHealth() without an admin address = nil, want an error")
	}
}

func TestHealth_WaitsForAServerThatIsLoading(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 2 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	for i, wait := range []string{"0s", "1h"} {
		w := newTestEnv("health", "--wait", wait, "--admin-addr", server.Listener.Addr().String())
		if code := Run(&w.Env); code != 1-i {
			t.Errorf("--wait %s: the exit code is %d, want %d: %s", wait, code, 1-i, w.err.String())
		}
	}
}

func TestHealth_WorksOverHTTPS(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	if err := checkHealth(t.Context(), new(strings.Builder), "https://", server.Listener.Addr().String()); err != nil {
		t.Error(err)
	}
}

// The environment alone is not a valid configuration, because it exposes the server without a
// password. The server would receive the password as a flag, which a health check in the same
// container cannot see.
func TestHealth_NeedsOnlyTheAdminAddress(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	w := newTestEnv("health")
	w.Environ = []string{"VEGA_ADDR=0.0.0.0:6379", "VEGA_ADMIN_ADDR=0.0.0.0:" + port}
	if code := Run(&w.Env); code != 0 {
		t.Errorf("the exit code is %d, want 0: %s", code, w.err.String())
	}
}
