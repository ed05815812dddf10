package transport

import (
	"hash/crc32"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// chunkSize is the size of the buffers that hold queued frames.
const chunkSize = 64 << 10

// uncopiedFactor bounds the total size of the large frames in a queue, as a multiple of the queue's
// limit. The queue only references their data, but that still costs memory, because it keeps
// entries alive after the Raft logs have released them.
const uncopiedFactor = 4

// chunk is a segment of a queue. It holds either a run of encoded small frames or a single large
// frame.
type chunk struct {
	b []byte // at most chunkSize bytes
	// large references the data of a large frame, and is nil in an ordinary chunk. If it is set, b
	// holds the start of that frame, with a header that seal has yet to fill in, and b is not
	// reused.
	large [][]byte
}

// seal fills in the header of a large frame. It runs on the sender goroutine, because computing the
// checksum of up to 64 MiB would delay the caller of addLarge.
func (c *chunk) seal() {
	if c.large != nil {
		crc := checksum(crc32.Checksum(c.b[frameHeader:], castagnoli), c.large)
		putHeader(c.b, len(c.b)-frameHeader+sizeOf(c.large), crc)
	}
}

// queue buffers the encoded frames that are waiting to be sent to one peer. Frames are packed back
// to back into fixed-size chunks, so adding a frame never moves existing data, and chunks can be
// reused.
//
// Any goroutine may add frames. A single sender goroutine removes them by calling take, writing the
// chunks, and calling done. Frames count against the limit until done is called.
type queue struct {
	wake chan struct{} // capacity 1; signaled when a frame is added to an empty queue
	// conn is the connection that the sender goroutine writes to, once the greeting has been sent.
	conn atomic.Pointer[conn]

	mu       sync.Mutex
	open     bool     // guarded by mu; whether frames are accepted
	limit    int      // guarded by mu
	bytes    int      // guarded by mu; size of the frames that are waiting or being sent
	uncopied int      // guarded by mu; the portion of bytes that is referenced, not copied
	frames   int      // guarded by mu; number of waiting frames
	chunks   []chunk  // guarded by mu; the waiting frames
	free     [][]byte // guarded by mu; empty buffers for reuse
	peak     int      // guarded by mu; maximum of inUse since the last trim
	inUse    int      // guarded by mu; number of reusable buffers that hold frames

	// These fields describe the chunks that take has returned and done has not yet released.
	taken         []chunk
	takenBytes    int
	takenUncopied int
	takenFrames   int
}

// addResult is the outcome of an attempt to add a frame to a queue.
type addResult uint8

const (
	added addResult = iota
	queueFull
	queueClosed
)

// add appends a frame whose payload is a copy of parts, which must total size bytes. A queue that
// is at most half full accepts a frame of any size, because a steady stream of small frames could
// otherwise starve a large one.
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

// addLarge appends a frame whose payload is head followed by data. It copies head but only
// references data, which the caller must not modify afterward.
func (q *queue) addLarge(head []byte, data ...[]byte) addResult {
	size := sizeOf(data)
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.open {
		return queueClosed
	}
	// Always accept a large frame if no other is queued, so that one above the bound can still be
	// sent.
	if q.uncopied > 0 && q.uncopied+size > uncopiedFactor*q.limit {
		return queueFull
	}
	b := make([]byte, frameHeader, frameHeader+len(head))
	q.chunks = append(q.chunks, chunk{b: append(b, head...), large: data})
	q.uncopied += size
	q.count(frameHeader + len(head) + size)
	return added
}

// count accounts for a new frame of size bytes, and wakes the sender if the queue was empty. The
// caller must hold q.mu.
func (q *queue) count(size int) {
	q.bytes += size
	q.frames++
	if q.frames == 1 {
		timeutil.Signal(q.wake)
	}
}

// put copies b to the end of the queue, adding chunks as needed. The caller must hold q.mu.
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

// chunk returns an empty buffer for a new chunk, reusing a free one if possible. The caller must
// hold q.mu.
func (q *queue) chunk() []byte {
	q.inUse++
	q.peak = max(q.peak, q.inUse)
	if n := len(q.free); n > 0 {
		c := q.free[n-1]
		q.free = q.free[:n-1]
		return c
	}
	// A nearly idle queue needs only two buffers, one being sent and one being filled. Let those
	// grow on demand so that they stay small.
	if q.inUse <= 2 {
		return nil
	}
	return make([]byte, 0, chunkSize)
}

// take removes and returns all waiting chunks. Only one goroutine may call it, and that goroutine
// must call done before calling take again.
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

// done releases the chunks returned by the last take, and returns the number of frames and bytes
// that they held.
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

// trim releases the free buffers that have not been needed since the previous trim.
func (q *queue) trim() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if keep := q.peak - q.inUse; len(q.free) > keep {
		clear(q.free[keep:])
		q.free = q.free[:keep]
	}
	q.peak = q.inUse
}

// setLimit sets the maximum size of the queue in bytes.
func (q *queue) setLimit(limit int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limit = limit
}

// start opens the queue with the given limit. It returns false, and changes nothing, if the queue
// was already open.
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

// stop closes the queue, so that it rejects new frames.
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
