package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A snapshot is sent as a sequence of frames. The first holds the body size (an i64, or -1 if
// unknown) and the header. It is followed by zero or more body frames and an end frame. Keepalives
// may appear between any two frames.
const (
	snapshotHeader = 8

	bodyTag   = 1 // first byte of a body frame
	endTag    = 2 // first byte of the end frame; the body size follows as a u64
	bodyPiece = 256 << 10
)

// SendSnapshot streams a snapshot to a node over a dedicated connection, so that it does not delay
// other messages. It returns nil once the receiver's Handler has accepted the entire snapshot. If
// the Handler fails, the error is a *RemoteError.
//
// size is the length of body, or -1 if the length is unknown. If pace is not nil, it is called
// before each piece of n bytes is sent, and may block to limit the transfer rate.
func (t *Transport) SendSnapshot(
	ctx context.Context, to ring.NodeID, header []byte, size int64, body io.Reader, pace func(n int),
) error {
	addr, err := t.addressOf(to)
	if err != nil {
		return err
	}
	if len(header) > t.limits.CallBytes {
		return fmt.Errorf("snapshot header of %d bytes exceeds the limit of %d", len(header), t.limits.CallBytes)
	}
	c, peer, err := t.open(ctx, addr, to, purposeSnapshot)
	if err != nil {
		return err
	}
	defer c.release()
	defer context.AfterFunc(ctx, c.abort)()

	// The receiver may reply with an error before it has read the whole body. Wait for the reply
	// concurrently, and close the connection when it arrives in order to stop the transfer.
	var replyErr error
	var reader sync.WaitGroup
	reader.Go(func() {
		_, replyErr = c.awaitReply(peer)
		c.abort()
	})
	var bodyFailed bool
	c.withKeepalives(ctx, func(context.Context) { bodyFailed, err = c.sendBody(header, size, body, pace) })
	if bodyFailed {
		c.abort()
	}
	reader.Wait()
	switch {
	// A failure on one side closes the connection and causes further errors, so report the most
	// likely root cause first.
	case errors.As(replyErr, new(*RemoteError)):
		return replyErr
	case bodyFailed:
		return t.cause(ctx, err)
	case err != nil:
		return t.cause(ctx, fmt.Errorf("sending a snapshot to node %s: %w", to, err))
	case replyErr != nil:
		return t.cause(ctx, replyErr)
	}
	return nil
}

// sendBody sends all of a snapshot's frames. If it fails, bodyFailed reports whether the error came
// from body rather than from the connection.
func (c *conn) sendBody(header []byte, size int64, body io.Reader, pace func(int)) (bodyFailed bool, err error) {
	if err := c.send(appendFrame(nil, le.AppendUint64(nil, uint64(size)), header)); err != nil {
		return false, err
	}
	pieceBytes := int64(bodyPiece)
	if size >= 0 {
		// The extra byte lets a single read detect the end of a small body, or that it is too long.
		pieceBytes = min(pieceBytes, size+1)
	}
	piece := make([]byte, pieceBytes)
	buf := make([]byte, 0, frameHeader+1+pieceBytes)
	for sent := int64(0); ; {
		n, err := io.ReadFull(body, piece)
		end := err == io.EOF || err == io.ErrUnexpectedEOF
		if err != nil && !end {
			return true, fmt.Errorf("reading the snapshot to send: %w", err)
		}
		sent += int64(n)
		wrongSize := sent > size || (end && sent < size)
		if size >= 0 && wrongSize {
			return true, fmt.Errorf("the snapshot does not match its announced size of %d bytes", size)
		}
		if n > 0 {
			if pace != nil {
				pace(n)
			}
			if err := c.send(appendFrame(buf[:0], []byte{bodyTag}, piece[:n])); err != nil {
				return false, err
			}
		}
		if end {
			return false, c.send(appendFrame(nil, []byte{endTag}, le.AppendUint64(nil, uint64(sent))))
		}
	}
}

// receiveSnapshot passes an incoming snapshot to the Handler and sends the result back to the
// sender.
func (t *Transport) receiveSnapshot(c *conn, h hello) error {
	frames := c.frames(max(t.limits.CallBytes+snapshotHeader, 1+bodyPiece), t.limits.Idle)
	first, err := frames.next()
	if err != nil {
		return err
	}
	if len(first) < snapshotHeader {
		return fmt.Errorf("the first frame of the snapshot has only %d bytes, too few for a header", len(first))
	}
	size := int64(le.Uint64(first))
	header := bytes.Clone(first[snapshotHeader:])
	body := &bodyReader{frames: frames, size: max(size, -1)}
	c.withKeepalives(t.ctx, func(ctx context.Context) {
		if err = t.options.Handler.Snapshot(ctx, h.from, header, body.size, body); err == nil {
			_, err = io.Copy(io.Discard, body) // don't accept the snapshot before its end frame arrives
		}
	})
	if body.broken {
		return err // a reply cannot be delivered over a broken connection
	}
	if replyErr := c.sendReply(nil, err); replyErr != nil {
		return replyErr
	}
	// The sender may still be writing. Closing now would reset the connection and could lose the
	// reply.
	c.drain()
	return nil
}

// bodyReader is an io.Reader for the body of an incoming snapshot. It returns io.EOF only after a
// valid end frame, so a truncated snapshot cannot be mistaken for a complete one.
type bodyReader struct {
	frames   *frameReader
	size     int64 // announced size, or -1 if unknown
	received int64
	rest     []byte // unread part of the current frame
	err      error  // sticky; io.EOF once the body is complete
	broken   bool   // whether reading from the connection failed
}

func (b *bodyReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for len(b.rest) == 0 {
		if b.err != nil {
			return 0, b.err
		}
		b.err = b.readFrame()
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

// readFrame reads and validates the next frame, and stores any body data in b.rest. It returns
// io.EOF after the end frame.
func (b *bodyReader) readFrame() error {
	frame, err := b.frames.next()
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	switch {
	case err != nil:
		b.broken = true
		return fmt.Errorf("receiving a snapshot: %w", err)
	case len(frame) == 0: // keepalive
		return nil
	case frame[0] == bodyTag:
		b.received += int64(len(frame) - 1)
		if b.size >= 0 && b.received > b.size {
			return fmt.Errorf("the snapshot is larger than the announced %d bytes", b.size)
		}
		b.rest = frame[1:]
		return nil
	case frame[0] == endTag && len(frame) == 1+8:
		if sent := le.Uint64(frame[1:]); sent != uint64(b.received) {
			return fmt.Errorf("a snapshot of %d bytes ended after %d bytes", sent, b.received)
		}
		if b.size >= 0 && b.received != b.size {
			return fmt.Errorf("the snapshot's announced size is %d bytes, but it has %d", b.size, b.received)
		}
		return io.EOF
	}
	return fmt.Errorf("receiving a snapshot: frame has unknown tag %d", frame[0])
}
