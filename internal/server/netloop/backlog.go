package netloop

import (
	"fmt"
	"time"
)

// outputAllowance limits how much output may be queued for a client. When the limit is reached, the
// session stops executing the client's commands.
//
// For a client that reads slowly, this is ordinary backpressure: the server stops reading input
// once PauseOutput bytes are queued. However, some clients write an entire pipeline before they
// read the first reply. With a fixed limit, the client and the server would both block in a write
// and deadlock.
//
// Such a client can be recognized because it reads nothing at all. Its allowance is therefore
// doubled repeatedly, up to output-limit. A client that reads, however slowly, keeps the small
// allowance and so uses little memory. If a client still reads nothing when the allowance can no
// longer grow, it receives an error and its connection is closed.
//
// None of this applies if the whole pipeline fits into the session's input buffer. That client is
// not blocked, and it may start reading at any time within write-timeout.
type outputAllowance struct {
	limit    int           // current limit in bytes; 0 means PauseOutput
	received int64         // bytes the client had received at the last check
	grace    time.Duration // final grace period if the limit cannot grow, otherwise 0
}

const (
	// PauseOutput is the number of queued output bytes at which the server pauses a client that is
	// reading its replies.
	PauseOutput = 1 << 20
	// firstCheckDelay is how long a client must read nothing before its limit grows for the first
	// time. The delay doubles whenever the limit does.
	firstCheckDelay = 5 * time.Millisecond
	// lastCheckDelay is the grace period for a client that reads nothing after its limit has
	// reached output-limit.
	lastCheckDelay = time.Second
	// StalledAfter is the longer grace period that applies if the limit cannot grow because buffer
	// memory is scarce. Other clients may have caused the shortage, so the server closes only a
	// client that has clearly stopped reading.
	StalledAfter = 5 * time.Second
)

func (r *outputAllowance) size() int { return max(r.limit, PauseOutput) }

// reachedBy reports whether the session must pause, given that waiting bytes are queued for the
// client. While buffer memory is scarce, a much smaller limit applies. Otherwise, many slow clients
// could use up the memory that is reserved for small requests.
func (r *outputAllowance) reachedBy(o *Options, waiting int) bool {
	const scarceAllowance = 16 << 10
	return waiting >= scarceAllowance && (waiting >= r.size() || o.Buffers.Above(scarcePercent, 0))
}

// scarcePercent is the buffer usage above which the remaining memory is reserved for clients that
// keep up with their replies.
const scarcePercent = 75

// nextCheck returns the delay before the next call to check.
func (r *outputAllowance) nextCheck() time.Duration {
	if r.grace > 0 {
		return r.grace
	}
	return firstCheckDelay * time.Duration(r.size()/PauseOutput)
}

// check is called periodically for a client that has reached its limit. received is the total
// number of bytes that the client's kernel has received. If that number has not changed since the
// previous check, check raises the limit or starts the grace period. It returns an error when the
// grace period is over, and the caller must then close the connection.
func (r *outputAllowance) check(o *Options, received int64) (Failure, error) {
	stalled := received == r.received
	r.received = received
	if !stalled {
		r.grace = 0
		return 0, nil
	}
	c := o.Settings.Current()
	size := int64(r.size())
	newSize := min(2*size, c.OutputLimit)
	scarce := o.Buffers.Above(scarcePercent, int(newSize-size))
	switch {
	// The client has read nothing. Raise its limit if possible. Otherwise grant one grace period,
	// and fail if the client is still stalled after it. In the later cases, newSize > size means
	// that the obstacle is scarce memory rather than output-limit.
	case newSize > size && !scarce:
		r.limit = int(newSize)
		r.grace = 0
		return 0, nil
	case r.grace == 0 && newSize > size:
		r.grace = StalledAfter
		return 0, nil
	case r.grace == 0:
		r.grace = lastCheckDelay
		return 0, nil
	case newSize > size:
		return FailedBufferLimit, fmt.Errorf(
			"unread replies have used up buffer-limit or the memory budget (%d bytes)",
			o.Buffers.Capacity())
	}
	return FailedOutputLimit, fmt.Errorf(
		"unread replies exceed output-limit (%d bytes)", c.OutputLimit)
}

// backlog holds output that has not been sent to the client yet. It is a queue of chunks, so
// appending never has to move existing data.
type backlog struct {
	chunks [][]byte
	off    int // offset of the unsent bytes in the first chunk
	size   int
	memory int // total capacity of all chunks
}

// backlogChunk is the maximum capacity of the chunks that small writes are copied into.
const backlogChunk = 64 << 10

func (b *backlog) len() int { return b.size }

// overhead returns how much memory the backlog uses in addition to its unsent bytes.
func (b *backlog) overhead() int { return b.memory - b.size }

// add appends p to the backlog. A large buffer is retained instead of copied, in which case add
// returns true and the caller must not reuse p.
func (b *backlog) add(p []byte) (retained bool) {
	if len(p) == 0 {
		return false
	}
	b.size += len(p)
	if len(p) >= backlogChunk {
		b.chunks = append(b.chunks, p)
		b.memory += cap(p)
		return true
	}
	if last := len(b.chunks) - 1; last >= 0 && len(p) <= cap(b.chunks[last])-len(b.chunks[last]) {
		b.chunks[last] = append(b.chunks[last], p...)
		return false
	}
	// Size the new chunk by the whole backlog, so that chunks grow geometrically and a short
	// backlog stays small.
	capacity := min(b.size, backlogChunk)
	b.chunks = append(b.chunks, append(make([]byte, 0, capacity), p...))
	b.memory += capacity
	return false
}

// addRest is like add, but skips the first sent bytes of p because they have already been sent. The
// backlog must be empty.
func (b *backlog) addRest(p []byte, sent int) (retained bool) {
	if len(p)-sent < backlogChunk {
		return b.add(p[sent:])
	}
	b.add(p) // the whole buffer stays in memory, so account for all of it
	b.consume(sent)
	return true
}

// next returns the next bytes to send, or nil if the backlog is empty.
func (b *backlog) next() []byte {
	if b.size == 0 {
		return nil
	}
	return b.chunks[0][b.off:]
}

// consume removes the first n bytes of the slice returned by next.
func (b *backlog) consume(n int) {
	b.size -= n
	b.off += n
	if b.size == 0 {
		*b = backlog{}
	} else if b.off == len(b.chunks[0]) {
		b.memory -= cap(b.chunks[0])
		b.chunks[0] = nil
		b.chunks = b.chunks[1:]
		b.off = 0
	}
}

// keepBufferBytes is the capacity of the largest output buffer that an idle connection retains.
const keepBufferBytes = 4 << 10
