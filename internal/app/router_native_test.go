//go:build integration || long

package app_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file tests how a router serves VegaDB's native binary protocol, by exchanging raw frames
// with it. A router is a proxy that stores no data and forwards each request to the partition
// (shard) that owns its key. A native request can carry a session ID and a sequence number, which
// let the cluster recognize a retried write. It can also ask for a receipt, which reports the Raft
// term and log index at which it was executed.
//
// startRouter(t, f, changes...) starts a router, with optional changes to its settings, in front of
// f, an in-memory fake cluster with 16 partitions. f.requests records the requests that it
// executed, and f.keyIn(p, i) returns the i-th test key in partition p. The hook f.before sees each
// forwarded request first, and returns true if it has supplied the reply itself.
//
// To simulate a slow cluster, a test creates a blocker with b := newBlocker(). b.install(f, match)
// makes the fake hold every request with a matching command, b.wait waits until one more command is
// being held, and close(b.release) lets them all proceed.
//
// Request bodies are built with these functions, in which a flags value of 0 omits the optional
// expiry and ifVersion:
//
//	wire.AppendPut(dst, flags, key, value, expiry, ifVersion)
//	wire.AppendIncrement(dst, flags, key, delta, expiry)
//	wire.AppendExpire(dst, key, expiry)
//	wire.AppendScan(dst, cursor, limit, prefix)

// nativeConn is a raw native protocol connection. It bypasses the client library, so that tests can
// control and inspect individual frames.
type nativeConn struct {
	t testing.TB
	net.Conn
	buf   []byte
	hello wire.ServerHello
}

// native opens a native protocol connection to the router and performs the handshake.
func (r *testRouter) native() *nativeConn {
	r.t.Helper()
	c := &nativeConn{t: r.t, Conn: r.dial().Conn}
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Features: wire.FeaturePush | wire.FeatureSessions, ClientName: "frames"}
	c.Write(hello.Append(nil))
	for {
		payload, n, err := wire.ParseHello(c.buf)
		if err != nil {
			r.t.Fatal(err)
		}
		if n > 0 {
			if err := c.hello.Decode(payload); err != nil {
				r.t.Fatal(err)
			}
			c.buf = c.buf[n:]
			return c
		}
		c.fill()
	}
}

// fill reads more input into c.buf.
func (c *nativeConn) fill() {
	c.t.Helper()
	buf := make([]byte, 64<<10)
	n, err := c.Read(buf)
	if err != nil {
		c.t.Fatalf("read failed with %q buffered: %v", c.buf, err)
	}
	c.buf = append(c.buf, buf[:n]...)
}

// send writes the requests without waiting for their replies.
//
// send, reply and the fake cluster all increment the atomic counter "ordering" to prevent false
// reports from the race detector. The detector does not track the router's raw system calls, so it
// cannot otherwise see that the fake handles a request after send and before reply returns.
func (c *nativeConn) send(requests ...wire.Request) {
	ordering.Add(1)
	c.t.Helper()
	var out []byte
	for i := range requests {
		out = requests[i].Append(out)
	}
	if _, err := c.Write(out); err != nil {
		c.t.Fatal(err)
	}
}

// reply reads and decodes the next response frame.
func (c *nativeConn) reply() wire.Response {
	defer ordering.Add(1)
	c.t.Helper()
	for {
		frame, n, err := wire.ParseFrame(c.buf, 128<<20)
		if err != nil {
			c.t.Fatal(err)
		}
		if n > 0 {
			var r wire.Response
			if err := r.Decode(bytes.Clone(frame)); err != nil {
				c.t.Fatal(err)
			}
			c.buf = c.buf[n:]
			return r
		}
		c.fill()
	}
}

func (c *nativeConn) roundTrip(r wire.Request) wire.Response {
	c.t.Helper()
	c.send(r)
	return c.reply()
}

func TestNative_HandshakeDescribesTheCluster(t *testing.T) {
	r := startRouter(t, newFakeProxyClient(t), func(s *config.Router) { s.Front.MaxValueBytes = 1 << 20 })
	before := time.Now().UnixMilli()
	h := r.native().hello
	if h.Status != wire.OK || h.Version != 1 || h.ClusterID != "fake" || h.NodeID != r.Facts().Router.ID ||
		// The client asked for pushes and sessions, but the router grants only sessions.
		h.Features != wire.FeatureSessions ||
		h.Limits.MaxValue != 1<<20 || h.Limits.MaxInFlight != 1<<16 || int64(h.TimeMs) < before || h.ServerVersion != vegadb.Build() {
		t.Errorf("server hello = %+v, want the cluster's ID and limits and the router's ID, time and build", h)
	}
	if c := r.native(); c.roundTrip(wire.Request{Op: wire.OpPing, ID: 3, Body: []byte("x")}).ID != 3 {
		t.Error("the PING reply's ID does not match the request's ID")
	}
	noCluster := startRouter(t, nil)
	if h := noCluster.native().hello; h.Status != wire.Loading || h.Message == "" {
		t.Errorf("server hello without a cluster = %+v, want LOADING with a message", h)
	}
}

// The router must pass the client's header fields to the partition unchanged, and pass the reply's
// fields back to the client.
func TestNative_RequestIsForwardedUnchanged(t *testing.T) {
	f := newFakeProxyClient(t)
	var remaining atomic.Int64
	f.before = func(ctx context.Context, _ int, _ *wire.Request, reply *wire.Response) (bool, error) {
		deadline, _ := ctx.Deadline()
		remaining.Store(int64(time.Until(deadline)))
		reply.Flags |= wire.ReplyTiming
		reply.QueueNs = 1
		reply.ApplyNs = 2
		reply.SyncNs = 3
		return false, nil
	}
	c := startRouter(t, f).native()
	want := wire.Request{
		Op: wire.OpIncrement, OpFlags: wire.WriteTTL, Flags: wire.FlagDeadline | wire.FlagDurability | wire.FlagSession | wire.FlagReceipt | wire.FlagTiming,
		ID: 99, DeadlineMs: 100_000, Acks: wire.AcksLeader, Durability: wire.DurabilityNever,
		Session: wire.SessionID{9, 8, 7}, Sequence: 41, Acknowledged: 40,
		Body: wire.AppendIncrement(nil, wire.WriteTTL, "n", 5, 1000),
	}
	got := c.roundTrip(want)
	if got.ID != 99 || got.Status != wire.OK || got.Version == 0 || got.Term == 0 || got.Index == 0 || got.SyncNs != 3 ||
		got.Flags != wire.ReplyVersion|wire.ReplyReceipt|wire.ReplyIndex|wire.ReplyTiming {
		t.Errorf("reply = %+v, want OK with ID 99, a version, a receipt and timings", got)
	}
	f.mu.Lock()
	sent := f.requests[0]
	f.mu.Unlock()
	// A request ID is meaningful only on its own connection, so leave it out of the comparison.
	want.ID = 0
	sent.ID = 0
	if string(sent.Body) != string(want.Body) {
		t.Errorf("forwarded body = %q, want %q", sent.Body, want.Body)
	}
	sent.Body = nil
	want.Body = nil
	if fmt.Sprint(sent) != fmt.Sprint(want) {
		t.Errorf("forwarded request = %+v, want %+v", sent, want)
	}
	if d := time.Duration(remaining.Load()); d > 100*time.Second || d < 90*time.Second {
		t.Errorf("time until the forwarded deadline = %v, want between 90s and 100s", d)
	}
}

func TestNative_RepliesToEveryOperation(t *testing.T) {
	f := newFakeProxyClient(t)
	r := startRouter(t, f)
	c := r.native()
	batch := func(keys ...string) []byte {
		b := wire.BeginBatch(nil)
		for _, k := range keys {
			b = wire.AppendSized(b, k)
		}
		wire.FinishBatch(b, 0, len(keys))
		return b
	}
	command := func(args ...string) []byte {
		var raw [][]byte
		for _, a := range args {
			raw = append(raw, []byte(a))
		}
		return appendCommand(nil, 2, raw)
	}
	other := f.keyIn(0, 0)
	if strings.Compare(other, "k") == 0 {
		t.Fatal(`the generated key collides with "k"; the test needs distinct keys`)
	}
	// The cases run in order against the same data. Each lists a request, and the status and body
	// of the expected reply.
	for i, tc := range []struct {
		req    wire.Request
		status wire.Status
		body   string
	}{
		{wire.Request{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, "k", "v", 0, 0)}, wire.OK, ""},
		{wire.Request{Op: wire.OpGet, Body: []byte("k")}, wire.OK, "v"},
		{wire.Request{Op: wire.OpGet, Body: []byte("none")}, wire.NotFound, ""},
		{wire.Request{Op: wire.OpExpire, OpFlags: wire.WriteTTL, Body: wire.AppendExpire(nil, "k", 5)}, wire.OK, ""},
		// Without the WriteTTL flag, the request has no expiration time.
		{wire.Request{Op: wire.OpExpire, Body: wire.AppendExpire(nil, "k", 5)}, wire.InvalidArgument, wire.ErrNeedsExpiry.Text},
		{wire.Request{Op: wire.OpPersist, Body: []byte("k")}, wire.OK, ""},
		{wire.Request{Op: wire.OpDelete, Body: []byte("k")}, wire.OK, ""},
		// "k" is gone, so this counter is the only key for the COUNT and STRLEN below.
		{wire.Request{Op: wire.OpIncrement, Body: wire.AppendIncrement(nil, 0, "n", 7, 0)}, wire.OK, string(wire.AppendInt(nil, 7))},
		{wire.Request{Op: wire.OpGetBatch, Body: batch()}, wire.OK, string(wire.BeginBatch(nil))},
		{wire.Request{Op: wire.OpCount}, wire.OK, string(wire.AppendInt(nil, 1))},
		{wire.Request{Op: wire.OpCount, Body: []byte("x")}, wire.InvalidArgument, wire.ErrNoDatabase.Text},
		{wire.Request{Op: wire.OpCommand, Body: command("STRLEN", "n"), OpFlags: wire.CommandReads}, wire.OK, ":1\r\n"},
		// A Redis error travels in the body of an OK reply.
		{wire.Request{Op: wire.OpCommand, Body: command("STRLEN")}, wire.OK, "-ERR wrong number of arguments for 'strlen' command\r\n"},
		{wire.Request{Op: wire.OpCommand, Body: command("PING")}, wire.Unsupported, "only commands with keys can be sent this way"},
		{wire.Request{Op: wire.OpCommand, Body: command("DEL", f.keyIn(1, 0), f.keyIn(2, 0))}, wire.OK, ":0\r\n"},
		// One byte is too short to be a command.
		{wire.Request{Op: wire.OpCommand, Body: []byte{9}}, wire.InvalidArgument, wire.ErrTruncated.Text},
		{wire.Request{Op: wire.OpSnapshot}, wire.Unsupported,
			"this operation is not available through a router or a Unix socket; connect to a node's addr instead"},
		{wire.Request{Op: wire.Op(200)}, wire.Unsupported, wire.ErrUnknownOp.Text},
		// DeadlineMs is 0, so the deadline has already passed.
		{wire.Request{Op: wire.OpPing, Flags: wire.FlagDeadline}, wire.Timeout, "the deadline had passed before the request was executed"},
		// startOf(p) is the scan cursor for the start of partition p. The fake's partitions are
		// numbered 0 to 15, so startOf(16) is past the last one. Such a cursor yields an empty
		// final page, whose 12-byte header is all zeros.
		{wire.Request{Op: wire.OpScan, Body: wire.AppendScan(nil, startOf(16), 5, "")}, wire.OK, string(make([]byte, 12))},
		{wire.Request{Op: wire.OpFlush}, wire.OK, ""},
		{wire.Request{Op: wire.OpCount}, wire.OK, string(wire.AppendInt(nil, 0))},
	} {
		tc.req.ID = uint32(i + 1)
		got := c.roundTrip(tc.req)
		if got.ID != tc.req.ID || got.Status != tc.status || string(got.Body) != tc.body {
			t.Errorf("case %d (%v): reply has ID %d, status %v, body %q; want status %v, body %q",
				i, tc.req.Op, got.ID, got.Status, got.Body, tc.status, tc.body)
		}
	}
	topology := c.roundTrip(wire.Request{Op: wire.OpTopology})
	var decoded wire.Topology
	if err := decoded.Decode(topology.Body); err != nil || len(decoded.Nodes) != 1 ||
		decoded.Nodes[0].Address != r.Addr() || len(decoded.Partitions) != 16 || decoded.ClusterID != "fake" {
		t.Errorf(`TOPOLOGY: error %v, topology %+v; want cluster "fake" with 16 partitions and the router `+
			"as its only node", err, decoded)
	}
	if stats := c.roundTrip(wire.Request{Op: wire.OpStats}); !strings.Contains(string(stats.Body), `"partitions":16`) {
		t.Errorf("STATS = %s, want it to report 16 partitions", stats.Body)
	}
}

// batchOf builds the body of a WRITEBATCH request that alternates between puts and increments of
// the given keys.
func batchOf(keys []string) []byte {
	b := wire.BeginBatch(nil)
	for i, k := range keys {
		start := len(b)
		if i%2 == 0 {
			b = wire.AppendPut(wire.BeginWriteItem(b, wire.OpPut, 0), 0, k, fmt.Sprint(i), 0, 0)
		} else {
			b = wire.AppendIncrement(wire.BeginWriteItem(b, wire.OpIncrement, 0), 0, k, int64(i), 0)
		}
		wire.FinishWriteItem(b, start)
	}
	wire.FinishBatch(b, 0, len(keys))
	return b
}

// items decodes the per-item results in the reply to a batch request.
func items(t *testing.T, r wire.Response) (out []wire.ItemResult) {
	t.Helper()
	var results wire.ItemResults
	if err := results.Decode(r.Body); err != nil {
		t.Fatalf("cannot decode the item results: status %v, body %q", r.Status, r.Body)
	}
	for {
		var item wire.ItemResult
		ok, err := results.Next(&item)
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			return out
		}
		out = append(out, item)
	}
}

// The router splits a batch into one request per partition. Every part must carry the client's
// session and sequence number, and the merged results must be in the original order.
func TestNative_BatchIsSplitByPartitionInItsSession(t *testing.T) {
	f := newFakeProxyClient(t)
	c := startRouter(t, f).native()
	var keys []string
	for i := range 40 {
		// Spread the 40 keys over seven partitions.
		keys = append(keys, f.keyIn(i%7, i))
	}
	req := wire.Request{
		Op: wire.OpWriteBatch, Flags: wire.FlagSession | wire.FlagReceipt, ID: 5,
		Session: wire.SessionID{1}, Sequence: 3, Acknowledged: 2, Body: batchOf(keys),
	}
	reply := c.roundTrip(req)
	results := items(t, reply)
	// Each partition has its own term and log index, so the merged receipt has neither.
	if reply.ID != 5 || len(results) != 40 || reply.Flags != wire.ReplyReceipt || reply.Durability != wire.DurabilityAlways || reply.Term != 0 {
		t.Fatalf("WRITEBATCH reply = %+v with %d items, want ID 5, 40 items and a receipt without a term",
			reply, len(results))
	}
	for i, r := range results {
		if r.Status != wire.OK || r.Version == 0 ||
			(i%2 == 1 && string(r.Body) != string(wire.AppendInt(nil, int64(i)))) {
			t.Errorf("item %d = %+v, want OK with a version and, for an increment, the new value", i, r)
		}
	}
	f.mu.Lock()
	if len(f.requests) != 7 {
		t.Errorf("forwarded %d requests, want 7 (one per partition)", len(f.requests))
	}
	for _, sent := range f.requests {
		if sent.Session != req.Session || sent.Sequence != 3 || sent.Acknowledged != 2 || sent.Op != wire.OpWriteBatch {
			t.Errorf("forwarded request = %+v, want a WRITEBATCH with the client's session and "+
				"sequence numbers", sent)
		}
	}
	f.mu.Unlock()
	get := wire.BeginBatch(nil)
	for _, k := range append(keys, "none") {
		get = wire.AppendSized(get, k)
	}
	wire.FinishBatch(get, 0, 41)
	for i, r := range items(t, c.roundTrip(wire.Request{Op: wire.OpGetBatch, ID: 6, Body: get})) {
		switch {
		case i == 40 && r.Status == wire.NotFound:
		case i < 40 && r.Status == wire.OK && string(r.Body) == fmt.Sprint(i):
		default:
			t.Errorf("GETBATCH item %d = %+v, want the value written, or NOT_FOUND for the last item", i, r)
		}
	}
}

// An unsplit batch keeps its partition's receipt. For partition 3, the fake reports index 1003 and
// term 4.
func TestNative_BatchOfOnePartitionIsNotSplit(t *testing.T) {
	f := newFakeProxyClient(t)
	r := startRouter(t, f)
	c := r.native()
	body := batchOf([]string{f.keyIn(3, 0), f.keyIn(3, 1)})
	reply := c.roundTrip(wire.Request{Op: wire.OpWriteBatch, Flags: wire.FlagReceipt, Body: body})
	if len(items(t, reply)) != 2 || reply.Index != 1003 || reply.Term != 4 {
		t.Errorf("WriteBatch = %+v, want 2 items, index 1003 and term 4", reply)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.requests) != 1 || !bytes.Equal(f.requests[0].Body, body) {
		t.Errorf("forwarded %d requests, want 1 with the original body", len(f.requests))
	}
}

// If one part of a split batch fails, its items report that part's status. If every part fails, the
// whole request fails.
func TestNative_ItemsReportTheStatusOfTheirFailedPart(t *testing.T) {
	f := newFakeProxyClient(t)
	// At first only partition 2 fails. The batch alternates between partitions 1 and 2.
	failing := map[int]bool{2: true}
	f.before = func(_ context.Context, partition int, _ *wire.Request, reply *wire.Response) (bool, error) {
		if failing[partition] {
			reply.Status = wire.UnknownOutcome
			reply.Body = []byte("who knows")
			return true, nil
		}
		return false, nil
	}
	c := startRouter(t, f).native()
	body := batchOf([]string{f.keyIn(1, 0), f.keyIn(2, 0), f.keyIn(1, 1), f.keyIn(2, 1)})
	got := items(t, c.roundTrip(wire.Request{Op: wire.OpWriteBatch, Body: body}))
	for i, want := range []wire.Status{wire.OK, wire.UnknownOutcome, wire.OK, wire.UnknownOutcome} {
		if got[i].Status != want {
			t.Errorf("item %d has status %v, want %v", i, got[i].Status, want)
		}
	}
	failing[1] = true
	if r := c.roundTrip(wire.Request{Op: wire.OpWriteBatch, Body: body}); r.Status != wire.UnknownOutcome ||
		string(r.Body) != wire.UnknownText("who knows") {
		t.Errorf("reply when all parts fail = %+v, want UNKNOWN_OUTCOME with the cluster's message", r)
	}
}

// A router's clients must never be redirected to a node, so the router replaces NOT_LEADER with
// UNAVAILABLE and removes the leader's address.
func TestNative_NotLeaderNeverReachesAClient(t *testing.T) {
	f := newFakeProxyClient(t)
	f.before = func(_ context.Context, _ int, _ *wire.Request, reply *wire.Response) (bool, error) {
		reply.Status = wire.NotLeader
		reply.Flags = wire.ReplyLeader
		reply.Leader = []byte("10.0.0.1:8342")
		return true, nil
	}
	c := startRouter(t, f).native()
	if r := c.roundTrip(wire.Request{Op: wire.OpGet, Body: []byte("k")}); r.Status != wire.Unavailable || r.Flags != 0 {
		t.Errorf("Get = %+v, want UNAVAILABLE without flags", r)
	}
}

func TestNative_SlowRequestDoesNotBlockOthers(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func(args []string) bool { return args[0] == "PUT" })
	c := startRouter(t, f).native()
	c.send(wire.Request{Op: wire.OpPut, ID: 1, Body: wire.AppendPut(nil, 0, "k", "v", 0, 0)}, wire.Request{Op: wire.OpGet, ID: 2, Body: []byte("k")})
	b.wait(t)
	if r := c.reply(); r.ID != 2 || r.Status != wire.NotFound {
		t.Errorf("the first reply is %+v, want NOT_FOUND for request 2", r)
	}
	close(b.release)
	if r := c.reply(); r.ID != 1 || r.Status != wire.OK {
		t.Errorf("the second reply is %+v, want OK for request 1", r)
	}
}

func TestNative_RequestTimesOutAtItsDeadline(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func([]string) bool { return true })
	c := startRouter(t, f).native()
	r := c.roundTrip(wire.Request{Op: wire.OpGet, Flags: wire.FlagDeadline, DeadlineMs: 20, Body: []byte("k")})
	if r.Status != wire.Timeout {
		t.Errorf("a request with a deadline of 20 ms = %+v, want TIMEOUT", r)
	}
}

func TestNative_OversizedFrameClosesConnection(t *testing.T) {
	r := startRouter(t, newFakeProxyClient(t))
	c := r.native()
	// The first four bytes are the frame length, about 4 GiB. The error has ID 0 because it does
	// not belong to any request.
	c.Write([]byte{0xff, 0xff, 0xff, 0xff, 1, 0, 0, 0})
	if got := c.reply(); got.ID != 0 || got.Status != wire.TooLarge {
		t.Errorf("reply to an oversized frame = %+v, want TOO_LARGE with ID 0", got)
	}
	if _, err := io.ReadAll(c); err != nil && !strings.Contains(err.Error(), "reset") {
		t.Error(err)
	}
	r.wantClosedFor(metrics.ClosedProtocolError)
}

func TestNative_OversizedReplyBecomesAnError(t *testing.T) {
	t.Parallel()
	f := newFakeProxyClient(t)
	for i := range 3 {
		// Each value fits in a reply, but the merged 150 MiB does not.
		f.data[f.keyIn(i, 0)] = strings.Repeat("x", 50<<20)
	}
	c := startRouter(t, f).native()
	get := wire.BeginBatch(nil)
	for i := range 3 {
		get = wire.AppendSized(get, f.keyIn(i, 0))
	}
	wire.FinishBatch(get, 0, 3)
	if r := c.roundTrip(wire.Request{Op: wire.OpGetBatch, Body: get}); r.Status != wire.TooLarge {
		t.Errorf("GetBatch = %v %q, want TOO_LARGE", r.Status, r.Body)
	}
}
