package adminport

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// serve starts an admin server on a free local port, and returns the server and its address.
func serve(t *testing.T, o Options) (*HTTP, string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	h := Serve(ln, nil, slog.New(slog.DiscardHandler), stats.State{})
	h.Attach(o)
	return h, ln.Addr().String()
}

func TestServe_RespondsUntilClosedAndDoesNotLeakGoroutines(t *testing.T) {
	defer goleak.VerifyNone(t)
	h, addr := serve(t, options(busyNode()))
	client := &http.Client{Transport: &http.Transport{}}
	resp, err := client.Get("http://" + addr + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if err != nil || string(body) != "ok\n" {
		t.Errorf("GET /healthz = %q, %v, want ok", body, err)
	}
	client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := h.Close(ctx); err != nil {
		t.Error(err)
	}
	if _, err := client.Get("http://" + addr + "/healthz"); err == nil {
		t.Error("GET /healthz succeeded after Close, want an error")
	}
}

// The client sends an incomplete request and then stalls. Close must close that connection when its
// context expires.
func TestClose_DoesNotWaitForeverForASilentPeer(t *testing.T) {
	h, addr := serve(t, options(busyNode()))
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET /healthz HTTP/1.1\r\n"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := h.Close(ctx); err != nil {
		t.Error(err)
	}
}

func TestServer_ConnectionsAboveTheLimitAreClosedAndOthersKeepWorking(t *testing.T) {
	h, addr := serve(t, options(busyNode()))
	defer h.Close(t.Context())
	checkHealth := func(c net.Conn) error {
		if _, err := io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			return err
		}
		c.SetReadDeadline(time.Now().Add(time.Minute))
		_, err := io.ReadFull(c, make([]byte, len("HTTP/1.1 200 OK")))
		return err
	}
	// Fill the server to its limit. A request on each connection proves that it was accepted.
	var conns []net.Conn
	for range maxConnections {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := checkHealth(c); err != nil {
			t.Fatal(err)
		}
		conns = append(conns, c)
	}
	// The next dial still succeeds, because the server closes the connection only after accepting
	// it.
	extra, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer extra.Close()
	if checkHealth(extra) == nil {
		t.Error("a connection over the limit was served, want it closed")
	}
	if err := checkHealth(conns[0]); err != nil {
		t.Errorf("an existing connection failed after the limit was reached: %v", err)
	}
}
