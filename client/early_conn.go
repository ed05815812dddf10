package client

import (
	"net"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// An earlyConn sends requests one at a time on a new connection, before the connection's reader and
// writer goroutines have started. It is used for a rawclient.Handshake, an optional extra step that
// runs after the protocol's hello messages have been exchanged.
type earlyConn struct {
	conn     net.Conn
	maxFrame uint32
	unread   []byte
}

// roundTrip sends a request and waits for its reply. It ignores any topology that the server
// pushes, because Client.connected requests the topology again afterward.
func (c *earlyConn) roundTrip(req *wire.Request) ([]byte, error) {
	if _, err := c.conn.Write(req.Append(nil)); err != nil {
		return nil, err
	}
	for {
		frame, err := c.readFrame()
		if err != nil {
			return nil, err
		}
		var reply wire.Response
		if err := reply.Decode(frame); err != nil {
			return nil, err
		}
		if reply.Kind != wire.KindTopology {
			return reply.Body, reply.Err()
		}
	}
}

// readFrame returns the next frame. Any bytes that were read beyond it remain in c.unread.
func (c *earlyConn) readFrame() ([]byte, error) {
	for {
		frame, size, err := wire.ParseFrame(c.unread, c.maxFrame)
		if err != nil || size > 0 {
			c.unread = c.unread[size:]
			return frame, err
		}
		buf := slices.Grow(c.unread, 1024)
		n, err := c.conn.Read(buf[len(buf):cap(buf)])
		if err != nil && n == 0 {
			return nil, err
		}
		c.unread = buf[:len(buf)+n]
	}
}
