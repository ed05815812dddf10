//go:build integration || long

package retry

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// A Session numbers a client's writes so that the server can recognize a retry. The client releases
// a number once it no longer needs that write's result. The watermark (Acked) is the highest number
// up to which all writes have been released, and tells the server which results it may discard. For
// example, after writes 1, 2 and 4 are released, the watermark is 2, and releasing 3 moves it to 4.
//
// The test assigns and releases sequence numbers in random order, and checks that the watermark
// always stays just below the oldest outstanding write. A session is full when Window numbers have
// been assigned above the watermark.
func TestSession_WatermarkStopsAtTheOldestOutstandingWrite(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := &Session{}
		last := uint64(0)
		var outstanding []uint64
		oldest := func() uint64 {
			low := last + 1
			for _, n := range outstanding {
				low = min(low, n)
			}
			return low
		}
		for range rapid.IntRange(1, 300).Draw(t, "steps") {
			// Start some writes. Each must receive the next sequence number and the current
			// watermark.
			for range rapid.IntRange(0, 200).Draw(t, "begin") {
				if s.Full() {
					if s.Outstanding() != Window {
						t.Fatalf("Full() = true with %d outstanding writes, want %d", s.Outstanding(), Window)
					}
					break
				}
				n, acked := s.Number()
				if n != last+1 || acked != oldest()-1 {
					t.Fatalf("Number() = %d, %d, want %d, %d (outstanding: %v)",
						n, acked, last+1, oldest()-1, outstanding)
				}
				last = n
				outstanding = append(outstanding, n)
			}
			// Release some writes. Favor the oldest one, so that the watermark keeps advancing.
			for range rapid.IntRange(0, 220).Draw(t, "end") {
				if len(outstanding) == 0 {
					break
				}
				i := rapid.IntRange(0, len(outstanding)-1).Draw(t, "which")
				if rapid.IntRange(0, 3).Draw(t, "oldest") > 0 {
					i = 0
				}
				n := outstanding[i]
				outstanding = append(outstanding[:i], outstanding[i+1:]...)
				s.Release(n)
				if s.Acked() != oldest()-1 {
					t.Fatalf("Acked() = %d, want %d (outstanding: %v)", s.Acked(), oldest()-1, outstanding)
				}
			}
		}
	})
}
