package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests that no reply acknowledges or reveals a write before the write is as durable as
// promised. The tests use an in-memory disk. CrashClone copies only its synced data, which
// simulates a power failure. A StallingDisk blocks fsync until it is released, and BeforeSync
// returns the replies that a connection sends in the meantime.

// This test simulates a power failure immediately after the replies. Writes that requested
// DurabilityAlways must survive it, regardless of the node's fsync policy.
func TestDurability_WriteCanRequestStrongerDurability(t *testing.T) {
	batch := wire.BeginBatch(nil)
	for _, key := range []string{"batched-1", "batched-2"} {
		start := len(batch)
		batch = wire.BeginWriteItem(batch, wire.OpPut, 0)
		batch = wire.AppendPut(batch, 0, key, "kept", 0, 0)
		wire.FinishWriteItem(batch, start)
	}
	wire.FinishBatch(batch, 0, 2)
	for _, policy := range []wal.SyncPolicy{wal.EverySec, wal.Never} {
		t.Run(policy.String(), func(t *testing.T) {
			disk := vfs.NewMem()
			c := harness.New(t, harness.Options{Dir: "data", FS: disk, Policy: policy}).ConnectNative()
			for _, req := range []wire.Request{
				{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, "single", "kept", 0, 0)},
				{Op: wire.OpWriteBatch, Body: batch},
			} {
				req.ID = 7
				req.Flags = wire.FlagDurability | wire.FlagReceipt
				req.Durability = wire.DurabilityAlways
				reply := parseReply(t, c.Exchange(string(req.Append(nil))))
				if reply.Status != wire.OK || reply.Durability != wire.DurabilityAlways {
					t.Fatalf("%v returned status %v and durability %v, want OK and always",
						req.Op, reply.Status, reply.Durability)
				}
			}
			after := harness.New(t, harness.Options{Dir: "data", FS: disk.CrashClone(nil), Policy: policy}).Connect()
			after.Pipelined(func(p *resptest.Pipeline) {
				p.Want("kept", "GET single")
				p.Want("kept", "GET batched-1")
				p.Want("kept", "GET batched-2")
			})
		})
	}
	t.Run("in-memory", func(t *testing.T) {
		c := harness.New(t, harness.Options{}).ConnectNative()
		req := wire.Request{Op: wire.OpPut, ID: 7, Flags: wire.FlagDurability, Durability: wire.DurabilityAlways,
			Body: wire.AppendPut(nil, 0, "k", "v", 0, 0)}
		if reply := parseReply(t, c.Exchange(string(req.Append(nil)))); reply.Status != wire.Unsupported {
			t.Errorf("a durable PUT on an in-memory node returned %v, want UNSUPPORTED", reply.Status)
		}
	})
}

// parseReply decodes the first native reply frame in out.
func parseReply(t *testing.T, out string) (reply wire.Response) {
	t.Helper()
	frame, n, err := wire.ParseFrame([]byte(out), 1<<20)
	if err != nil || n == 0 {
		t.Fatalf("ParseFrame(%q) found no reply frame (error: %v)", out, err)
	}
	if err := reply.Decode(frame); err != nil {
		t.Fatal(err)
	}
	return reply
}

// This test stalls an fsync while keys are being overwritten, created, deleted and expired. Until
// the fsync completes, no read on either protocol may reveal any of these writes. Reads of
// unrelated keys must still be served in the meantime.
func TestDurability_WritesAreInvisibleUntilDurable(t *testing.T) {
	disk := harness.NewStallingDisk()
	h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
	h.Connect().Want("+OK", "MSET set old deleted old expired old other value")
	release := disk.Stall()
	defer release()
	writer := h.Connect()
	got := writer.BeforeSync(resptest.Inline("SET set new", "SET created new", "DEL deleted", "SET expired new PX 10"))
	if got != "" {
		t.Fatalf("writes were acknowledged before the fsync: got %q, want no reply", got)
	}
	h.Clock.Advance(time.Second)
	reads := map[string]any{ // expected replies after the fsync
		"GET set":              "new",
		"GET created":          "new",
		"GET deleted":          nil,
		"GET expired":          nil,
		"STRLEN set":           3,
		"TTL created":          -1,
		"EXISTS deleted":       0,
		"MGET other created":   []any{"value", "new"},
		"EXISTS other expired": 1,
		"DBSIZE":               resptest.AnyInt,
		"KEYS o*":              []any{"other"},
		"SCAN 0 COUNT 1000":    resptest.Any,
		"SETNX set x":          0,
	}
	replies := map[*harness.Conn]any{}
	for read, reply := range reads {
		c := h.Connect()
		if got := c.BeforeSync(resptest.Inline(read)); got != "" {
			t.Errorf("%s returned %q before the fsync, want no reply", read, got)
		}
		replies[c] = reply
	}
	// Native reads must wait as well. The last one reads an unwritten key, but its receipt would
	// reveal the partition's log index.
	var waiting []*harness.Conn
	batch := harness.KeysBody("other", "deleted")
	for what, req := range map[string]wire.Request{
		"GET set":                {Op: wire.OpGet, Body: []byte("set")},
		"GET deleted":            {Op: wire.OpGet, Body: []byte("deleted")},
		"GET expired":            {Op: wire.OpGet, Body: []byte("expired")},
		"GETBATCH":               {Op: wire.OpGetBatch, Body: batch},
		"SCAN":                   {Op: wire.OpScan, Body: wire.AppendScan(nil, 0, 1000, "")},
		"COUNT":                  {Op: wire.OpCount},
		"COMMAND":                harness.Command(0, 2, "GET", "created"),
		"GET with the log index": {Op: wire.OpGet, Body: []byte(siblingKey(h, "set")), Flags: wire.FlagReceipt},
	} {
		c := h.ConnectNative()
		if got := c.BeforeSync(string(req.Append(nil))); got != "" {
			t.Errorf("native %s returned %q before the fsync, want no reply", what, got)
		}
		waiting = append(waiting, c)
	}

	// Requests that do not depend on the stalled writes are served immediately.
	resptest.Check(t, h.Connect().BeforeSync(resptest.Inline("GET other", "GET absent", "PING")), "value", nil, "+PONG")
	// Native replies may be sent out of order, so these reads do not wait for the preceding writes
	// on the same connection.
	native := h.ConnectNative()
	put := harness.Frame(1, wire.OpPut, 0, wire.AppendPut(nil, 0, "put", "new", 0, 0))
	get := harness.Frame(2, wire.OpGet, 0, []byte("other"))
	out := native.BeforeSync(string(put) + string(get) + string(put) + string(get))
	for range 2 {
		frame, n, err := wire.ParseFrame([]byte(out), 1<<20)
		if err != nil || n == 0 {
			t.Fatalf("output before the fsync is %q (error: %v), want a reply to each read", out, err)
		}
		if _, id := wire.PeekReply(frame); id != 2 {
			t.Errorf("before the fsync, got a reply to request %d, want replies only to the reads (ID 2)", id)
		}
		out = out[n:]
	}
	if out != "" {
		t.Errorf("%d extra bytes were sent before the fsync, want 0", len(out))
	}

	// The server's hello must be sent first, even if the client has pipelined requests behind its
	// own hello.
	eager := h.Connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	harness.ParseServerHello(t, eager.BeforeSync(string(hello.Append(nil))+string(put)+string(get)))

	release()
	// Now that the fsync can complete, every waiting connection must receive its reply.
	for c, reply := range replies {
		c.WantNext(reply)
	}
	for i, c := range append(waiting, writer, native, eager) {
		if c.Exchange("") == "" {
			t.Errorf("connection %d did not receive a reply after the fsync", i)
		}
	}
}

// siblingKey returns a nonexistent key that is in the same partition as key.
func siblingKey(h *harness.Harness, key string) string {
	for i := 0; ; i++ {
		if other := fmt.Sprint("sibling-", i); h.Engine.Partition([]byte(other)) == h.Engine.Partition([]byte(key)) {
			return other
		}
	}
}

// A client loses its connection while the reply to its script is waiting for an fsync, and retries
// on a new connection. The reply to the retry must wait for the same fsync.
func TestDurability_ScriptRetryWaitsUntilTheFirstAttemptIsDurable(t *testing.T) {
	disk := harness.NewStallingDisk()
	h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
	first := h.ConnectNative()
	second := h.ConnectNative()
	release := disk.Stall()
	defer release()
	// Both connections send the same session ID and sequence number 1, so the second request is a
	// retry.
	req := first.Numbered(1, "EVAL", "return redis.call('INCR', KEYS[1])", "1", "k")
	for i, c := range []*harness.Conn{first, second} {
		if got := c.BeforeSync(string(req.Append(nil))); got != "" {
			t.Errorf("attempt %d returned %q before the fsync, want no reply", i+1, got)
		}
	}
}
