package transport

import (
	"hash/crc32"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// chunkSize is the size of the buffers for queued bytes.
const chunkSize = 64 << 10

// uncopiedFactor limits the data of large frames in a queue to this multiple of the queue's limit. The queue
// does not copy that data, but it still costs memory: it keeps entries alive that the groups' logs have
// dropped.
const uncopiedFactor = 4

// chunk is a piece of the queued bytes.
type chunk struct {
	b []byte // at most chunkSize bytes
	// large is the data of a large frame; nil: none. b is then the beginning of this frame, without
	// its checksum, and is not reused.
	large [][]byte
}

// seal completes the header of a large frame. The sender does it, because a checksum of 64 MiB
// would delay the caller of add.
func (c *chunk) seal() {
	if c.large != nil {
		crc := checksum(crc32.Checksum(c.b[frameHeader:], castagnoli), c.large)
		putHeader(c.b, len(c.b)-frameHeader+sizeOf(c.large), crc)
	}
}

// queue holds the encoded frames for one peer. They are stored one after the other in chunks of equal size.
// So adding a frame never moves existing bytes, and chunks can be reused.
type queue struct {
	wake chan struct{} // capacity 1: frames were added to an empty queue

	mu       sync.Mutex
	open     bool     // guarded by mu; frames are accepted
	limit    int      // guarded by mu
	bytes    int      // guarded by mu; waiting or being sent
	uncopied int      // guarded by mu; part of bytes that was not copied
	frames   int      // guarded by mu: waiting
	chunks   []chunk  // guarded by mu: waiting
	free     [][]byte // guarded by mu; empty chunks for reuse
	peak     int      // guarded by mu; highest number of used chunks since the last trim
	inUse    int      // guarded by mu

	// Chunks that are being sent.
	taken         []chunk
	takenBytes    int
	takenUncopied int
	takenFrames   int
}

type addResult uint8

const (
	added addResult = iota
	queueFull
	queueClosed
)

// add copies a frame made of parts, of size bytes in total, to the end. A queue that is less than
// half full accepts any frame: otherwise a stream of small frames could starve a large one.
func (q *queue) add(size int, parts [][]byte) addResult {
	var header [frameHeader]byte
	putHeader(header[:], size, checksum(0, parts))

	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.open {
		return queueClosed
	}
	if copied := q.bytes - q.uncopied; copied > q.limit/2 && copied+size+frameHeader > q.limit {
		return queueFull
	}
	q.put(header[:])
	for _, part := range parts {
		q.put(part)
	}
	q.count(size + frameHeader)
	return added
}

// addLarge adds a frame of head and data to the end. It does not copy data, which must not change any more.
func (q *queue) addLarge(head []byte, data ...[]byte) addResult {
	size := sizeOf(data)
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.open {
		return queueClosed
	}
	if q.uncopied > 0 && q.uncopied+size > uncopiedFactor*q.limit {
		return queueFull
	}
	b := make([]byte, frameHeader, frameHeader+len(head))
	q.chunks = append(q.chunks, chunk{b: append(b, head...), large: data})
	q.uncopied += size
	q.count(frameHeader + len(head) + size)
	return added
}

// count counts a frame of size bytes, and wakes the sender. mu is held.
func (q *queue) count(size int) {
	q.bytes += size
	q.frames++
	if q.frames == 1 {
		timeutil.Signal(q.wake)
	}
}

// put copies b into the chunks. mu is held.
func (q *queue) put(b []byte) {
	for len(b) > 0 {
		if n := len(q.chunks); n == 0 || len(q.chunks[n-1].b) == chunkSize || q.chunks[n-1].large != nil {
			q.chunks = append(q.chunks, chunk{b: q.chunk()})
		}
		last := &q.chunks[len(q.chunks)-1]
		n := min(len(b), chunkSize-len(last.b))
		last.b = append(last.b, b[:n]...)
		b = b[n:]
	}
}

// chunk returns an empty chunk. mu is held.
func (q *queue) chunk() []byte {
	q.inUse++
	q.peak = max(q.peak, q.inUse)
	if n := len(q.free); n > 0 {
		c := q.free[n-1]
		q.free = q.free[:n-1]
		return c
	}
	if q.inUse <= 2 { // one is being sent, and one is filled. In a nearly idle queue they stay small
		return nil
	}
	return make([]byte, 0, chunkSize)
}

// take returns everything in the queue. There is only one caller, which must call done before the next
// take.
func (q *queue) take() []chunk {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken, q.chunks = q.chunks, q.taken[:0]
	q.takenBytes = q.bytes
	q.takenUncopied = q.uncopied
	q.takenFrames = q.frames
	q.frames = 0
	return q.taken
}

// done frees the chunks of the last take and returns how much they held.
func (q *queue) done() (frames, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, c := range q.taken {
		if c.large == nil {
			q.free = append(q.free, c.b[:0])
			q.inUse--
		}
		q.taken[i] = chunk{}
	}
	frames = q.takenFrames
	bytes = q.takenBytes
	q.bytes -= bytes
	q.uncopied -= q.takenUncopied
	q.taken = q.taken[:0]
	q.takenBytes = 0
	q.takenUncopied = 0
	q.takenFrames = 0
	return frames, bytes
}

// trim frees chunks that were not needed since the last trim.
func (q *queue) trim() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if keep := q.peak - q.inUse; len(q.free) > keep {
		clear(q.free[keep:])
		q.free = q.free[:keep]
	}
	q.peak = q.inUse
}

// setLimit changes the maximum size of the queue.
func (q *queue) setLimit(limit int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limit = limit
}

// start opens a closed queue. It returns false if the queue was open.
func (q *queue) start(limit int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.open {
		return false
	}
	q.open = true
	q.limit = limit
	return true
}

// stop closes the queue; it accepts no more frames.
func (q *queue) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open = false
}

// size returns the number of bytes that are waiting or being sent.
func (q *queue) size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}
