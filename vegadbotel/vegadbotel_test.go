//go:build integration || long

package vegadbotel

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// The reply to SET waits for the disk, and its span is exported only then. Close flushes the spans.
func TestEnable_ADurableWriteHasOneSpan(t *testing.T) {
	var mu sync.Mutex
	var received strings.Builder
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		io.Copy(&received, r.Body)
	}))
	defer collector.Close()
	node := vegadbtest.Start(t, func(c *vegadb.Config) {
		Enable(c)
		c.OTLPEndpoint = collector.URL
		c.InMemory = false
		c.DataDir = t.TempDir()
		c.Fsync = vegadb.DefaultConfig().Fsync
	})
	const traceID = "4bf92f3577b34da6a3ce929d0e0e4736"
	resptest.Dial(t, node.Addr()).DoAll("VEGA TRACE 00-"+traceID+"-00f067aa0ba902b7-01", "SET k v", "VEGA TRACE")
	if err := node.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	if spans := strings.ToLower(received.String()); strings.Count(spans, traceID) != 1 || !strings.Contains(spans, `"name":"set"`) {
		t.Errorf("the collector received %s, want one span in the client's trace, for SET", spans)
	}
}

func TestEnable_IsRequiredForAnEndpoint(t *testing.T) {
	c := vegadb.DefaultConfig()
	c.InMemory = true
	c.Addr = "127.0.0.1:0"
	c.AdminAddr = ""
	c.OTLPEndpoint = "http://127.0.0.1:1"
	if _, err := vegadb.Start(c); err == nil || !strings.Contains(err.Error(), "vegadbotel.Enable") {
		t.Errorf("Start() without Enable = %v, want an error that names Enable", err)
	}
}
