package fakenode

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Conn is the server side of one connection.
type Conn struct {
	net.Conn
	// Out collects the replies, which are written once no complete request remains in the input.
	Out []byte

	server  *Server
	request wire.Request // reused, so that the server does not allocate
	closed  atomic.Bool

	writeMu sync.Mutex // keeps the frames of different goroutines apart
	greeted bool       // the hello has been written; guarded by writeMu
}

// Close closes the connection.
func (c *Conn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

// Closed reports whether the server side has closed the connection.
func (c *Conn) Closed() bool { return c.closed.Load() }

// Push sends complete frames from any goroutine, unless the handshake is still in progress.
func (c *Conn) Push(frames []byte) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if c.greeted {
		_, _ = c.Write(frames) // serve notices a broken connection
	}
}

// flush writes Out, which begins with the hello the first time.
func (c *Conn) flush() error {
	if len(c.Out) == 0 {
		return nil
	}
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.greeted = true
	_, err := c.Write(c.Out)
	c.Out = c.Out[:0]
	return err
}

// serve handles the handshake and then the requests, until the connection fails.
func (c *Conn) serve() {
	buf := make([]byte, 64<<10)
	start, end := 0, 0
	consume := (*Conn).greet
	for {
		n, err := consume(c, buf[start:end])
		if n > 0 && err == nil {
			start += n
			consume = (*Conn).handle
			continue
		}
		if c.flush() != nil || err != nil {
			return
		}
		// Move any incomplete request to the front, and grow the buffer if that request fills it.
		end = copy(buf, buf[start:end])
		start = 0
		if end == len(buf) {
			buf = append(buf, make([]byte, len(buf))...)
		}
		if n, err = c.Read(buf[end:]); err != nil {
			return
		}
		end += n
	}
}

// greet handles the client's hello at the start of buf. It returns the number of bytes consumed, or
// 0 if the hello is incomplete.
func (c *Conn) greet(buf []byte) (int, error) {
	payload, n, err := wire.ParseHello(buf)
	if err != nil || n == 0 {
		return 0, err
	}
	var hello wire.ClientHello
	if err := hello.Decode(payload); err != nil {
		return 0, err
	}
	reply := wire.ServerHello{Version: hello.Negotiate(), Limits: wire.DefaultLimits(), NodeID: "n", ClusterID: "c"}
	if c.server.Hello != nil {
		reply = c.server.Hello(hello)
	}
	c.Out = reply.Append(c.Out)
	if reply.Status != wire.OK {
		return n, errors.New("the client was rejected")
	}
	return n, nil
}

// handle is like greet, for a request. It replies to a malformed request with an error.
func (c *Conn) handle(buf []byte) (int, error) {
	frame, n, err := wire.ParseFrame(buf, wire.DefaultLimits().MaxFrame)
	if err != nil || n == 0 {
		return 0, err
	}
	c.server.Requests.Add(1)
	if err := c.request.Decode(frame); err != nil {
		c.server.Malformed.Add(1)
		c.Out = wire.AppendErrorReply(c.Out, c.request.ID, wire.StatusOf(err), 0, err.Error())
	} else {
		c.server.Handle(c, &c.request)
	}
	return n, nil
}
