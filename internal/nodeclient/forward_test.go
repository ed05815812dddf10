package nodeclient_test

import (
	"bytes"
	"context"
	"reflect"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests the low-level API that proxies use to forward already encoded requests.
// inner(c) returns that API, and Forward(ctx, partition, req, reply) sends req to the given
// partition.
//
// bubble runs a test on a simulated clock with a client c and a fake server s, and clusterBubble(t,
// nodes, partitions, f) does the same with a fake cluster fc. A hook installed with s.setIntercept
// or fc.setHooks sees each request first, and returns true to keep the fake from executing it.

// Forward may replace only the fields that apply to a single hop: the request ID, the deadline and
// the epoch (the version of the cluster's topology that the sender knows). In particular, it must
// preserve the session and sequence number, by which the server recognizes a retry. The request's
// values are arbitrary. Term 7 and SyncNs 3 in the reply are fixed values from the fake server.
func TestForward_SendsTheRequestUnchanged(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		var seen atomic.Pointer[wire.Request]
		s.setIntercept(func(_ *fakeSession, r *wire.Request) bool {
			copied := *r
			copied.Body = bytes.Clone(r.Body)
			seen.Store(&copied)
			return false
		})
		req := wire.Request{
			Op: wire.OpPut, OpFlags: wire.WriteIfAbsent,
			Flags: wire.FlagDeadline | wire.FlagDurability | wire.FlagEpoch | wire.FlagSession | wire.FlagReceipt | wire.FlagTiming,
			ID:    77, DeadlineMs: 1, Acks: wire.AcksLeader, Durability: wire.DurabilityNever, Epoch: 9,
			Session: wire.SessionID{1, 2, 3}, Sequence: 5, Acknowledged: 4,
			Body: wire.AppendPut(nil, wire.WriteIfAbsent, "k", "v", 0, 0),
		}
		before := req
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var reply wire.Response
		// The partition number, 3, is arbitrary, because the server is standalone.
		must(t, inner(c).Forward(ctx, 3, &req, &reply))
		if !reflect.DeepEqual(req, before) {
			t.Errorf("Forward() modified the request to %+v, want %+v", req, before)
		}
		got := *seen.Load()
		if got.DeadlineMs < 59_000 || got.DeadlineMs > 60_001 {
			t.Errorf("the server got a deadline of %d ms, want the context's deadline of about 60000 ms",
				got.DeadlineMs)
		}
		want := before
		want.Flags &^= wire.FlagEpoch
		want.ID = got.ID
		want.DeadlineMs = got.DeadlineMs
		want.Epoch = 0
		if !reflect.DeepEqual(got, want) {
			t.Errorf("the server got\n%+v\nwant\n%+v", got, want)
		}
		if reply.Status != wire.OK || reply.Version == 0 || reply.Term != 7 || reply.SyncNs != 3 ||
			reply.Flags != wire.ReplyVersion|wire.ReplyReceipt|wire.ReplyTiming {
			t.Errorf("Forward() stored %+v, want OK with a version, a receipt and timings", reply)
		}
	})
}

func TestForward_ReturnsRejectionsAsReplies(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		var reply wire.Response
		must(t, inner(c).Forward(t.Context(), 0, &wire.Request{Op: wire.OpGet, Body: []byte("none")}, &reply))
		if reply.Status != wire.NotFound || len(reply.Body) != 0 {
			t.Errorf("Forward(GET) of an absent key stored %+v, want NOT_FOUND without a body", reply)
		}
		must(t, inner(c).Forward(t.Context(), 0, &wire.Request{Op: wire.OpPut, Body: []byte{1}}, &reply))
		if reply.Status != wire.InvalidArgument || len(reply.Body) == 0 {
			t.Errorf("Forward() of a malformed PUT stored %+v, want INVALID_ARGUMENT with a message", reply)
		}
		_, err := c.Put(t.Context(), "k", []byte("v"))
		must(t, err)
		must(t, inner(c).Forward(t.Context(), nodeclient.AnyPartition,
			&wire.Request{Op: wire.OpGet, Body: []byte("k")}, &reply))
		if reply.Status != wire.OK || string(reply.Body) != "v" || reply.Flags != wire.ReplyVersion {
			t.Errorf(`Forward(GET) stored %+v, want the value "v" with a version`, reply)
		}
	})
}

func TestForward_ReportsAnUnknownOutcome(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		must(t, c.Ping(t.Context()))
		s.setIntercept(func(fs *fakeSession, _ *wire.Request) bool {
			fs.Close()
			return true
		})
		var reply wire.Response
		err := inner(c).Forward(t.Context(), 0, &wire.Request{Op: wire.OpPersist, Body: []byte("k")}, &reply)
		wantErr(t, err, ErrUnknownOutcome)
	})
}

func TestOffer_MatchesTheServersHandshake(t *testing.T) {
	s := newFakeServer(t)
	// The server's clock is an hour behind, so that it cannot be confused with the client's clock.
	now := uint64(time.Now().Add(-time.Hour).UnixMilli())
	s.Hello = func(h wire.ClientHello) wire.ServerHello {
		l := wire.DefaultLimits()
		l.MaxValue = 12345
		return wire.ServerHello{Version: h.Negotiate(), Limits: l, ClusterID: "c", Features: h.Features & wire.FeatureSessions, TimeMs: now}
	}
	c := open(t, s)
	o, ok := inner(c).Offer()
	if !ok || o.Limits.MaxValue != 12345 || o.Features&wire.FeatureSessions == 0 || o.ClockMs < now || o.ClockMs > now+60_000 {
		t.Errorf("Offer() = %+v, %v, want the server's limit, sessions and clock", o, ok)
	}
}

// An inventory request asks a node which files of the change log, the on-disk record of past
// writes, it has. Node 2 drops the connection on the first request, as if it had restarted. The
// request must be retried, because that node may hold the only base snapshot from which earlier
// data can be recovered.
func TestForwardToAll_RetriesTheInventoryOfARestartedNode(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		var restarted atomic.Bool
		fc.setHooks(func(node int, fs *fakeSession, r *wire.Request) bool {
			switch {
			case r.Op != wire.OpHistory:
				return false
			case node == 2 && !restarted.Swap(true): // a client notices a power failure only when it sends
				fc.nodes[node].DropConnections()
			default:
				// Each node replies with its own number.
				fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, []byte{byte(node)})
			}
			return true
		}, nil)
		req := wire.Request{Op: wire.OpHistory, OpFlags: wire.HistoryInventory | wire.HistoryHere}
		replies, err := inner(c).ForwardToAll(t.Context(), &req)
		must(t, err)
		if want := [][]byte{{0}, {1}, {2}}; !reflect.DeepEqual(replies, want) {
			t.Errorf("ForwardToAll() = %v, want %v", replies, want)
		}

		// A node that stays down is omitted from the result without causing an error.
		fc.kill(2)
		replies, err = inner(c).ForwardToAll(t.Context(), &req)
		must(t, err)
		if want := [][]byte{{0}, {1}}; !reflect.DeepEqual(replies, want) {
			t.Errorf("ForwardToAll() with a dead node = %v, want %v", replies, want)
		}
	})
}

// reserver is a nodeclient.Reserver with a fixed decision. It records the size that it was asked for.
type reserver struct {
	accepts bool
	bytes   int
}

func (r *reserver) ReserveReply(bytes int) bool {
	r.bytes += bytes
	return r.accepts
}

// A proxy can bound its memory only if the client allocates no more than the proxy has reserved. A
// discarded reply must not affect the next one.
func TestForward_AllocatesOnlyWhatWasReserved(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		const slack = 1 << 20
		value := bytes.Repeat([]byte("value"), 1<<20)
		encoded := make([]byte, 0, len(value)+slack)
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			fs.Write(wire.AppendReply(encoded, r.ID, wire.OK, 7, value))
			return true
		})
		for _, want := range [][]byte{nil, value, nil, value} {
			r := &reserver{accepts: want != nil}
			ctx := nodeclient.WithReserver(t.Context(), r)
			var reply wire.Response
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			must(t, inner(c).Forward(ctx, 0, &wire.Request{Op: wire.OpGet, Body: []byte("k")}, &reply))
			synctest.Wait()
			runtime.ReadMemStats(&after)
			if r.bytes != len(value) || reply.Version != 7 || !bytes.Equal(reply.Body, want) {
				t.Errorf("Forward() asked for %d bytes and stored %d at version %d, want %d, %d and 7",
					r.bytes, len(reply.Body), reply.Version, len(value), len(want))
			}
			if got := int(after.TotalAlloc - before.TotalAlloc); got > len(want)+slack {
				t.Errorf("Forward() allocated %d bytes, although %d were reserved", got, len(want))
			}
		}
	})
}
