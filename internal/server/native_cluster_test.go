//go:build integration || long

package server_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// These tests cover routing, Redis commands and admin requests in VegaDB's native binary protocol.
// Clients of that protocol route each request themselves, using the topology, which lists the
// leader of each partition (a shard of the keys with its own Raft group).
//
// harness.NewWithPeer replaces Raft with a fake, p. It leads every partition unless the test says
// otherwise, and holds each read until the test calls p.Grant. threeNodes(8) is a topology of three
// nodes and 8 partitions, and h.KeyIn(n) is a key in partition n. RoundTrip and Call wait for the
// response. TryRequest and Frames return only the responses that are ready, and One requires that
// there is exactly one.

// A native-protocol request for a partition that another node leads must be rejected with the
// leader's address. If the client routed the request with an outdated topology, the reply must also
// carry the current epoch, which is the topology's version number (7 in this test).
func TestNative_RejectionsIncludeRoutingHints(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.SetTopology(threeNodes(8))
	h.Server.Native().RefreshEpoch()
	c := h.ConnectNative()
	localKey := h.KeyIn(0)
	remoteKey := h.KeyIn(1)
	leaderlessKey := h.KeyIn(2)
	p.SetLeader("10.0.0.2:7000", 1)
	p.RemoveLeader(2)
	for name, newRequest := range map[string]func(key string) wire.Request{
		"GET": func(key string) wire.Request { return wire.Request{Op: wire.OpGet, Body: []byte(key)} },
		"PUT": func(key string) wire.Request {
			return wire.Request{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, key, "v", 0, 0)}
		},
		"COMMAND": func(key string) wire.Request { return harness.Command(0, 2, "APPEND", key, "x") },
	} {
		req := newRequest(remoteKey)
		if r := c.One(c.TryRequest(req)); r.Status != wire.NotLeader || string(r.Leader) != "10.0.0.2:7000" ||
			r.Flags&wire.ReplyEpoch != 0 {
			t.Errorf("%s returned %+v, want NOT_LEADER with the leader's address and no epoch", name, r)
		}
		req.Flags = wire.FlagEpoch
		req.Epoch = 3
		if r := c.One(c.TryRequest(req)); r.Status != wire.NotLeader || r.Epoch != 7 {
			t.Errorf("%s with an old epoch returned %+v, want NOT_LEADER and epoch 7", name, r)
		}
		if r := c.One(c.TryRequest(newRequest(leaderlessKey))); r.Status != wire.Unavailable {
			t.Errorf("%s without a leader returned %+v, want UNAVAILABLE", name, r)
		}
	}
	// A request that this node serves also carries the hint, but only if the client's epoch is
	// older than 7. An epoch of 0 in the reply means no hint.
	for epoch, wantEpoch := range map[uint64]uint64{6: 7, 7: 0, 8: 0} {
		c.TryRequest(wire.Request{Op: wire.OpGet, Body: []byte(localKey), Flags: wire.FlagEpoch, Epoch: epoch})
		p.Grant(0, nil)
		c.Poll()
		if r := c.One(c.Frames()); r.Status != wire.NotFound || r.Epoch != wantEpoch {
			t.Errorf("GET with epoch %d returned %+v, want NOT_FOUND and epoch %d", epoch, r, wantEpoch)
		}
	}
}

// The native protocol can carry a Redis command, which harness.Command builds from flags, a RESP
// version and the arguments. The response body is the RESP reply, so a Redis error still has the
// status OK. Commands such as PING that do not operate on keys are unsupported, and a write must
// not have the CommandReads flag.
func TestNative_RunsRedisCommands(t *testing.T) {
	h := harness.New(t, harness.Options{})
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		for _, step := range []struct {
			req    wire.Request
			status wire.Status
			body   string
		}{
			{harness.Command(0, 2, "SET", "k", "v"), wire.OK, "+OK\r\n"},
			{harness.Command(wire.CommandReads, 2, "GET", "k"), wire.OK, "$1\r\nv\r\n"},
			{harness.Command(0, 2, "get", "k"), wire.OK, "$1\r\nv\r\n"},
			{harness.Command(wire.CommandReads, 2, "GET", "absent"), wire.OK, "$-1\r\n"},
			{harness.Command(wire.CommandReads, 3, "GET", "absent"), wire.OK, "_\r\n"},
			{harness.Command(0, 3, "SET", "k", "w", "GET"), wire.OK, "$1\r\nv\r\n"},
			{harness.Command(0, 2, "SET", "k", "w", "NX"), wire.OK, "$-1\r\n"},
			{harness.Command(0, 2, "INCR", "k"), wire.OK, "-ERR value is not an integer or out of range\r\n"},
			{harness.Command(0, 2, "INCR", "n"), wire.OK, ":1\r\n"},
			{harness.Command(0, 2, "MSET", "{t}a", "1", "{t}b", "2"), wire.OK, "+OK\r\n"},
			{harness.Command(wire.CommandReads, 2, "MGET", "{t}a", "{t}x", "{t}b"), wire.OK,
				"*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n2\r\n"},
			{harness.Command(wire.CommandReads, 2, "EXISTS", "{t}a", "{t}x", "{t}b"), wire.OK, ":2\r\n"},
			{harness.Command(0, 2, "DEL", "{t}a", "{t}x", "{t}b"), wire.OK, ":2\r\n"},
			{harness.Command(0, 2, "SET", "k"), wire.OK, "-ERR wrong number of arguments for 'set' command\r\n"},
			{harness.Command(wire.CommandReads, 2, "NOSUCH"), wire.OK,
				"-ERR unknown command 'NOSUCH', with args beginning with: \r\n"},
			{harness.Command(0, 2, "SET", "k", "v", "EX", "0"), wire.OK,
				"-ERR invalid expire time in 'set' command\r\n"},
			{harness.Command(0, 2, "MSET", "a", "1", "b"), wire.OK,
				"-ERR wrong number of arguments for 'mset' command\r\n"},
			// A standalone node accepts keys from different partitions in one command.
			{harness.Command(0, 2, "MSET", h.KeyIn(0), "1", h.KeyIn(1), "2"), wire.OK, "+OK\r\n"},
			{harness.Command(wire.CommandReads, 2, "EXISTS", h.KeyIn(0), h.KeyIn(1)), wire.OK, ":2\r\n"},
			{harness.Command(0, 2, "SUNIONSTORE", h.KeyIn(2), h.KeyIn(3)), wire.OK, ":0\r\n"},
			{harness.Command(0, 2, "DEL", h.KeyIn(0), h.KeyIn(1)), wire.OK, ":2\r\n"},
			{harness.Command(0, 2, "PING"), wire.Unsupported, ""},
			{harness.Command(0, 2, "FLUSHALL"), wire.Unsupported, ""},
			{harness.Command(0, 2, "COMMAND", "COUNT"), wire.Unsupported, ""},
			{harness.Command(wire.CommandReads, 2, "SET", "k", "v"), wire.InvalidArgument, ""},
			// RESP version 4 does not exist, and the next body is malformed. The final GET shows
			// that the rejected SET had no effect.
			{harness.Command(0, 4, "GET", "k"), wire.InvalidArgument, ""},
			{wire.Request{Op: wire.OpCommand, Body: []byte{2, 1, 0}}, wire.InvalidArgument, ""},
			{harness.Command(wire.CommandReads, 2, "GET", "k"), wire.OK, "$1\r\nw\r\n"},
		} {
			harness.WantReply(t, fmt.Sprintf("%q", step.req.Body), c.RoundTrip(step.req), step.status, step.body)
		}
		if r := c.RoundTrip(harness.Command(wire.CommandReads, 2, "GET", "n")); r.Version == 0 {
			t.Error("GET returned version 0, want the key's version")
		}
		c.RoundTrip(harness.Command(0, 2, "HSET", "h", "f", "v"))
		if r := c.RoundTrip(harness.Command(wire.CommandReads, 2, "HGET", "h", "f")); r.Version == 0 {
			t.Error("HGET returned version 0, want the key's version")
		}
	})
}

// newAuthHarness starts a server on which the user viewer may only read. That user must be able to
// run GET, with or without the CommandReads flag, but neither SET nor an admin request.
func TestNative_CommandsEnforceUserPermissions(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	c := h.Connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: "viewer",
		Password: "viewer"}
	harness.ParseServerHello(t, c.Exchange(string(hello.Append(nil))))
	for _, step := range []struct {
		req  wire.Request
		want wire.Status
	}{
		{harness.Command(wire.CommandReads, 2, "GET", "k"), wire.OK}, {harness.Command(0, 2, "GET", "k"), wire.OK},
		{harness.Command(0, 2, "SET", "k", "v"), wire.PermissionDenied},
		{wire.Request{Op: wire.OpAdmin, Body: []byte(`{"op":"status"}`)}, wire.PermissionDenied},
	} {
		if r := c.RoundTrip(step.req); r.Status != step.want {
			t.Errorf("request %q: status = %v, want %v", step.req.Body, r.Status, step.want)
		}
	}
}

func TestNative_AdminRequestsGoToTheNode(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	callAdmin := func(body string) wire.Response { return c.Call(wire.OpAdmin, 0, []byte(body)) }
	if r := callAdmin(`{"op":"status"}`); r.Status != wire.Unsupported {
		t.Errorf("an admin request on a standalone node returned %+v, want UNSUPPORTED", r)
	}
	// Give the node an admin handler that echoes the operation.
	p.OnAdmin = func(request []byte) ([]byte, error) {
		var r wire.AdminRequest
		if err := r.Decode(request); err != nil {
			return nil, err
		}
		return json.Marshal(map[string]any{"did": r.Op})
	}
	harness.WantReply(t, "pause", callAdmin(`{"op":"pause"}`), wire.OK, `{"did":"pause"}`)
	if r := callAdmin(`{"op":"explode"}`); r.Status != wire.Unsupported {
		t.Errorf("an unknown admin operation returned %+v, want UNSUPPORTED", r)
	}
	p.OnAdmin = func([]byte) ([]byte, error) { return make([]byte, h.Server.Limits.MaxFrame), nil }
	if r := callAdmin(`{"op":"pause"}`); r.Status != wire.TooLarge {
		t.Errorf("reply larger than a frame: status = %+v, want TooLarge", r.Status)
	}
	if r := callAdmin(string(make([]byte, wire.MaxAdminRequest+1))); r.Status != wire.TooLarge {
		t.Errorf("request larger than MaxAdminRequest: status = %+v, want TooLarge", r.Status)
	}
}
