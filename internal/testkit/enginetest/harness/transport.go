package harness

import (
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// transport connects the client of a Conn to its session.
type transport struct {
	net.Conn // nil: a session has no socket
	conn     *Conn
	reply    []byte // what is left of the reply that the client is reading
}

func (t *transport) Write(p []byte) (int, error) {
	if unread := t.conn.out; len(unread) > 0 {
		t.conn.T.Errorf("the test sends %.60q before it has read %.200q", p, unread)
	}
	t.conn.Session.Input(p)
	return len(p), nil
}

// Read never goes beyond the end of a reply, so that Conn.Take finds all that the client has not received.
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

func (t *transport) nextReply() error {
	c := t.conn
	for c.Settle(); len(c.out) == 0; c.Settle() {
		if c.Session.Closing {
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
