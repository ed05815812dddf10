package nodeclient

import (
	"context"
	"time"
)

// Most tests drive this package through package client, which imports it, so they belong to an
// external test package. This file gives them access to the state that they inspect.

const (
	ProbeAfter  = probeAfter
	SilentAfter = silentAfter
	MaxTick     = maxTick
	LargeFrame  = largeFrame
	SharedAfter = sharedAfter
)

func (c *Client) HoldSweeper()                                { c.sweeper.awake.Store(true) }
func (c *Client) SweepOnce(now uint32, elapsed time.Duration) { c.sweepOnce(now, elapsed) }
func (c *Client) SweeperState() (awake bool, tick uint32) {
	return c.sweeper.awake.Load(), c.sweeper.now.Load()
}
func (c *Client) HasRedirects() bool { return c.routes.Load().hasRedirects() }
func (c *Client) NodesNotDown() int  { return len(c.nodesNotDown()) }
func (c *Client) NodeCount() int     { return len(*c.all.Load()) }

func (c *Client) Connection(ctx context.Context, cl *Call) (*Conn, error) {
	return c.connection(ctx, cl)
}

func (c *Client) ForgetRoutes() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.routes.Store(nil)
}

func (cn *Conn) SetErr(err error) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	cn.err = err
}

// WatchedContext returns the Done channel of the shared context that the client's only connection
// is watching, or nil if it is not watching one.
func (c *Client) WatchedContext() <-chan struct{} {
	cn := c.seeds[0].links[0].conn.Load()
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.shared.stop == nil {
		return nil
	}
	return cn.shared.done
}

// Window returns what occupies the window of the client's only connection.
func (c *Client) Window() (inFlight, bytes, slotsInUse int, waiting *Call) {
	cn := c.seeds[0].links[0].conn.Load()
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.inFlight, cn.inFlightBytes, len(cn.slots) - len(cn.free), cn.waiting.first
}

// SessionState returns a function that reports on the current session with the given node, even
// after its connection has been closed.
func (c *Client) SessionState(node int) func() (acked, outstanding uint64) {
	cn := c.routes.Load().nodes[node].links[0].conn.Load()
	cn.mu.Lock()
	defer cn.mu.Unlock()
	s := cn.session
	return func() (uint64, uint64) {
		cn.mu.Lock()
		defer cn.mu.Unlock()
		return s.Acked(), s.Outstanding()
	}
}
