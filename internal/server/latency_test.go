//go:build integration || long

package server_test

import (
	"net"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover the per-command latency statistics. harness.New runs a server in the test
// process, listen(h, "loops") opens its TCP port using event loops, and dialRESP connects a client.
// The client's Want(reply, command) sends a command and checks the reply, while Send and WantNext
// perform those two steps separately.

// commandLatency returns the total latency of a command, in seconds, and its number of calls.
func commandLatency(h *harness.Harness, command string) (float64, uint64) {
	for _, c := range h.Server.Stats.Snapshot().Commands {
		if c.Name == command {
			return c.Latency.SumSeconds, c.Calls
		}
	}
	return 0, 0
}

// The latency of a write must be recorded when its reply is sent, so that it includes the wait for
// fsync. The test stalls the disk, and checks that the delay appears in the latency of SET but not
// in that of a concurrent GET.
func TestLatency_IncludesTheDiskWaitOfAWrite(t *testing.T) {
	const stallTime = 30 * time.Millisecond
	disk := harness.NewStallingDisk()
	h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
	listen(h, "loops")
	writer := dialRESP(h)
	reader := dialRESP(h)
	release := disk.Stall()
	defer release()
	writer.Send("SET k v")
	suite.Eventually(t, "the reply is waiting for the disk", func() bool { return h.Server.Stats.Snapshot().OutputBytes > 0 })
	start := time.Now()
	reader.Want(nil, "GET absent")
	if _, calls := commandLatency(h, "set"); calls != 0 {
		t.Errorf("%d writes were counted before their replies were sent, want 0", calls)
	}
	suite.Eventually(t, "the disk has stalled long enough", func() bool { return time.Since(start) > stallTime })
	release()
	writer.WantNext("+OK")
	writeSeconds, calls := commandLatency(h, "set")
	if calls != 1 || writeSeconds < stallTime.Seconds() {
		t.Errorf("recorded %d writes taking %.4fs, want 1 taking at least the disk stall of %v",
			calls, writeSeconds, stallTime)
	}
	if readSeconds, calls := commandLatency(h, "get"); calls != 1 || readSeconds > writeSeconds {
		t.Errorf("recorded %d reads taking %.4fs, want 1 that is faster than the write", calls, readSeconds)
	}
}

// The console, VegaDB's web interface for operators, runs its commands over an in-process
// connection (ServeUser). They must not affect the statistics of application traffic.
func TestLatency_ExcludesConsoleCommands(t *testing.T) {
	h := harness.New(t, harness.Options{})
	listen(h, "loops")
	clientEnd, serverEnd := net.Pipe()
	defer clientEnd.Close()
	h.Server.ServeUser(serverEnd, h.Server.Addr(), auth.Everybody())
	resptest.New(t, clientEnd).Want(nil, "GET absent")
	if s := h.Server.Stats.Snapshot(); s.Calls != 0 || s.Misses != 0 {
		t.Errorf("a console command was counted as %d calls and %d misses, want 0 and 0", s.Calls, s.Misses)
	}
}
