// Package client is step 4: a Store that sends each request to a server.
//
// Sending is the easy part. The client's real job is to report honestly what it knows after a failure:
//
//	no connection could be opened       Refused   the server has not seen the request
//	anything fails after that           Unknown   the request may have arrived, and only the reply is lost
//
// The client never repeats a request. Step 8 decides when that is safe.
package client

import (
	"net"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Client talks to one server, over one connection.
type Client struct {
	address string
	timeout time.Duration

	// A reply does not name its request: it belongs to the last one. So mu is held from a request to its reply.
	mu   sync.Mutex
	conn net.Conn // guarded by mu; nil before the first request, and after a failure
}

// New returns a client, which connects at its first request. It waits at most timeout for a connection, and
// as long for a reply.
func New(address string, timeout time.Duration) *Client {
	return &Client{address: address, timeout: timeout}
}

// Do sends a request, and waits for its reply.
func (c *Client) Do(request protocol.Request) protocol.Reply {
	if err := request.Check(); err != nil {
		return protocol.Failure(protocol.Invalid, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.conn == nil {
		conn, err := net.DialTimeout("tcp", c.address, c.timeout)
		if err != nil {
			return protocol.Failure(protocol.Refused, err)
		}
		c.conn = conn
	}
	reply, err := c.exchange(request)
	if err != nil {
		// The reply may still arrive. On this connection, the next request would take it for its own.
		c.disconnect()
		return protocol.Failure(protocol.Unknown, err)
	}
	return reply
}

// exchange writes a request to c.conn, and reads the reply. The caller holds mu.
func (c *Client) exchange(request protocol.Request) (protocol.Reply, error) {
	// From here, a dead server and a slow server look the same. We can only decide how long to wait.
	if err := c.conn.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return protocol.Reply{}, err
	}
	if err := protocol.WriteFrame(c.conn, request.Encode()); err != nil {
		return protocol.Reply{}, err
	}
	payload, err := protocol.ReadFrame(c.conn)
	if err != nil {
		return protocol.Reply{}, err
	}
	return protocol.DecodeReply(payload)
}

// disconnect closes and forgets the connection, if there is one. The caller holds mu.
func (c *Client) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// Close closes the connection.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect()
}
