package netloop

import "testing"

// spareBuffers is an event loop's pool of reusable output buffers. When it is offered far more
// large buffers than it may hold, it must retain exactly largeSpareBytes, and return each buffer
// empty.
func TestEventLoop_KeepsTheLargeBuffersOfSeveralConnectionsWithinALimit(t *testing.T) {
	const size = 2 * smallSpareBytes
	var spare spareBuffers
	for range 2 { // the second pass checks that get frees up capacity
		// Offer 1000 buffers of 128 KiB. Only 32 of them fit into largeSpareBytes.
		for range 1000 {
			spare.put(make([]byte, 1, size))
		}
		kept := 0
		for b := spare.get(); b != nil; b = spare.get() {
			if kept += cap(b); len(b) != 0 {
				t.Fatalf("get() returned a buffer of length %d, want 0", len(b))
			}
		}
		if kept != largeSpareBytes {
			t.Errorf("the pool retained %d bytes, want %d", kept, largeSpareBytes)
		}
	}
}
