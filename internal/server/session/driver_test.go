//go:build integration || long

package session

import (
	"runtime"
	"testing"
	"weak"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// An evicted connection releases its share of buffer-limit immediately, and other connections may
// then use it. Its buffers must therefore be collectable after Close, even while a pending reply
// keeps the session reachable. The test observes each buffer through a weak pointer.
func TestClose_FreesBuffersWhileSessionIsReachable(t *testing.T) {
	buffers := map[string]weak.Pointer[byte]{}
	allocate := func(name string) []byte {
		buf := make([]byte, 1<<20)
		buffers[name] = weak.Make(&buf[0])
		return buf
	}
	// Build a minimal session with a buffer in each of the four places that can hold one.
	s := &Session{Shared: &Shared{Process: Process{Buffers: budget.New(func() int64 { return 1 << 20 })}}}
	s.Meter.Counts = new(metrics.LoopCounters)
	s.Meter.Traffic = s.Meter.Counts
	s.Memory.session = s
	s.Account.Open(s.Shared.Buffers)
	s.Out.Buf = allocate("the output")
	s.input.buf = allocate("the input")
	s.Gate.Delayed = []delayedReplies{{buf: allocate("the delayed output")}}
	pending := s.NewPendingReply()
	pending.Buf.Buf = allocate("a reply that is not kept for reuse")
	// Pretend that the free list is full, so that endPending does not keep the reply.
	s.Queue.freeCount = maxFreeReplies

	// Close the connection, and let the pending request finish afterward.
	(&Connection{Session: s}).Close()
	s.endPending(pending)

	// A weak pointer becomes nil once its buffer has been collected.
	runtime.GC()
	for name, buf := range buffers {
		if buf.Value() != nil {
			t.Errorf("%s is still reachable after Close, want it garbage collected", name)
		}
	}
	// The pending reply points to the session, so this keeps both reachable during the checks
	// above.
	runtime.KeepAlive(pending)
}

// Only the length of a reply that waits for the log is charged, so it must not keep a large buffer.
func TestGate_ShortReplyDoesNotKeepALargeBuffer(t *testing.T) {
	var g Gate
	g.delay(append(make([]byte, 0, 1<<20), "+OK\r\n"...))
	if kept := g.Delayed[0].buf; string(kept) != "+OK\r\n" || cap(kept) > KeepBufferBytes {
		t.Errorf("the gate keeps %q in a buffer of %d bytes, want +OK in a small one", kept, cap(kept))
	}
}
