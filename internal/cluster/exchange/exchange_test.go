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

// workFunc adapts a function to the type of Bundle.Work.
type workFunc func()

func (f workFunc) Start() { f() }

// Node 1 sends a request to each of nine partitions, which nodes 1, 2 and 3 lead in turn. Each
// leader replies once it has been handed all of its requests.
func TestStartAll_SendsOneFrameToEachNodeAndBack(t *testing.T) {
	for _, test := range []struct {
		name       string
		silent     int // the partition that never replies, or -1
		bodyBytes  int
		wantFrames int32
		wantWait   time.Duration
	}{
		{name: "small requests", silent: -1, wantFrames: 4},
		{name: "large requests", silent: -1, bodyBytes: maxBundleBytes, wantFrames: 12},
		{name: "a partition that does not respond", silent: 4, wantFrames: 4, wantWait: maxReplyDelay},
	} {
		synctest.Test(t, func(t *testing.T) {
			var nodes [4]*Exchange
			var frames atomic.Int32
			for n := byte(1); n <= 3; n++ {
				var replies []func()
				nodes[n] = New(Options{
					Self:   ring.NodeID{n},
					Leader: func(partition int) ring.NodeID { return ring.NodeID{byte(1 + partition%3)} },
					Send: func(to ring.NodeID, head, body []byte) {
						frames.Add(1)
						nodes[to[0]].Receive(ring.NodeID{n}, slices.Concat(head, body))
					},
					Handle: func(r Request, reply ReplyFunc) {
						if r.Partition != test.silent {
							replies = append(replies, func() { reply([]byte{byte(r.Partition)}, nil) })
						}
						r.Bundle.Work = workFunc(func() {
							for _, send := range replies {
								send()
							}
							replies = nil
						})
					},
				})
			}
			var requests []Request
			for partition := range 9 {
				requests = append(requests, Request{Partition: partition, Body: make([]byte, test.bodyBytes)})
			}
			began := time.Now()
			for partition, call := range nodes[1].StartAll(requests...) {
				if partition == test.silent {
					continue
				}
				if body, err := call.Wait(t.Context()); err != nil || !slices.Equal(body, []byte{byte(partition)}) {
					t.Errorf("%s: Wait() = %v, %v, want the reply of partition %d", test.name, body, err, partition)
				}
			}
			if waited := time.Since(began); frames.Load() != test.wantFrames || waited != test.wantWait {
				t.Errorf("%s: the calls took %d frames and %v, want %d frames and %v",
					test.name, frames.Load(), waited, test.wantFrames, test.wantWait)
			}
		})
	}
}

func FuzzReceive(f *testing.F) {
	// The seeds are a request (call 1, Fetch, partition 3, the two-byte string "ab"), a successful
	// reply to call 1, a truncated request, and a bundle whose third frame is truncated. No frame
	// may cause a panic.
	f.Add([]byte{frameRequest, 1, byte(Fetch), 3, 2, 'a', 'b'})
	f.Add([]byte{frameReply, 1, 0, 'a'})
	f.Add([]byte{frameRequest, 0xff})
	f.Add([]byte{frameBundle, 4, frameRequest, 2, byte(Fetch), 3, 3, frameReply, 1, 0, 9})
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
