package nodeclient

import (
	"net"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// An earlyConn sends requests one at a time on a new connection, before the connection's reader and
// writer goroutines have started. It is used for Options.Handshake, an optional extra step that
// runs after the protocol's hello messages have been exchanged. For example, a router (VegaDB's
// proxy) uses that step to introduce itself to a node before it forwards any requests.
type earlyConn struct {
	conn net.Conn
	// maxFrame is the size, in bytes, of the largest frame that the server may send.
	maxFrame uint32
	// unread holds bytes that have been received but not yet parsed. The regular reader takes them
	// over after the handshake.
	unread []byte
}

// roundTrip sends a request and returns the body of its reply, with an error if the server rejected
// the request. A server may push the cluster's topology (its nodes and partition leaders) at any
// time. roundTrip skips such frames, which is safe because the client requests the topology once
// the connection is established.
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
