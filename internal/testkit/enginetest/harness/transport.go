package harness

import (
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// transport is a fake net.Conn that connects the RESP client embedded in a [Conn] directly to the
// Conn's server-side session. No goroutine runs the session in the background: Write passes it the
// request bytes, and Read runs it until a reply is available.
type transport struct {
	net.Conn // always nil, because the session has no socket
	conn     *Conn
	reply    []byte // unread part of the current reply
}

// Write passes p to the session. It fails the test if earlier output is still unread, because the
// client would mistake that output for the reply to p.
func (t *transport) Write(p []byte) (int, error) {
	if unread := t.conn.out; len(unread) > 0 {
		t.conn.T.Errorf("the test sent %.60q before reading the earlier output %.200q", p, unread)
	}
	t.conn.Session.Input(p)
	return len(p), nil
}

// Read never reads past the end of the current reply. This keeps the client from buffering later
// output, which Conn.Take must still be able to return.
func (t *transport) Read(p []byte) (int, error) {
	if len(t.reply) == 0 {
		if err := t.nextReply(); err != nil {
			return 0, err
		}
	}
	n := copy(p, t.reply)
	t.reply = t.reply[n:]
	return n, nil
}

// nextReply runs the session until it has produced output, and moves the first complete reply into
// t.reply.
func (t *transport) nextReply() error {
	c := t.conn
	for c.Settle(); len(c.out) == 0; c.Settle() {
		if c.Session.Closing() {
			return io.EOF
		}
		select {
		case message := <-c.Delivered:
			c.Session.Complete(message)
		case <-time.After(c.Timeout):
			return os.ErrDeadlineExceeded
		}
	}
	reply, rest, ok := resp.CutValue(c.out)
	if !ok {
		return fmt.Errorf("%w: %.200q", resp.ErrMalformed, c.out)
	}
	t.reply = reply
	c.out = rest
	return nil
}

func (*transport) SetReadDeadline(time.Time) error  { return nil }
func (*transport) SetWriteDeadline(time.Time) error { return nil }
