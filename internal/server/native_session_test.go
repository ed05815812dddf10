//go:build integration || long

package server_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests cover sessions that use VegaDB's native binary protocol (package wire) instead of
// RESP. They rely on the following helpers:
//   - harness.OnNativePolicies runs a test with a connection to a new node that has 8 partitions,
//     once for each persistence policy in harness.Policies.
//   - c.Call(op, flags, body) sends one request and returns the response. The zeros passed to
//     wire.AppendPut request a plain write, with no flags, no expiry and no version condition.
//   - harness.WantReply(t, description, response, status, body) checks the status, and also the
//     body unless the status is an error.
//   - newAuthHarness starts a server with the users root (an administrator), shop and viewer, whose
//     passwords equal their names. rewriteUsers replaces all users with a single one.
//   - beforeLoad puts the server in the state that it has before its data is loaded.

func TestNative_HandlesServerOperations(t *testing.T) {
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		c.Put("k", "v")
		harness.WantReply(t, "PING", c.Call(wire.OpPing, 0, []byte("echo")), wire.OK, "echo")
		var facts struct{ Node struct{ Keys int } }
		if r := c.Call(wire.OpStats, 0, nil); r.Status != wire.OK || json.Unmarshal(r.Body, &facts) != nil ||
			facts.Node.Keys != 1 {
			t.Errorf("STATS returned %v %s, want OK and 1 key", r.Status, r.Body)
		}
		var topology wire.Topology
		if err := topology.Decode(c.Call(wire.OpTopology, 0, nil).Body); err != nil || len(topology.Nodes) != 1 ||
			len(topology.Partitions) != 8 || topology.Nodes[0].Address != c.Session.LocalAddr.String() {
			t.Errorf("TOPOLOGY returned %+v, %v, want this node with 8 partitions", topology, err)
		}
		want := wire.OK
		if !c.Harness.Server.Local.Persistent() {
			want = wire.Unsupported
		}
		harness.WantReply(t, "SNAPSHOT, wait", c.Call(wire.OpSnapshot, wire.SnapshotWait, nil), want, "")
		harness.WantReply(t, "SNAPSHOT", c.Call(wire.OpSnapshot, 0, nil), want, "")
		for _, op := range []wire.Op{wire.OpCount, wire.OpStats, wire.OpTopology, wire.OpSnapshot, wire.OpFlush} {
			harness.WantReply(t, op.Name()+" with a body", c.Call(op, 0, []byte("x")), wire.InvalidArgument, "")
		}
		harness.WantReply(t, "an unknown operation", c.Call(200, 0, nil), wire.Unsupported, "")
		harness.WantReply(t, "an unknown flag", c.Call(wire.OpGet, 0x80, []byte("k")), wire.Unsupported, "")
		harness.WantReply(t, "GET after the invalid requests", c.Call(wire.OpGet, 0, []byte("k")), wire.OK, "v")
	})
}

// Flags in a request's header can set a deadline, and can ask for timing information or for a
// receipt, which reports the Raft term and the durability or consistency that the request received.
func TestNative_HeadersAreHonored(t *testing.T) {
	durability := map[string]wire.Durability{"always": wire.DurabilityAlways, "everysec": wire.DurabilityEverySec,
		"in-memory": wire.DurabilityNever}
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			c := harness.New(t, o).ConnectNative()
			// FlagDeadline with a DeadlineMs of 0 is a deadline that has already expired.
			put := wire.Request{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, "k", "v", 0, 0), Flags: wire.FlagDeadline}
			harness.WantReply(t, "PUT with an expired deadline", c.RoundTrip(put), wire.Timeout, "")
			harness.WantReply(t, "GET after the expired PUT", c.Call(wire.OpGet, 0, []byte("k")), wire.NotFound, "")
			put.DeadlineMs = 1000
			put.Flags = wire.FlagDeadline | wire.FlagReceipt | wire.FlagTiming
			r := c.RoundTrip(put)
			if r.Flags&wire.ReplyReceipt == 0 || r.Term != 1 || r.Durability != durability[name] ||
				r.Flags&wire.ReplyTiming == 0 {
				t.Errorf("PUT returned %+v, want timing and a receipt with term 1 and the policy's durability", r)
			}
			if (name == "always" && r.SyncNs == 0) || (name == "in-memory" && r.ApplyNs == 0) {
				t.Errorf("PUT returned %+v, want a non-zero sync or apply time", r)
			}
			get := wire.Request{Op: wire.OpGet, Body: []byte("k"), Flags: wire.FlagReceipt}
			if r := c.RoundTrip(get); r.Flags&wire.ReplyReceipt == 0 || r.Consistency != wire.Linearizable ||
				r.Flags&wire.ReplyTiming != 0 {
				t.Errorf("GET returned %+v, want a linearizable receipt and no timing", r)
			}
		})
	}
}

func TestNative_RequestsAreRejectedWhileLoading(t *testing.T) {
	h := harness.New(t, harness.Options{})
	beforeLoad(h)
	c := h.ConnectNative()
	harness.WantReply(t, "PING", c.Call(wire.OpPing, 0, nil), wire.OK, "")
	harness.WantReply(t, "GET", c.Call(wire.OpGet, 0, []byte("k")), wire.Loading, "")
	harness.WantReply(t, "PUT", c.Put("k", "v"), wire.Loading, "")
	h.Connect().Want("-LOADING VegaDB is loading the dataset in memory", "GET k")
}

// Every operation is checked against the user's permitted commands and key prefixes. The user shop
// may access only keys that start with "shop:", and viewer may only read.
func TestNative_OperationsEnforceUserPermissions(t *testing.T) {
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			h := newAuthHarness(t, o)
			as := func(user string) *harness.Conn {
				c := h.Connect()
				hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: user,
					Password: user}
				harness.ParseServerHello(t, c.Exchange(string(hello.Append(nil))))
				return c
			}
			root := as("root")
			shop := as("shop")
			viewer := as("viewer")
			root.Put("shop:1", "mine")
			root.Put("other", "theirs")
			for op, body := range map[wire.Op][]byte{
				wire.OpGet: []byte("other"), wire.OpPersist: []byte("other"),
				wire.OpPut:       wire.AppendPut(nil, 0, "other", "x", 0, 0),
				wire.OpDelete:    wire.AppendDelete(nil, 0, "other", 0),
				wire.OpIncrement: wire.AppendIncrement(nil, 0, "other", 1, 0), wire.OpFlush: nil, wire.OpSnapshot: nil,
				wire.OpHistory: (&wire.HistoryBody{}).Append(nil),
				wire.OpBackup:  (&wire.BackupBody{}).Append(nil), wire.OpPublish: wire.AppendPublish(nil, "other", "x"),
			} {
				harness.WantReply(t, "shop: "+op.Name(), shop.Call(op, 0, body), wire.PermissionDenied, "")
				if op.Writes() {
					harness.WantReply(t, "viewer: "+op.Name(), viewer.Call(op, 0, body), wire.PermissionDenied, "")
				}
			}
			search := (&wire.HistoryBody{Search: "other"}).Append(nil)
			harness.WantReply(t, "viewer: a search", viewer.Call(wire.OpHistory, wire.HistoryUndo, search),
				wire.PermissionDenied, "")
			harness.WantReply(t, "shop: EXPIRE",
				shop.Call(wire.OpExpire, wire.WriteTTL, wire.AppendExpire(nil, "other", 5)), wire.PermissionDenied, "")
			harness.WantReply(t, "viewer: WRITEBATCH", viewer.Call(wire.OpWriteBatch, 0, harness.WriteBatchBody()),
				wire.PermissionDenied, "")
			if seen := shop.ScanAll(0, "", 10); len(seen) != 1 || seen["shop:1"] != 1 {
				t.Errorf("shop's SCAN returned %v, want only shop:1", seen)
			}
			// In a batch, permissions are checked per item, so only the item for "other" must fail.
			gets := wire.AppendSized(wire.AppendSized(wire.BeginBatch(nil), "other"), "shop:1")
			wire.FinishBatch(gets, 0, 2)
			got := harness.ItemResults(t, shop.Call(wire.OpGetBatch, 0, gets))
			if got[0].Status != wire.PermissionDenied || string(got[1].Body) != "mine" {
				t.Errorf(`shop's GETBATCH returned %+v, want PermissionDenied and "mine"`, got)
			}
			got = harness.ItemResults(t, shop.Call(wire.OpWriteBatch, 0, harness.WriteBatchBody(
				harness.WriteItem{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, "other", "stolen", 0, 0)},
				harness.WriteItem{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, "shop:1", "changed", 0, 0)})))
			if got[0].Status != wire.PermissionDenied || got[1].Status != wire.OK {
				t.Errorf("shop's WRITEBATCH returned %+v, want PermissionDenied and OK", got)
			}
			harness.WantReply(t, "GET after the denied write",
				root.Call(wire.OpGet, 0, []byte("other")), wire.OK, "theirs")
			harness.WantReply(t, "GET after the permitted write",
				viewer.Call(wire.OpGet, 0, []byte("shop:1")), wire.OK, "changed")
		})
	}
}

// The fake Raft layer p does not commit anything at first, so the 100 increments stay pending. The
// session must start only MaxInFlight of them and then pause.
func TestNative_InFlightIsLimited(t *testing.T) {
	const limit, sent = 10, 100
	h, p := harness.NewWithPeer(t, harness.Options{})
	h.Server.Limits.MaxInFlight = limit
	c := h.ConnectNative()
	var input []byte
	for i := range sent {
		input = append(input, harness.Frame(uint32(i), wire.OpIncrement, 0, wire.AppendIncrement(nil, 0, "n", 1, 0))...)
	}
	c.Session.Input(input)
	if c.Session.Queue.Open != limit || !c.Session.Paused() {
		t.Errorf("%d requests are in flight and Paused = %v, want %d and true",
			c.Session.Queue.Open, c.Session.Paused(), limit)
	}
	// Once writes start to commit, the session must resume and reply to every request.
	p.AutoComplete(t, rand.New(rand.NewPCG(1, 1)))
	out := c.Exchange("")
	seen := map[uint32]bool{}
	for len(out) > 0 {
		frame, n, err := wire.ParseFrame([]byte(out), 1<<20)
		if err != nil || n == 0 {
			t.Fatal(errors.Join(err, fmt.Errorf("%d bytes left", len(out))))
		}
		_, id := wire.PeekReply(frame)
		seen[id] = true
		out = out[n:]
	}
	if len(seen) != sent {
		t.Errorf("got replies to %d requests, want %d", len(seen), sent)
	}
	harness.WantReply(t, "GET of the counter", c.Call(wire.OpGet, 0, []byte("n")), wire.OK, "100")
}

// Changes to the users file apply to connections that are already open, in both protocols.
func TestNative_ReloadedUsersFileAppliesToOpenConnections(t *testing.T) {
	h := newAuthHarness(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Policy: wal.Always})
	c := h.Connect()
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "AUTH shop shop")
		p.Want("+OK", "SET shop:1 v")
		p.Want(`-NOPERM No permissions to access a key (user shop may not run 'set' on the key "other")`, "SET other v")
	})
	native := h.Connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: "shop", Password: "shop"}
	native.Exchange(string(hello.Append(nil)))
	// Make shop a read-only user who may read every key.
	rewriteUsers(h, "shop", authtest.Reader(""))
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want(nil, "GET other")
		p.Want("-NOPERM User shop has no permissions to run the 'set' command", "SET shop:1 w")
	})
	harness.WantReply(t, "native PUT after the reload", native.Put("shop:1", "w"), wire.PermissionDenied, "")
	rewriteUsers(h, "somebody", authtest.Admin)
	// The user no longer exists, so the connection must log in again. AUTH has to work even as the
	// first command after the reload.
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "AUTH somebody somebody")
		p.Want("+OK", "SET other w")
	})
	harness.WantReply(t, "native GET by a deleted user",
		native.Call(wire.OpGet, 0, []byte("k")), wire.Unauthenticated, "")
}

func TestNative_ServerWithoutUsersRejectsUnknownNamesLikeRedis(t *testing.T) {
	h := harness.New(t, harness.Options{})
	for user, want := range map[string]wire.Status{
		"": wire.OK, "default": wire.OK, "node-operator": wire.OK, "shop": wire.Unauthenticated,
	} {
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: user, Password: "x"}
		reply := harness.ParseServerHello(t, h.Connect().Exchange(string(hello.Append(nil))))
		if reply.Status != want {
			t.Errorf("login as %q: got %v, want %v", user, reply.Status, want)
		}
	}
}

func TestNative_PrefetchingDoesNotChangeReplies(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var input []byte
	const requests = 2000
	for id := range uint32(requests) {
		key := []string{"a", "b", "c", "d", "", "\xff"}[random.IntN(6)]
		choices := []wire.Request{
			{Op: wire.OpGet, Body: []byte(key)},
			{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, key, fmt.Sprint(id), 0, 0)},
			{Op: wire.OpIncrement, Body: wire.AppendIncrement(nil, 0, key, 1, 0)},
			{Op: wire.OpDelete, Body: wire.AppendDelete(nil, 0, key, 0)},
			{Op: wire.OpPersist, Body: []byte(key)},
			{Op: wire.OpIncrement, Body: []byte("x")}, // malformed
			{Op: wire.OpCommand}, // malformed
			harness.Command(0, 2, "APPEND", key, "1"),
			harness.Command(0, 2, "STRLEN", key),
			harness.Command(0, 2, "GET"),
		}
		req := choices[random.IntN(len(choices))]
		req.ID = id + 1
		input = req.Append(input)
	}
	run := func(ballast int) []wire.Response {
		h := harness.New(t, harness.Options{})
		h.Preload("ballast", ballast)
		c := h.ConnectNative()
		c.Session.Input(input)
		c.Settle()
		replies := c.Frames()
		if len(replies) != requests {
			t.Fatalf("received %d replies, want %d", len(replies), requests)
		}
		return replies
	}
	want := run(1)
	for i, got := range run(2 * harness.PrefetchBytes) {
		if !reflect.DeepEqual(got, want[i]) {
			t.Fatalf("reply %d is %+v with prefetching, and %+v without", i, got, want[i])
		}
	}
}
