package nodeclient

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file implements a connection's reader goroutine. It splits the incoming bytes into frames,
// matches each reply to its call through the slot named by the request ID (see conn), and wakes the
// callers. Replies are processed in batches, so that the connection's lock is acquired once for
// many replies.
//
// A frame that is larger than maxKeptBuffer is read into a buffer of its own, which then becomes the
// reply without being copied. If nobody wants the reply, it is discarded as it arrives. The reader
// therefore holds no significant memory that a Reserver has not agreed to.

const (
	readBuffer = 64 << 10
	// maxRepliesPerLock is the maximum number of replies that the reader processes each time it
	// acquires the connection's lock.
	maxRepliesPerLock = 64
	slotIndexMask     = 1<<16 - 1
	lengthSize        = wire.FrameOverhead - wire.HeaderSize // of the field that precedes a frame
)

// errUnexpectedReply is the reason for closing a connection on which the server has sent a reply
// that matches no outstanding request.
var errUnexpectedReply = errors.New("the server replied to an unknown request, or replied to a request twice")

// reader holds the state of a connection's reader goroutine.
type reader struct {
	cn        *Conn
	buf       []byte
	start     int // offset of the first unprocessed byte in buf
	end       int
	skip      int // bytes of a discarded frame that have yet to arrive
	frames    [maxRepliesPerLock][]byte
	calls     [maxRepliesPerLock]*Call
	scratch   wire.Response
	replied   bool              // whether the latest read has completed a reply
	pushed    []byte            // latest topology pushed in the current frames
	abandoned []*abandonedWrite // writes in the current frames whose callers stopped waiting
}

// read is the reader goroutine. It reads replies and completes their calls until the connection breaks.
func (cn *Conn) read() {
	r := &reader{cn: cn, buf: make([]byte, readBuffer)}
	r.end = copy(r.buf, cn.afterHello)
	cn.afterHello = nil
	for {
		if err := r.consume(); err != nil {
			cn.fail(err)
			return
		}
		// A reply, or a part of one, shows that requests reach the server. A pushed topology does
		// not, because the network may have failed in only one direction.
		if r.replied || r.start < r.end {
			cn.reads.Add(1)
		}
		r.replied = false
		if err := r.ensureSpace(); err != nil {
			cn.fail(err)
			return
		}
		n, err := cn.nc.Read(r.buf[r.end:])
		r.end += n
		if n > 0 {
			continue
		}
		if err == nil {
			err = io.ErrNoProgress
		}
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("the server closed the connection: %w", io.ErrUnexpectedEOF)
		}
		cn.fail(err)
		return
	}
}

// ensureSpace makes sure that the buffer has free space for the next read. It moves an incomplete
// frame to the front, and replaces the buffer if it is still full.
func (r *reader) ensureSpace() error {
	if r.end-r.start == len(r.buf) {
		if err := r.growOrDiscard(); err != nil {
			return err
		}
	}
	switch {
	case r.start == r.end:
		r.start = 0
		r.end = 0
		if len(r.buf) > maxKeptBuffer {
			r.buf = make([]byte, readBuffer)
		}
	case r.end == len(r.buf) && r.start > 0:
		r.end = copy(r.buf, r.buf[r.start:r.end])
		r.start = 0
	}
	return nil
}

// growOrDiscard handles an incomplete frame that fills the whole buffer.
//
// Unless a Reserver has set aside memory for the frame, the buffer only doubles. Memory use then
// depends on the number of bytes that have actually arrived, rather than on the frame length that
// the peer announces.
func (r *reader) growOrDiscard() error {
	size := int(wire.FrameSize(r.buf))
	capacity := min(2*len(r.buf), max(size, maxKeptBuffer))
	if frame := r.buf[lengthSize:]; size > maxKeptBuffer && wire.IsReply(frame[0]) {
		if err := r.scratch.Decode(frame); err != nil {
			return fmt.Errorf("invalid reply: %w", err)
		}
		header := frame[:len(frame)-len(r.scratch.Body)]
		wanted, reserved := r.cn.reserveReply(r.scratch.ID, size-lengthSize-len(header))
		if !wanted {
			r.skip = size - len(r.buf)
			r.start = r.end
			r.frames[0] = header
			return r.complete(1)
		}
		if reserved {
			capacity = size
		}
	}
	grown := make([]byte, capacity, capacity+maxHeader) // a proxy adds its own header in place
	copy(grown, r.buf)
	r.buf = grown
	r.scratch = wire.Response{} // it points into the old buffer
	return nil
}

// reserveReply reports whether the caller of the request with the given ID wants a reply body of
// the given size, and whether it has reserved the memory.
func (cn *Conn) reserveReply(id uint32, bytes int) (wanted, reserved bool) {
	cn.mu.Lock() // prevents a timeout from completing the call in the meantime
	defer cn.mu.Unlock()
	s := cn.slotOf(id)
	switch {
	case s == nil || s.call == nil:
		return false, false
	case s.call.reserver == nil:
		return true, false
	}
	reserved = s.call.reserver.ReserveReply(bytes)
	return reserved, reserved
}

// slotOf returns the slot of the outstanding request with the given ID, or nil if there is no such
// request. cn.mu must be held.
func (cn *Conn) slotOf(id uint32) *slot {
	// A request ID holds the slot's index in its low 16 bits and the slot's generation in its high
	// 16 bits.
	index := int(id & slotIndexMask)
	if index >= len(cn.slots) || !cn.slots[index].inUse || cn.slots[index].generation != uint16(id>>16) {
		return nil
	}
	return &cn.slots[index]
}

// consume processes all complete frames in the buffer.
func (r *reader) consume() error {
	if n := min(r.skip, r.end-r.start); n > 0 {
		r.skip -= n
		r.start += n
		r.replied = true
	}
	for {
		count := 0
		for count < maxRepliesPerLock {
			frame, n, err := wire.ParseFrame(r.buf[r.start:r.end], r.cn.limits.MaxFrame)
			if err != nil {
				return fmt.Errorf("invalid reply: %w", err)
			}
			if n == 0 {
				break
			}
			if len(frame) > maxKeptBuffer {
				frame = r.buf[lengthSize:] // the same bytes, but with the buffer's spare capacity
			}
			r.frames[count] = frame
			r.start += n
			count++
		}
		if count == 0 {
			return nil
		}
		if err := r.complete(count); err != nil {
			return err
		}
	}
}

// complete processes the first count frames. It looks up all of their calls in a single critical
// section, and then decodes each reply and wakes its caller without holding the lock.
func (r *reader) complete(count int) error {
	cn := r.cn
	var firstErr error
	cn.mu.Lock()
	for i, frame := range r.frames[:count] {
		var err error
		r.calls[i], err = r.claim(frame)
		if err != nil {
			firstErr = err
			count = i
			break
		}
	}
	wakeWriter := cn.sendWaiting()
	cn.mu.Unlock()
	if wakeWriter {
		cn.wake <- struct{}{}
	}
	if r.pushed != nil || r.abandoned != nil {
		r.completeRare()
	}
	for i := range count {
		cl := r.calls[i]
		if cl == nil {
			continue
		}
		if err := cl.fill(r.frames[i], &r.scratch); err != nil && firstErr == nil {
			firstErr = err
		}
		cn.link.node.client.recordBulkJob(cl)
		cl.complete()
	}
	// The frames point into the read buffer. Clear them so that a large buffer can be garbage
	// collected after it has been replaced.
	clear(r.frames[:count])
	clear(r.calls[:count])
	r.scratch.Body = nil
	r.scratch.Leader = nil
	return firstErr
}

// completeRare handles the uncommon frames that claim has set aside: pushed topologies, and replies
// to writes whose callers have stopped waiting. It is called without cn.mu held.
func (r *reader) completeRare() {
	for _, write := range r.abandoned {
		write.release()
	}
	r.abandoned = nil
	if r.pushed == nil {
		return
	}
	r.cn.link.node.client.receiveTopology(r.pushed[wire.HeaderSize:], r.cn)
	r.pushed = nil
}

// claim frees the slot to which frame is the reply, and returns the slot's call. It returns nil if
// the caller has stopped waiting, or if the frame is not a reply, such as a pushed topology or a
// kind of frame from a later protocol version. cn.mu must be held.
func (r *reader) claim(frame []byte) (*Call, error) {
	cn := r.cn
	kind, id := wire.PeekReply(frame)
	if !wire.IsReply(kind) {
		if kind == wire.KindTopology && cn.pushes {
			r.pushed = frame
		}
		return nil, nil
	}
	r.replied = true
	claimed := cn.slotOf(id)
	if claimed == nil {
		return nil, cn.unexpectedReply(frame)
	}
	cl := claimed.call
	if claimed.abandoned != nil {
		r.abandoned = append(r.abandoned, claimed.abandoned)
	}
	cn.freeSlot(id & slotIndexMask)
	if cl == nil {
		return nil, nil
	}
	cl.state = callCompleting
	// Record progress for the timeouts of later calls. Calls with their own deadline do not count,
	// because they may be long polls, which do not hold up later calls.
	if cl.mayExpire {
		cn.oldestReplied = min(cn.oldestReplied, cl.position)
	}
	// If the reply settles the outcome of a write, release its sequence number now, while the lock
	// is held anyway.
	s := cl.session
	if s != nil && s.conn == cn && cl.Req.Op != wire.OpWriteBatch && retry.Decides(wire.PeekStatus(frame)) {
		s.Release(cl.Req.Sequence)
		cl.session = nil
		if len(frame) > smallReplyBytes {
			// Acknowledging a large reply frees space for stored replies on the server (see
			// reply_budget.go). Wake the write that has waited longest for that space. Otherwise,
			// the goroutine that receives this reply would use it up again with its next write.
			timeutil.Signal(cn.replyBudgetFreed)
		}
		if len(frame) > bulkyReplyBytes {
			cn.bulkyReplyAt = time.Now()
			go cn.acknowledge(s.ID, s.Acked())
		}
	}
	return cl, nil
}

// unexpectedReply returns the error for a reply that matches no outstanding request. A reply with
// ID 0 is how the server explains why it is about to close the connection.
func (cn *Conn) unexpectedReply(frame []byte) error {
	var r wire.Response
	if err := r.Decode(frame); err != nil {
		return fmt.Errorf("invalid reply: %w", err)
	}
	if r.ID == 0 && r.Status != wire.OK {
		return &Error{Op: "CONNECTION", Node: cn.link.node.address, Status: Status(r.Status), Message: string(r.Body)}
	}
	return errUnexpectedReply
}

// fill decodes frame and stores the reply in cl, using r as scratch space. If the reply is
// malformed, fill marks the call as lost and returns an error.
func (cl *Call) fill(frame []byte, r *wire.Response) error {
	if err := r.Decode(frame); err != nil {
		cl.Try.Outcome = retry.LostSent
		cl.cause = fmt.Errorf("invalid reply: %w", err)
		return cl.cause
	}
	cl.Try.Outcome = retry.Replied
	cl.Try.Status = r.Status
	cl.Version = r.Version
	cl.result = r.Result
	cl.hasResult = r.Kind == wire.KindResult
	cl.leader = ""
	cl.hasReplyFields = r.Flags&^wire.ReplyVersion != 0
	if cl.hasReplyFields {
		cl.Reply = *r
		cl.Reply.Body = nil
		cl.Reply.Leader = nil
		if r.Flags&wire.ReplyLeader != 0 {
			cl.leader = string(r.Leader)
		}
	}
	switch {
	// Statuses from InvalidArgument upward are errors, whose body is the error message.
	case r.Status >= wire.InvalidArgument:
		cl.text = string(r.Body)
	case len(frame) > maxKeptBuffer && len(r.Body) > cap(cl.Dst):
		cl.Dst = r.Body // the frame has its own buffer, which the reader does not reuse
	case cl.Dst == nil:
		cl.Dst = append([]byte{}, r.Body...) // unlike make, append does not zero the memory first
	default:
		cl.Dst = append(cl.Dst[:0], r.Body...)
	}
	return nil
}
