// Package client is step 4 of the course. It implements a Store that sends each request to a
// server.
//
// Sending is the easy part. The client's real job is to report accurately what it knows after a
// failure:
//
//	the connection cannot be opened   Refused   the server has not seen the request
//	anything fails after that         Unknown   the request may have arrived, and only the reply was lost
//
// The client never retries a request. Step 8 decides when a retry is safe.
package client

import (
	"net"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Client talks to a single server over a single connection.
type Client struct {
	address string
	timeout time.Duration

	// Replies do not identify their request, so only one request can be in flight at a time. mu is
	// held from sending a request until its reply arrives.
	mu   sync.Mutex
	conn net.Conn // guarded by mu; nil before the first request and after a failure
}

// New returns a client that connects on its first request. The timeout applies separately to
// connecting and to waiting for each reply.
func New(address string, timeout time.Duration) *Client {
	return &Client{address: address, timeout: timeout}
}

// Do sends a request and waits for the reply.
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
		// The reply may still arrive. If we kept this connection, the next request would mistake
		// that reply for its own.
		c.disconnect()
		return protocol.Failure(protocol.Unknown, err)
	}
	return reply
}

// exchange writes a request to c.conn and reads the reply. The caller must hold mu.
func (c *Client) exchange(request protocol.Request) (protocol.Reply, error) {
	// A client cannot tell a dead server from a slow one. All it can do is decide how long to wait.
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

// disconnect closes and discards the connection, if there is one. The caller must hold mu.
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
