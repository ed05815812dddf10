//go:build integration || long

package server_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover clients that send requests faster than they read the replies. The server
// buffers the replies until they exceed output-limit, which applies to one connection, or
// buffer-limit, which applies to all connections together. The requests are padded with spaces so
// that they, too, overflow the socket buffers.
//
// harness.New runs a server in the test process, and h.Preload(key, size) stores a zero-filled
// string in it. onDrivers runs a test once for each network driver, "loops" (event loops) and
// "streams" (goroutines per connection), and listen opens the TCP port of the server with that
// driver. dial opens a raw TCP connection. Stats().OutputBytes is the total size of the unsent
// replies.

// Many clients write an entire pipeline before reading any replies. If the server stopped reading,
// both sides would block on writes and deadlock.
func TestOutput_ClientMayWriteItsWholePipelineBeforeItReads(t *testing.T) {
	t.Parallel()
	const size, gets = 4 << 10, 20_000 // 80 MiB, more than the kernel buffers can hold
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		h.Preload("k", size)
		listen(h, driver)
		conn := dial(h)
		write(t, conn, strings.Repeat("GET k"+strings.Repeat(" ", 400)+"\r\n", gets))
		want := []byte(resptest.Bulk(make([]byte, size)))
		got := make([]byte, len(want))
		for i := range gets {
			if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("reply %d = %.40q, %v, want the stored value", i, got, err)
			}
		}
		suite.Eventually(t, "OutputBytes returns to 0", func() bool { return h.Server.Stats.Snapshot().OutputBytes == 0 })
	})
}

// The client requests 80 MB of replies without reading, which exceeds either limit. When it finally
// reads, it must receive some complete replies, then an error that names the limit, and then EOF.
func TestOutput_PipelineOverTheLimitReceivesAnError(t *testing.T) {
	t.Parallel()
	const size, gets = 4 << 10, 20_000
	for name, test := range map[string]struct {
		settings func(*config.Server)
		reason   metrics.CloseReason
	}{
		// The kernel may accept up to 4 MiB more after the limit is hit, so the limits are set well
		// above that.
		"output-limit": {func(c *config.Server) { c.OutputLimit = 8 << 20 }, metrics.ClosedOutputLimit},
		"buffer-limit": {func(c *config.Server) { c.BufferLimit = 16 << 20 }, metrics.ClosedBufferLimit},
	} {
		t.Run(name, func(t *testing.T) {
			onDrivers(t, func(t *testing.T, driver string) {
				h := harness.New(t, harness.Options{Settings: test.settings})
				h.Preload("k", size)
				listen(h, driver)
				conn := dial(h)
				write(t, conn, strings.Repeat("GET k"+strings.Repeat(" ", 400)+"\r\n", gets))
				suite.Eventually(t, "the connection is closed for exceeding the limit",
					func() bool { return h.Server.Stats.Counters.Closed[test.reason].Load() > 0 })
				if held := h.Server.Stats.Snapshot().OutputBytes; held < 3<<20 || held > 12<<20 {
					t.Errorf("OutputBytes = %d, want 3 to 12 MiB", held)
				}
				out, err := io.ReadAll(conn)
				// All replies have the same size, so whatever follows the last complete one is the
				// error.
				replySize := len(resptest.Bulk(make([]byte, size)))
				complete := len(out) / replySize
				last := string(out[complete*replySize:])
				if err != nil || complete == 0 || complete >= gets || !strings.HasPrefix(last, "-ERR ") ||
					!strings.Contains(last, name+" ") || !strings.HasSuffix(last, "\r\n") {
					t.Errorf("read %d replies followed by %q, %v; want some of the replies followed by an "+
						"error that names the limit", complete, last, err)
				}
				if n := h.Server.Stats.Counters.Closed[test.reason].Load(); n != 1 {
					t.Errorf("%d connections were closed with reason %s, want 1", n, test.reason)
				}
			})
		})
	}
}

// A TLS client that does not read must be disconnected too, by output-limit in one case and by the
// write timeout in the other. For the timeout, the test advances the fake clock and calls ReapAll,
// which closes the connections whose deadlines have passed.
func TestOutput_LimitsHoldOverTLS(t *testing.T) {
	t.Parallel()
	const size, gets = 32 << 10, 2000
	for reason, settings := range map[metrics.CloseReason]func(*config.Server){
		metrics.ClosedOutputLimit:  func(c *config.Server) { c.OutputLimit = 4 << 20 },
		metrics.ClosedWriteTimeout: func(c *config.Server) { c.WriteTimeout = time.Second },
	} {
		h := harness.New(t, harness.Options{Settings: settings, Server: withTLS(t)})
		h.Preload("k", size)
		listen(h, "loops")
		conn := tls.Client(dial(h), &tls.Config{InsecureSkipVerify: true})
		// Send more than the 1 MiB of input that the server reads from a paused connection
		// (session.PauseInput).
		write(t, conn, strings.Repeat("GET k"+strings.Repeat(" ", 800)+"\r\n", gets))
		suite.Eventually(t, "the connection is closed for exceeding the limit", func() bool {
			if reason == metrics.ClosedWriteTimeout && h.Server.Stats.Snapshot().OutputBytes > 0 {
				h.Clock.Advance(100 * time.Millisecond)
				h.Server.ReapAll(h.Server.NowMs())
			}
			return h.Server.Stats.Counters.Closed[reason].Load() > 0
		})
		out, err := io.ReadAll(conn)
		if len(out) >= size*gets ||
			(reason == metrics.ClosedOutputLimit && (err != nil || !bytes.Contains(out, []byte("-ERR ")))) {
			t.Errorf("%v: read %d bytes, %v; want partial output, followed by an error for output-limit",
				reason, len(out), err)
		}
		conn.Close()
		suite.Eventually(t, "OutputBytes returns to 0", func() bool { return h.Server.Stats.Snapshot().OutputBytes == 0 })
	}
}
