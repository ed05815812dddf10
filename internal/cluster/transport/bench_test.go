package transport

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file measures the cost of sending frames (one-way messages) from node a to node z.
// startNode(t, book, n) starts a real transport for node n on a loopback port, and registers it in
// an address book that the nodes share. z.frames installs the function that z calls for each
// incoming frame.

// BenchmarkSend measures the path of a frame from Send to the receiver's Handler over the loopback
// interface.
func BenchmarkSend(b *testing.B) {
	for _, size := range []int{128, 4 << 10, 64 << 10} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			addrs := newAddrBook()
			a := startNode(b, addrs, 1)
			z := startNode(b, addrs, 2)
			var received atomic.Int64
			z.frames(func(ring.NodeID, []byte) { received.Add(1) })
			frame := make([]byte, size)
			// Establish the connection before the measurement starts.
			for received.Load() == 0 {
				a.Send(z.id, frame)
			}
			before := received.Load()
			sent := int64(0)
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				// Spin until at most 8 MiB is in flight and the frame has been queued. Send drops
				// frames instead of blocking, so the benchmark has to apply its own backpressure.
				for sent-(received.Load()-before) > int64(8<<20/size) || !a.Send(z.id, frame) {
				}
				sent++
			}
		})
	}
}

// Once a connection is open, both sides reuse their buffers, so a frame must not cause an
// allocation. Each send waits for its frame to arrive, which keeps the queue from growing.
func TestSend_DoesNotAllocateInSteadyState(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	received := make(chan struct{}, 1)
	z.frames(func(ring.NodeID, []byte) { received <- struct{}{} })
	header := make([]byte, 16)
	body := make([]byte, 1000)
	send := func() {
		if a.SendParts(z.id, header, body) {
			<-received
		}
	}
	send()
	// The call above has opened the connection. AllocsPerRun counts allocations in the whole
	// process, so it covers the receiver too.
	if got := testing.AllocsPerRun(1000, send); got > 0 {
		t.Errorf("got %v allocations per frame between Send and the Handler, want 0", got)
	}
}
