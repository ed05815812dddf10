package harness

import (
	"encoding/binary"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains helpers for tests of the native protocol, VegaDB's binary alternative to RESP
// (see package wire). They build requests, send them over a Conn, and decode the replies.

// ConnectNative opens a session and completes the native protocol's handshake.
func (h *Harness) ConnectNative() *Conn {
	c := h.Connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	c.Exchange(string(hello.Append(nil)))
	return c
}

// Frame encodes a native request as a frame.
func Frame(id uint32, op wire.Op, opFlags uint8, body []byte) []byte {
	req := wire.Request{Op: op, OpFlags: opFlags, ID: id, Body: body}
	return req.Append(nil)
}

// Command returns a native COMMAND request that runs the Redis command args. version is the RESP
// version of the reply.
func Command(flags uint8, version uint8, args ...string) wire.Request {
	body := wire.BeginCommand(nil, version)
	for _, arg := range args {
		body = wire.AppendSized(body, arg)
	}
	// Fill in the argument count of the command, which starts at offset 0 of body.
	wire.FinishCommand(body, 0, len(args))
	return wire.Request{Op: wire.OpCommand, OpFlags: flags, Body: body}
}

// KeysBody returns the body of a GETBATCH request.
func KeysBody(keys ...string) []byte {
	body := wire.BeginBatch(nil)
	for _, k := range keys {
		body = wire.AppendSized(body, k)
	}
	wire.FinishBatch(body, 0, len(keys))
	return body
}

// A WriteItem is one write in a WRITEBATCH request.
type WriteItem struct {
	Op    wire.Op
	Flags uint8
	Body  []byte
}

// WriteBatchBody returns the body of a WRITEBATCH request.
func WriteBatchBody(items ...WriteItem) []byte {
	body := wire.BeginBatch(nil)
	for _, item := range items {
		start := len(body)
		body = append(wire.BeginWriteItem(body, item.Op, item.Flags), item.Body...)
		wire.FinishWriteItem(body, start)
	}
	wire.FinishBatch(body, 0, len(items))
	return body
}

// Numbered returns a COMMAND request that carries a session ID and sequence number, which let the
// server recognize a retry. A request with the same sequence number as an earlier one counts as a
// retry. The session ID is derived from the clock, so the test must not advance the clock between a
// request and its retry.
func (c *Conn) Numbered(sequence uint64, args ...string) wire.Request {
	// Use no flags, and request a RESP2 reply.
	req := Command(0, 2, args...)
	req.Flags = wire.FlagSession
	req.Sequence = sequence
	binary.BigEndian.PutUint64(req.Session[:], uint64(c.Harness.Clock.Now().UnixMilli()))
	return req
}

// RoundTrip sends one request and returns the reply. The reply's body is a copy that the caller may
// keep.
func (c *Conn) RoundTrip(req wire.Request) (reply wire.Response) {
	c.T.Helper()
	c.lastID++
	req.ID = c.lastID
	out := c.Exchange(string(req.Append(nil)))
	frame, n, err := wire.ParseFrame([]byte(out), c.Harness.Server.Limits.MaxFrame)
	if err != nil || n != len(out) {
		c.T.Fatalf("%v: got %d bytes of output (error: %v), want exactly one frame", req.Op, len(out), err)
	}
	if err := reply.Decode(frame); err != nil || reply.ID != req.ID {
		c.T.Fatalf("the reply to %v is %+v, %v, want one with ID %d", req.Op, reply, err, req.ID)
	}
	c.LargestReply = max(c.LargestReply, n)
	return reply
}

// Call is like RoundTrip, for a request without optional header fields.
func (c *Conn) Call(op wire.Op, flags uint8, body []byte) wire.Response {
	c.T.Helper()
	return c.RoundTrip(wire.Request{Op: op, OpFlags: flags, Body: body})
}

// Put sends a PUT request and returns the reply.
func (c *Conn) Put(key, value string) wire.Response {
	c.T.Helper()
	// The zeros request a plain write: no flags, no expiry and no version condition.
	return c.Call(wire.OpPut, 0, wire.AppendPut(nil, 0, key, value, 0, 0))
}

// TryRequest sends a native request and returns the replies that are ready, without waiting for the
// others.
func (c *Conn) TryRequest(req wire.Request) []wire.Response {
	c.T.Helper()
	c.lastID++
	req.ID = c.lastID
	c.Session.Input(req.Append(nil))
	c.Poll()
	return c.Frames()
}

// Frames takes the output of a native session and decodes it into replies.
func (c *Conn) Frames() (replies []wire.Response) {
	c.T.Helper()
	out := []byte(c.Take())
	for len(out) > 0 {
		frame, n, err := wire.ParseFrame(out, c.Harness.Server.Limits.MaxFrame)
		if err != nil || n == 0 {
			c.T.Fatalf("the remaining %d bytes of output do not form a frame: %v", len(out), err)
		}
		var r wire.Response
		if err := r.Decode(frame); err != nil {
			c.T.Fatal(err)
		}
		replies = append(replies, r)
		out = out[n:]
	}
	return replies
}

// One returns the only element of replies. It fails the test unless there is exactly one.
func (c *Conn) One(replies []wire.Response) wire.Response {
	c.T.Helper()
	if len(replies) != 1 {
		c.T.Fatalf("got %d replies, want 1: %+v", len(replies), replies)
	}
	return replies[0]
}

// ScanAll runs a scan to completion and returns how many times each key was seen.
func (c *Conn) ScanAll(flags uint8, prefix string, limit uint32) map[string]int {
	c.T.Helper()
	seen := map[string]int{}
	for cursor := uint64(0); ; {
		r := c.Call(wire.OpScan, flags, wire.AppendScan(nil, cursor, limit, prefix))
		var page wire.ScanPage
		if err := page.Decode(flags, r.Body); err != nil || r.Status != wire.OK {
			c.T.Fatalf("scan at cursor %d: decoding error %v, reply %v %s; want a valid page",
				cursor, err, r.Status, r.Body)
		}
		var e wire.ScanEntry
		for {
			ok, err := page.Next(&e)
			if err != nil {
				c.T.Fatal(err)
			}
			if !ok {
				break
			}
			seen[string(e.Key)]++
		}
		if cursor = page.NextCursor; cursor == 0 {
			return seen
		}
	}
}

// WantReply checks a reply's status and, unless that is an error status (16 or higher), its body.
// desc identifies the check in the failure message.
func WantReply(t *testing.T, desc string, r wire.Response, status wire.Status, body string) {
	t.Helper()
	if r.Status != status || (status < 16 && string(r.Body) != body) {
		t.Errorf("%s: got %v %q, want %v %q", desc, r.Status, r.Body, status, body)
	}
}

// ItemResults decodes the per-item results in the reply to a batch request.
func ItemResults(t *testing.T, r wire.Response) (all []wire.ItemResult) {
	t.Helper()
	var results wire.ItemResults
	if err := results.Decode(r.Body); err != nil || r.Status != wire.OK {
		t.Fatalf("the reply is %v %q (decoding error: %v), want OK with results", r.Status, r.Body, err)
	}
	for {
		var item wire.ItemResult
		ok, err := results.Next(&item)
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			return all
		}
		all = append(all, item)
	}
}

// ParseServerHello decodes the server hello at the start of a native session's output.
func ParseServerHello(t *testing.T, out string) (reply wire.ServerHello) {
	t.Helper()
	payload, n, err := wire.ParseHello([]byte(out))
	if err != nil || n == 0 {
		t.Fatalf("output %q does not start with a server hello: %v", out, err)
	}
	if err := reply.Decode(payload); err != nil {
		t.Fatal(err)
	}
	return reply
}

// OnNativePolicies runs test as a subtest for each entry of Policies, with a native connection to a
// new node.
func OnNativePolicies(t *testing.T, test func(t *testing.T, c *Conn)) {
	for name, o := range Policies() {
		t.Run(name, func(t *testing.T) { test(t, New(t, o).ConnectNative()) })
	}
}
