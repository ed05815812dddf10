//go:build integration || long

package server_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover the interaction between client replies and the write-ahead log. Under the
// wal.Always policy, the reply to a write is held back until the write has been synced, and so are
// the later replies on the same connection.
//
// harness.New runs a server in the test process. onDrivers runs a test once for each network
// driver, "loops" (event loops) and "streams" (goroutines per connection), and listen opens the TCP
// port of the server with that driver. dialRESP connects a client, whose Want(reply, command) sends
// a command and checks the reply, and whose WantNext checks the next reply.

// This test uses real sockets to check that other clients are served while an fsync hangs.
// disk.Stall blocks every sync until release is called. Replies that are waiting for the log count
// as output, so the server must pause the writer once it has about netloop.PauseOutput (1 MiB) of
// them, instead of buffering all 20 MB.
func TestDurability_ClientsAreServedWhileAnFsyncHangs(t *testing.T) {
	const size, gets = 100 << 10, 200
	onDrivers(t, func(t *testing.T, driver string) {
		disk := harness.NewStallingDisk()
		h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
		h.Connect().Do("SET other value")
		listen(h, driver)
		// While the disk is stalled, one client writes and then queues 20 MB of reads behind that
		// write.
		release := disk.Stall()
		defer release()
		writer := dialRESP(h)
		reader := dialRESP(h)
		value := strings.Repeat("x", size)
		writer.SendRaw(resptest.Command("SET k", value) + strings.Repeat("GET k\r\n", gets))
		suite.Eventually(t, "replies are waiting for the log",
			func() bool { return h.Server.Stats.Snapshot().OutputBytes >= netloop.PauseOutput })
		reader.Want("value", "GET other")
		// The session pauses twice at most, but a buffer that is being filled counts with its whole capacity.
		const most = 4 * (netloop.PauseOutput + size)
		if held := h.Server.Stats.Snapshot().OutputBytes; held > most {
			t.Errorf("OutputBytes = %d during the stall, want at most %d", held, most)
		}
		release()
		// Once the sync completes, all the withheld replies must arrive in order.
		writer.WantNext("+OK")
		for range gets {
			writer.WantNext(value)
		}
		suite.Eventually(t, "OutputBytes returns to 0", func() bool { return h.Server.Stats.Snapshot().OutputBytes == 0 })
	})
}

// Large writes fill the log's queue. On a single node, the session must drain the queue and
// continue instead of rejecting a write. The test uses VegaDB's native binary protocol, but the
// rule applies to RESP too.
func TestDurability_SingleNodeAcceptsWritesWhenLogQueueIsFull(t *testing.T) {
	// Use large segments, because the next segment might not be ready in time.
	h := harness.New(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Policy: wal.EverySec, SegmentBytes: 64 << 20})
	c := h.ConnectNative()
	// The arguments of harness.Frame are the request ID, the operation, its flags and the body. The
	// zeros passed to wire.AppendPut request a plain write, with no flags, no expiry and no version
	// condition.
	var requests string
	for i := range 10 { // 7 MB in total, but the queue holds only 4 MiB
		requests += string(harness.Frame(uint32(i+1), wire.OpPut, 0,
			wire.AppendPut(nil, 0, "k", strings.Repeat("x", 700<<10), 0, 0)))
	}
	out := []byte(c.Exchange(requests))
	for len(out) > 0 {
		frame, n, err := wire.ParseFrame(out, h.Server.Limits.MaxFrame)
		var reply wire.Response
		if err != nil || n == 0 || reply.Decode(frame) != nil {
			t.Fatalf("cannot parse the reply %.40q: %v", out, err)
		}
		if reply.Status != wire.OK {
			t.Errorf("write %d: status = %v, want OK", reply.ID, reply.Status)
		}
		out = out[n:]
	}
}
