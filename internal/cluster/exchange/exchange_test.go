package exchange

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// connect creates two connected nodes and returns node 1. Node 2 leads every partition and serves
// requests with handle. The network drops the first dropFrames frames.
func connect(dropFrames int32, handle Handler) *Exchange {
	// nodes is indexed by the first byte of the node ID, so element 0 is unused.
	var nodes [3]*Exchange
	var sent atomic.Int32
	for _, n := range []byte{1, 2} {
		nodes[n] = New(Options{
			Self:   ring.NodeID{n},
			Leader: func(int) ring.NodeID { return ring.NodeID{2} },
			Handle: handle,
			Send: func(to ring.NodeID, head, body []byte) {
				if sent.Add(1) > dropFrames {
					nodes[to[0]].Receive(ring.NodeID{n}, slices.Concat(head, body))
				}
			},
		})
	}
	return nodes[1]
}

// The first call must survive two lost frames and two retriable errors. The second call receives
// TooLarge, which is not retriable and must be returned to the caller.
func TestCall_IsRetriedUntilItGetsAFinalReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		statuses := []wire.Status{wire.NotLeader, wire.Busy, wire.OK, wire.TooLarge}
		x := connect(2, func(r Request, reply ReplyFunc) {
			status := statuses[0]
			statuses = statuses[1:]
			if status != wire.OK {
				reply(nil, &wire.Error{Status: status, Text: "no"})
				return
			}
			// Echo the request, so that the caller can check that all of its fields arrived.
			reply(append(r.Body, byte(r.Kind), byte(r.Partition)), nil)
		})
		request := Request{Kind: Fetch, Partition: 7, Body: []byte{9}}
		if body, err := x.Start(request).Wait(t.Context()); err != nil || !slices.Equal(body, []byte{9, byte(Fetch), 7}) {
			t.Fatalf("Wait() = %v, %v, want the body, kind and partition of the request", body, err)
		}
		_, err := x.Start(request).Wait(t.Context())
		if wireErr, ok := errors.AsType[*wire.Error](err); !ok || wireErr.Status != wire.TooLarge || len(x.calls) > 0 {
			t.Fatalf("Wait() = %v with the open calls %v, want TooLarge and no open call", err, x.calls)
		}
	})
}

func TestCall_ReturnsWhenItsContextExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		// The handler never replies.
		if _, err := connect(0, func(Request, ReplyFunc) {}).Start(Request{}).Wait(ctx); !errors.Is(err, ErrNoReply) {
			t.Fatal(err)
		}
	})
}

func FuzzReceive(f *testing.F) {
	// The seeds are a request (call 1, Fetch, partition 3, the two-byte string "ab"), a successful
	// reply to call 1, and a truncated request. No frame may cause a panic.
	f.Add([]byte{frameRequest, 1, byte(Fetch), 3, 2, 'a', 'b'})
	f.Add([]byte{frameReply, 1, 0, 'a'})
	f.Add([]byte{frameRequest, 0xff})
	f.Fuzz(func(_ *testing.T, frame []byte) {
		x := connect(0, func(r Request, reply ReplyFunc) {
			for in := NewReader(r.Body); in.More(); {
				reply(in.Bytes(), nil)
			}
		})
		// Start call 1, so that a reply frame has a call to match.
		x.Start(Request{})
		x.Receive(ring.NodeID{2}, frame)
	})
}
