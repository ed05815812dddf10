package netloop

import (
	"fmt"
	"time"
)

// outputAllowance limits the output that may wait for a client. Above the limit, the session executes no more of
// its commands.
//
// If a client reads slowly, it is slowed down: above PauseOutput bytes, the server stops reading its input
// (backpressure). But some clients write a whole pipeline before they read the first reply. With a fixed
// limit, both sides would only write, and would wait for each other forever. Such a client reads nothing at
// all. So a client that reads nothing gets a larger allowance over time, up to output-limit. A slow client does not,
// so it uses little memory. If a client reads nothing even then, it gets an error, and its connection is
// closed. None of this applies to a client whose whole pipeline fits into the session's input. It is not stuck,
// so it may start to read at any time within write-timeout.
type outputAllowance struct {
	grown int           // present limit in bytes; 0: PauseOutput
	taken int64         // bytes that the client's system had received at the last check
	last  time.Duration // the last wait, if the limit cannot grow; otherwise zero
}

const (
	// PauseOutput is the limit for a client that reads.
	PauseOutput = 1 << 20
	// firstCheckDelay is how long a client must read nothing before its limit first grows. This time doubles
	// together with the limit.
	firstCheckDelay = 5 * time.Millisecond
	// lastCheckDelay is how long a client may read nothing when its limit cannot grow.
	lastCheckDelay = time.Second
	// StalledAfter replaces lastCheckDelay if the limit cannot grow only because buffers are short.
	// That may be the fault of other clients, so only a client that has stopped reading is closed.
	StalledAfter = 5 * time.Second
)

func (r *outputAllowance) size() int { return max(r.grown, PauseOutput) }

// reachedBy reports whether the session must stop because this many bytes wait for the client. While
// buffers are scarce, a client must keep up with its replies, or many slow clients would use the
// memory that is kept for small requests.
func (r *outputAllowance) reachedBy(o *Options, waiting int) bool {
	const scarceAllowance = 16 << 10
	return waiting >= scarceAllowance && (waiting >= r.size() || o.Buffers.Above(scarcePercent, 0))
}

// scarcePercent is the use of the buffers above which the rest is kept for clients that read.
const scarcePercent = 75

// nextCheck returns the time until the next check.
func (r *outputAllowance) nextCheck() time.Duration {
	if r.last > 0 {
		return r.last
	}
	return firstCheckDelay * time.Duration(r.size()/PauseOutput)
}

// check checks a client that has reached its limit. taken is how much its system has received so far. If
// check returns an error, the connection must end.
func (r *outputAllowance) check(o *Options, taken int64) (Failure, error) {
	silent := taken == r.taken
	r.taken = taken
	if !silent {
		r.last = 0
		return 0, nil
	}
	c := o.Settings.Current()
	size := int64(r.size())
	more := min(2*size, c.OutputLimit)
	scarce := o.Buffers.Above(scarcePercent, int(more-size))
	switch {
	case more > size && !scarce:
		r.grown = int(more)
		r.last = 0
		return 0, nil
	case r.last == 0 && more > size:
		r.last = StalledAfter
		return 0, nil
	case r.last == 0:
		r.last = lastCheckDelay
		return 0, nil
	case more > size:
		return FailedBufferLimit, fmt.Errorf(
			"replies that clients do not read use up buffer-limit or the memory budget (%d bytes)",
			o.Buffers.Capacity())
	}
	return FailedOutputLimit, fmt.Errorf(
		"more replies wait than output-limit allows (%d bytes)", c.OutputLimit)
}

// backlog is output that waits for the client. It is a queue of buffers, so adding more does not move the
// existing bytes.
type backlog struct {
	chunks [][]byte
	off    int // start of the unsent bytes in the first chunk
	size   int
	memory int // the capacity of all chunks
}

// backlogChunk is the capacity of the chunks into which a long backlog copies small replies.
const backlogChunk = 64 << 10

func (b *backlog) len() int { return b.size }

// overhead returns the memory of the backlog beyond its bytes.
func (b *backlog) overhead() int { return b.memory - b.size }

// add appends p. If p is large, it is kept instead of copied; then add returns true.
func (b *backlog) add(p []byte) (kept bool) {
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
	capacity := min(b.size, backlogChunk)
	b.chunks = append(b.chunks, append(make([]byte, 0, capacity), p...))
	b.memory += capacity
	return false
}

// addRest is add for a backlog that is empty, and a buffer whose first bytes were sent.
func (b *backlog) addRest(p []byte, sent int) (kept bool) {
	if len(p)-sent < backlogChunk {
		return b.add(p[sent:])
	}
	b.add(p) // all of it stays in memory
	b.took(sent)
	return true
}

// next returns the next bytes to send, or nil.
func (b *backlog) next() []byte {
	if b.size == 0 {
		return nil
	}
	return b.chunks[0][b.off:]
}

// took removes the first n bytes of next.
func (b *backlog) took(n int) {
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

// keepBufferBytes is the maximum size of an output buffer that an idle connection keeps.
const keepBufferBytes = 4 << 10
