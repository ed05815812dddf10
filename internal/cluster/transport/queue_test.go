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
func TestQueue_GivesWhatItTookAndKeepsToItsLimit(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		const limit = 3 * chunkSize
		q := queue{wake: make(chan struct{}, 1)}
		if got := q.add(1, [][]byte{{1}}); got != queueClosed {
			t.Fatalf("a closed queue: %v", got)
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
				inside := len(want) + taken - large - largeTaken
				result := q.add(size, [][]byte{part[:cut], nil, part[cut:]})
				fits := inside <= limit/2 || inside+size+frameHeader <= limit
				if (result == added) != fits {
					t.Fatalf("%d bytes with %d in the queue: %v", size, inside, result)
				}
				if result == added {
					want = appendFrame(want, part)
					frames++
					if len(q.wake) == 0 {
						t.Fatal("nobody is woken")
					}
				}
			},
			"add a large one": func(t *rapid.T) {
				data := bytes.Repeat([]byte{7}, rapid.IntRange(1, 2*limit).Draw(t, "size"))
				fits := large+largeTaken+len(data) <= uncopiedFactor*limit
				if result := q.addLarge([]byte("head"), data[:len(data)/2],
					data[len(data)/2:]); (result == added) != fits {
					t.Fatalf("%d bytes: %v", len(data), result)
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
					t.Skip("one taker")
				}
				got = got[:0]
				for _, chunk := range q.take() {
					chunk.seal()
					got = append(append(got, chunk.b...), bytes.Join(chunk.large, nil)...)
				}
				if !bytes.Equal(got, want) {
					t.Fatalf("took %d bytes, %d were added", len(got), len(want))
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
					t.Fatalf("%d frames and %d bytes done, of %d and %d", f, b, frames-waiting, taken)
				}
				taken = 0
				largeTaken = 0
				frames = waiting
			},
			"trim": func(*rapid.T) { q.trim() },
			"": func(t *rapid.T) {
				if q.size() != len(want)+taken {
					t.Fatalf("size %d, %d wait and %d are taken", q.size(), len(want), taken)
				}
				isLarge := func(c chunk) bool { return c.large != nil }
				reused := slices.DeleteFunc(slices.Concat(q.chunks, q.taken), isLarge)
				if q.inUse != len(reused) || q.inUse*chunkSize > 2*limit+4*chunkSize+2*frames*chunkSize {
					t.Fatalf("%d chunks in use, %d wait, %d are taken", q.inUse, len(q.chunks), len(q.taken))
				}
			},
		})
	})
}

func TestQueue_LargeFramesThatAreNotCopiedHaveALimitToo(t *testing.T) {
	q := queue{wake: make(chan struct{}, 1)}
	q.start(chunkSize)
	data := make([]byte, uncopiedFactor*q.limit/2+1)
	if got := q.addLarge(nil, data); got != added {
		t.Errorf("the first: %v", got)
	}
	if got := q.addLarge(nil, data); got != queueFull {
		t.Errorf("the second: %v", got)
	}
	if got := q.add(1, [][]byte{{1}}); got != added {
		t.Errorf("a small one behind it: %v", got)
	}
	q.take()
	q.done()
	if got := q.addLarge(nil, data); got != added {
		t.Errorf("after the first was sent: %v", got)
	}
}

func TestQueue_GivesBackTheMemoryOfABurst(t *testing.T) {
	q := queue{wake: make(chan struct{}, 1)}
	q.start(64 << 20)
	frame := make([]byte, 1<<20)
	for range 32 {
		q.add(len(frame), [][]byte{frame})
	}
	q.take()
	q.done()
	if len(q.free) < 500 {
		t.Fatalf("%d chunks kept for the next burst", len(q.free))
	}
	q.trim() // releases nothing, because the burst needed all of the chunks
	q.add(1, [][]byte{{1}})
	q.take()
	q.done()
	q.trim()
	if len(q.free) > 1 {
		t.Errorf("%d chunks kept, one was needed since", len(q.free))
	}
}
