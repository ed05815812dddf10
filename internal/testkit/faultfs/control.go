//go:build unix

package faultfs

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file implements both ends of the control socket, over which a test tells a server process
// which faults to inject. The test listens (see Commander) and the server connects (see Connect).
// Each message from the test is a JSON-encoded Orders value, and the server replies with the number
// of mutating disk operations that it has issued.

// Variable is the name of the environment variable that holds the path of the test's control
// socket.
const Variable = "VEGADB_FAULTFS"

// exchangeTimeout limits one request and its reply on the control socket.
const exchangeTimeout = 20 * time.Second

// World holds the fault-injecting file system and clocks that a server should use. Clock is the
// wall clock, which orders can shift. Elapsed is a monotonic clock, which they do not affect.
type World struct {
	FS      vfs.FS
	Clock   func() time.Time
	Elapsed func() time.Duration
}

// Connect is called by the server. It fetches the initial orders from the test that is listening on
// socket, and returns a World for the data directory root. A background goroutine applies later
// orders for as long as the connection stays open.
func Connect(socket, root string) (World, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return World{}, err
	}
	conn, err := net.DialTimeout("unix", socket, exchangeTimeout)
	if err != nil {
		return World{}, fmt.Errorf("faultfs: no test is listening on the socket named by %s: %w", Variable, err)
	}
	r := newRules(root)
	in := json.NewDecoder(conn)
	out := json.NewEncoder(conn)
	// Wait for the first orders before touching the disk, so that they apply from the very first
	// operation.
	if err := serveRequest(in, out, r); err != nil {
		return World{}, fmt.Errorf("faultfs: receive orders from %s: %w", socket, err)
	}
	journaled, err := openJournal(root, r.after)
	if err != nil {
		return World{}, fmt.Errorf("faultfs: %w", err)
	}
	go func() {
		for serveRequest(in, out, r) == nil {
		}
		conn.Close()
	}()
	start := time.Now()
	return World{
		FS: vfs.Inject(journaled, r.before),
		// Round(0) strips the monotonic reading, so that the result is a pure wall clock time.
		Clock:   func() time.Time { return time.Now().Round(0).Add(r.clockOffset()) },
		Elapsed: func() time.Duration { return time.Since(start) },
	}, nil
}

// serveRequest handles one message from the test and replies with the current operation count. The
// message contains new orders, or is null if the test only wants the count.
func serveRequest(in *json.Decoder, out *json.Encoder, r *rules) error {
	var o *Orders
	if err := in.Decode(&o); err != nil {
		return err
	}
	if o != nil {
		r.set(*o)
	}
	return out.Encode(r.count())
}

// Commander is the test's end of the control socket. It sends orders to a single server, and
// resends them whenever that server restarts and reconnects.
type Commander struct {
	listener net.Listener
	running  sync.WaitGroup

	mu     sync.Mutex
	orders Orders   // guarded by mu
	conn   net.Conn // guarded by mu; nil if no process is connected
	in     *json.Decoder
	closed bool
}

// Listen creates the control socket at the given path and accepts server connections in the
// background.
func Listen(socket string) (*Commander, error) {
	l, err := net.Listen("unix", socket)
	if err != nil {
		return nil, err
	}
	c := &Commander{listener: l}
	c.running.Go(c.accept)
	return c, nil
}

func (c *Commander) accept() {
	for {
		conn, err := c.listener.Accept()
		if err != nil {
			return // the listener was closed
		}
		c.attach(conn)
	}
}

// attach makes conn the current connection and sends the current orders to the new process.
func (c *Commander) attach(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		conn.Close()
		return
	}
	c.disconnect()
	c.conn = conn
	c.in = json.NewDecoder(conn)
	c.exchange(&c.orders) // fails only if the process has already exited
}

// disconnect closes the connection to the current process, if any. The caller must hold mu.
func (c *Commander) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// errNoProcess is returned by Ops if no server process is connected.
var errNoProcess = errors.New("faultfs: no server process is connected")

// exchange sends o to the current process and returns the operation count from its reply. If o is
// nil, the process keeps its orders. The caller must hold mu.
func (c *Commander) exchange(o *Orders) (ops int64, err error) {
	if c.conn == nil {
		return 0, errNoProcess
	}
	c.conn.SetDeadline(time.Now().Add(exchangeTimeout))
	err = json.NewEncoder(c.conn).Encode(o)
	if err == nil {
		err = c.in.Decode(&ops)
	}
	if err != nil {
		c.disconnect()
		return 0, fmt.Errorf("%w: %w", errNoProcess, err)
	}
	return ops, nil
}

// Order replaces all previous orders with o. The new orders are in effect by the time Order
// returns. If no process is running, they apply to the next process from the moment it starts.
func (c *Commander) Order(o Orders) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.orders = o
	c.exchange(&o) // on failure, attach sends them to the next process
}

// Ops returns the number of mutating operations that the current process has issued, that is,
// operations that can affect what survives a power failure.
func (c *Commander) Ops() (int64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exchange(nil)
}

// Close closes the control socket. A running server keeps following its most recent orders.
func (c *Commander) Close() error {
	c.mu.Lock()
	c.closed = true
	c.disconnect()
	c.mu.Unlock()
	err := c.listener.Close()
	c.running.Wait()
	return err
}
