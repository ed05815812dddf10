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

// Variable is the environment variable with the path of the test's socket.
const Variable = "VEGADB_FAULTFS"

// askWithin is the time limit for one exchange of messages.
const askWithin = 20 * time.Second

// World is the disk and the clock of a server.
type World struct {
	FS      vfs.FS
	Clock   func() time.Time
	Elapsed func() time.Duration
}

// Connect gets the orders from the test that listens on socket, and returns the disk and clock for a server
// with the data directory root. New orders take effect as long as the process lives.
func Connect(socket, root string) (World, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return World{}, err
	}
	conn, err := net.DialTimeout("unix", socket, askWithin)
	if err != nil {
		return World{}, fmt.Errorf("faultfs: %s names no test that listens: %w", Variable, err)
	}
	r := newRules(root)
	in := json.NewDecoder(conn)
	out := json.NewEncoder(conn)
	if err := obey(in, out, r); err != nil {
		return World{}, fmt.Errorf("faultfs: no orders came from %s: %w", socket, err)
	}
	journaled, err := openJournal(root, r.after)
	if err != nil {
		return World{}, fmt.Errorf("faultfs: %w", err)
	}
	go func() {
		for obey(in, out, r) == nil {
		}
		conn.Close()
	}()
	began := time.Now()
	return World{
		FS:      vfs.Inject(journaled, r.before),
		Clock:   func() time.Time { return time.Now().Round(0).Add(r.clockOff()) },
		Elapsed: func() time.Duration { return time.Since(began) },
	}, nil
}

// obey reads one message of the test, and answers with the number of operations. The message is new
// orders, or null.
func obey(in *json.Decoder, out *json.Encoder, r *rules) error {
	var o *Orders
	if err := in.Decode(&o); err != nil {
		return err
	}
	if o != nil {
		r.set(*o)
	}
	return out.Encode(r.count())
}

// Commander is the test's end of the socket. It gives orders to one server, and to each process that
// replaces it.
type Commander struct {
	listener net.Listener
	running  sync.WaitGroup

	mu     sync.Mutex
	orders Orders   // guarded by mu
	conn   net.Conn // connection to the current process; nil: none; guarded by mu
	in     *json.Decoder
	closed bool
}

// Listen opens a socket and waits for servers.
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
			return // closed
		}
		c.greet(conn)
	}
}

// greet sends the orders to a new process.
func (c *Commander) greet(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		conn.Close()
		return
	}
	c.drop()
	c.conn = conn
	c.in = json.NewDecoder(conn)
	c.exchange(&c.orders) // an error means that it has already ended
}

// drop forgets the process. Requires mu.
func (c *Commander) drop() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// errNoProcess is the error of Ops if no process is running.
var errNoProcess = errors.New("faultfs: no process has asked for orders, or it has ended")

// exchange sends new orders, or nil for none, and returns the answer. Requires mu.
func (c *Commander) exchange(o *Orders) (ops int64, err error) {
	if c.conn == nil {
		return 0, errNoProcess
	}
	c.conn.SetDeadline(time.Now().Add(askWithin))
	err = json.NewEncoder(c.conn).Encode(o)
	if err == nil {
		err = c.in.Decode(&ops)
	}
	if err != nil {
		c.drop()
		return 0, fmt.Errorf("%w: %w", errNoProcess, err)
	}
	return ops, nil
}

// Order replaces all earlier orders. The new ones are active when it returns. If no process is running,
// they are active from the first moment of the next one.
func (c *Commander) Order(o Orders) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.orders = o
	c.exchange(&o) // after an error, the next process gets them
}

// Ops returns how many operations of the current process have changed the state after a power cut.
func (c *Commander) Ops() (int64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exchange(nil)
}

// Close closes the socket. Servers keep their last orders.
func (c *Commander) Close() error {
	c.mu.Lock()
	c.closed = true
	c.drop()
	c.mu.Unlock()
	err := c.listener.Close()
	c.running.Wait()
	return err
}
