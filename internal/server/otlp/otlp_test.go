//go:build integration || long

package otlp

import (
	"bytes"
	"context"
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// startExporter starts an exporter with the given otlp-endpoint and environment, in which names and
// values alternate. The log may be read once the exporter is closed.
func startExporter(t *testing.T, endpoint string, environment ...string) (metrics.SpanExporter, *bytes.Buffer, error) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "OTEL_") {
			t.Setenv(name, "")
		}
	}
	for i := 0; i < len(environment); i += 2 {
		t.Setenv("OTEL_"+environment[i], environment[i+1])
	}
	log := new(bytes.Buffer)
	e, err := Start(&config.Server{OTLPEndpoint: endpoint}, slog.New(slog.NewTextHandler(log, nil)))
	return e, log, err
}

// describe returns a request's path, some of its headers, and its body.
func describe(r *http.Request) string {
	body, _ := io.ReadAll(r.Body)
	return strings.Join([]string{r.URL.Path, r.Header.Get("Content-Type"), r.Header.Get("Authorization"), string(body)}, " ")
}

func wantAll(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%q is missing from %q", part, got)
		}
	}
}

// The collector uses TLS with a CA of its own.
func TestExporter_FollowsTheSettingAndTheEnvironment(t *testing.T) {
	requests := make(chan string, 1)
	collector := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { requests <- describe(r) }))
	defer collector.Close()
	host := collector.Listener.Addr().String()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		setting           string
		environment, want []string
	}{
		"setting": {collector.URL, []string{"EXPORTER_OTLP_ENDPOINT", collector.URL + "/ignored"}, []string{
			"/v1/traces application/json", `"01000000000000000000000000000000"`, `"parentSpanId":"0200000000000000"`,
			`"name":"SET"`, "the reply is an error", `"service.name","value":{"stringValue":"vegadb"`}},
		"user in the URL": {"https://ann:secret@" + host + "/base/", nil, []string{"/base/v1/traces", "Basic YW5uOnNlY3JldA=="}},
		"base URL": {"", []string{"EXPORTER_OTLP_ENDPOINT", collector.URL, "EXPORTER_OTLP_HEADERS", "Authorization=Bearer%20abc",
			"SERVICE_NAME", "orders-db"}, []string{"/v1/traces application/json Bearer abc", "orders-db"}},
		"full URL": {"", []string{"EXPORTER_OTLP_TRACES_ENDPOINT", collector.URL + "/spans", "EXPORTER_OTLP_PROTOCOL", "http/protobuf"},
			[]string{"/spans application/x-protobuf", "SET"}},
	} {
		t.Run(name, func(t *testing.T) {
			e, log, err := startExporter(t, c.setting, append(c.environment, "EXPORTER_OTLP_CERTIFICATE", ca, "BSP_SCHEDULE_DELAY", "1")...)
			if e == nil {
				t.Fatalf("Start() = nil, %v, and logged %q", err, log)
			}
			e.Export(metrics.Traced{Name: "set", Failed: true, Parent: &metrics.Parent{Trace: [16]byte{1}, Span: [8]byte{2}}})
			select {
			case request := <-requests:
				wantAll(t, request, c.want...)
			case <-time.After(time.Minute):
				t.Error("the collector received nothing")
			}
			e.Close(t.Context())
		})
	}
}

// The collector first drops the connection, then asks for a pause as long as the library's default
// timeout, and finally accepts the request but rejects a span.
func TestExporter_RetriesAndLogsAPartialSuccess(t *testing.T) {
	arrivals := make(chan time.Time, 3)
	done := make(chan struct{})
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		wantAll(t, describe(r), `"name":"GET"`)
		arrivals <- time.Now()
		switch len(arrivals) {
		case 1:
			panic(http.ErrAbortHandler)
		case 2:
			w.Header().Set("Retry-After", "10")
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, `{"partialSuccess": {"rejectedSpans": "1", "errorMessage": "over quota"}}`)
			close(done)
		}
	}))
	defer collector.Close()
	e, log, err := startExporter(t, collector.URL, "BSP_SCHEDULE_DELAY", "1")
	if err != nil {
		t.Fatal(err)
	}
	e.Export(metrics.Traced{Name: "get"})
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatalf("the collector received %d requests, want 3", len(arrivals))
	}
	e.Close(t.Context())
	<-arrivals
	if rejected, retried := <-arrivals, <-arrivals; retried.Sub(rejected) < 10*time.Second {
		t.Errorf("the request was retried after %v, want at least the 10 s of Retry-After", retried.Sub(rejected))
	}
	wantAll(t, log.String(), "over quota", "1 spans rejected")
}

func TestExporter_UnresponsiveCollectorBlocksNeitherCommandsNorShutdown(t *testing.T) {
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	defer collector.Close()
	e, log, err := startExporter(t, collector.URL, "EXPORTER_OTLP_TIMEOUT", "3600000", "BSP_EXPORT_TIMEOUT", "3600000")
	if err != nil {
		t.Fatal(err)
	}
	for range 10_000 { // several times the capacity of the queue
		e.Export(metrics.Traced{})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	e.Close(ctx)
	wantAll(t, log.String(), "cannot deliver all traces")
}

func TestStart_RejectsABadSettingAndWarnsOfABadEnvironment(t *testing.T) {
	const endpoint = "EXPORTER_OTLP_ENDPOINT"
	for _, c := range []struct {
		setting, err, log string
		environment       []string
	}{
		{},
		{setting: "127.0.0.1:1", err: "use a URL"},
		{setting: "http://127.0.0.1:1?token=secret", err: "must not have a query"},
		{setting: "http://a:secret@127.0.0.1:1", environment: []string{"EXPORTER_OTLP_HEADERS", "a=b"}, err: "must not have a user"},
		{environment: []string{endpoint, "127.0.0.1:1"}, log: "use a URL"},
		{environment: []string{endpoint, "http://127.0.0.1:1", "EXPORTER_OTLP_PROTOCOL", "grpc"}, log: "grpc is not supported"},
		{environment: []string{endpoint, "http://127.0.0.1:1", "SDK_DISABLED", "true"}},
		{environment: []string{endpoint, "http://127.0.0.1:1", "TRACES_EXPORTER", "none"}},
	} {
		e, log, err := startExporter(t, c.setting, c.environment...)
		if e != nil || (err != nil) != (c.err != "") || (log.Len() > 0) != (c.log != "") {
			t.Errorf("%+v: Start() = %v, %v, and logged %q", c, e, err, log)
		} else if err != nil {
			wantAll(t, err.Error(), c.err)
		}
		wantAll(t, log.String(), c.log)
	}
}
