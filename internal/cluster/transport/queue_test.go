package transport

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This test applies random sequences of operations to a queue and to a simple model. The queue must
// return exactly the bytes that were added, accept a frame only if it fits the limits, and keep its
// accounting in step with the model.
func TestQueue_PreservesFramesAndEnforcesItsLimit(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		const limit = 3 * chunkSize
		q := queue{wake: make(chan struct{}, 1)}
		if got := q.add(1, [][]byte{{1}}); got != queueClosed {
			t.Fatalf("add() on a closed queue = %v, want queueClosed", got)
		}
		q.start(limit)
		var want, got []byte // the waiting bytes, and the bytes returned by the last take
		taken := 0
		frames := 0
		// These count the bytes in want and got that the queue references instead of copying.
		large := 0
		largeTaken := 0
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				size := rapid.OneOf(rapid.IntRange(1, 100), rapid.IntRange(1, limit)).Draw(t, "size")
				part := bytes.Repeat([]byte{byte(size)}, size)
				cut := rapid.IntRange(0, size).Draw(t, "cut")
				queued := len(want) + taken - large - largeTaken
				result := q.add(size, [][]byte{part[:cut], nil, part[cut:]})
				// A queue that is at most half full accepts a frame of any size, so that small
				// frames cannot starve a large one.
				fits := queued <= limit/2 || queued+size+frameHeader <= limit
				if (result == added) != fits {
					t.Fatalf("add() of %d bytes with %d bytes queued = %v, want accepted = %v",
						size, queued, result, fits)
				}
				if result == added {
					want = appendFrame(want, part)
					frames++
					if len(q.wake) == 0 {
						t.Fatal("add() did not wake the sender")
					}
				}
			},
			"add a large frame": func(t *rapid.T) {
				data := bytes.Repeat([]byte{7}, rapid.IntRange(1, 2*limit).Draw(t, "size"))
				fits := large+largeTaken+len(data) <= uncopiedFactor*limit
				if result := q.addLarge([]byte("head"), data[:len(data)/2],
					data[len(data)/2:]); (result == added) != fits {
					t.Fatalf("addLarge() of %d bytes = %v, want accepted = %v", len(data), result, fits)
				}
				if !fits {
					return
				}
				want = appendFrame(want, []byte("head"), data)
				large += len(data)
				frames++
			},
			"take": func(t *rapid.T) {
				if taken > 0 {
					t.Skip("the previous take is not done yet")
				}
				got = got[:0]
				for _, chunk := range q.take() {
					chunk.seal()
					got = append(append(got, chunk.b...), bytes.Join(chunk.large, nil)...)
				}
				if !bytes.Equal(got, want) {
					t.Fatalf("take() returned %d bytes that differ from the %d bytes added", len(got), len(want))
				}
				taken = len(got)
				want = nil
				largeTaken = large
				large = 0
				select {
				case <-q.wake:
				default:
				}
				if taken == 0 {
					q.done()
				}
			},
			"done": func(t *rapid.T) {
				if taken == 0 {
					t.Skip("nothing was taken")
				}
				waiting := q.frames
				if f, b := q.done(); b != taken || f != frames-waiting {
					t.Fatalf("done() = %d frames, %d bytes, want %d, %d", f, b, frames-waiting, taken)
				}
				taken = 0
				largeTaken = 0
				frames = waiting
			},
			"trim": func(*rapid.T) { q.trim() },
			// rapid runs the action with the empty name after every step, to check invariants.
			"": func(t *rapid.T) {
				if q.size() != len(want)+taken {
					t.Fatalf("size() = %d, want the sum of %d waiting and %d taken bytes", q.size(), len(want), taken)
				}
				isLarge := func(c chunk) bool { return c.large != nil }
				reused := slices.DeleteFunc(slices.Concat(q.chunks, q.taken), isLarge)
				// The bound is deliberately loose. An oversized frame can take the queue past its
				// limit, and frames can leave buffers partly filled.
				if q.inUse != len(reused) || q.inUse*chunkSize > 2*limit+4*chunkSize+2*frames*chunkSize {
					t.Fatalf("inUse = %d, which is inconsistent or too high for %d waiting and %d taken chunks",
						q.inUse, len(q.chunks), len(q.taken))
				}
			},
		})
	})
}

func TestQueue_LargeFramesThatAreNotCopiedHaveALimitToo(t *testing.T) {
	q := queue{wake: make(chan struct{}, 1)}
	q.start(chunkSize)
	// Each frame takes just over half of the allowance for uncopied data, so only one fits at a
	// time.
	data := make([]byte, uncopiedFactor*q.limit/2+1)
	if got := q.addLarge(nil, data); got != added {
		t.Errorf("first addLarge() = %v, want added", got)
	}
	if got := q.addLarge(nil, data); got != queueFull {
		t.Errorf("second addLarge() = %v, want queueFull", got)
	}
	if got := q.add(1, [][]byte{{1}}); got != added {
		t.Errorf("add() of a small frame behind a large one = %v, want added", got)
	}
	q.take()
	q.done()
	if got := q.addLarge(nil, data); got != added {
		t.Errorf("addLarge() after the first frame was sent = %v, want added", got)
	}
}

func TestQueue_ReleasesMemoryAfterABurst(t *testing.T) {
	q := queue{wake: make(chan struct{}, 1)}
	q.start(64 << 20)
	frame := make([]byte, 1<<20)
	for range 32 {
		q.add(len(frame), [][]byte{frame})
	}
	q.take()
	q.done()
	// The burst of 32 MiB filled at least 512 chunks of 64 KiB.
	if len(q.free) < 500 {
		t.Fatalf("%d free chunks after a burst, want at least 500 retained for reuse", len(q.free))
	}
	q.trim() // releases nothing, because the burst needed all of the chunks
	q.add(1, [][]byte{{1}})
	q.take()
	q.done()
	q.trim()
	if len(q.free) > 1 {
		t.Errorf("%d free chunks after a quiet period, want at most 1", len(q.free))
	}
}
