package simnet

import (
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a simulated TCP connection. It implements net.Conn.
type conn struct {
	process       *Process
	host          *host
	local, remote netip.AddrPort
	keepAlive     net.KeepAliveConfig
	writeMu       sync.Mutex // keeps concurrent writes from interleaving

	// The remaining fields are guarded by Network.mu.
	readable, writable          sync.Cond
	readDeadline, writeDeadline deadline
	peer                        *conn   // nil until the remote machine responds
	in, out                     *stream // nil while peer is nil
	established                 bool
	accepted                    bool  // counts toward the process's socket limit
	closed                      bool  // closed by the process
	err                         error // non-nil if the connection is broken
	// lastActive is when the peer was last heard from, measured from the creation of the network.
	lastActive time.Duration
	probes     int // unacknowledged keepalive probes
}

// newConn creates a connection endpoint that has no peer yet. The caller must hold Network.mu.
func (p *Process) newConn(local, remote netip.AddrPort, keepAlive net.KeepAliveConfig) *conn {
	c := &conn{process: p, host: p.host, local: local, remote: remote, keepAlive: keepAlive}
	c.readable.L = &p.host.net.mu
	c.writable.L = &p.host.net.mu
	p.host.conns = append(p.host.conns, c)
	return c
}

// gone reports whether the connection is closed or broken, in which case the kernel responds to
// incoming data with a reset. The caller must hold Network.mu.
func (c *conn) gone() bool { return c.closed || c.err != nil }

func (c *conn) Read(b []byte) (int, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		switch {
		case c.closed:
			return 0, c.opError("read", net.ErrClosed)
		case c.readDeadline.passed():
			return 0, c.opError("read", os.ErrDeadlineExceeded)
		case len(b) == 0:
			return 0, nil
		case c.in.size > 0:
			return c.in.take(b), nil
		case c.err != nil:
			return 0, c.opError("read", os.NewSyscallError("read", c.err))
		case c.in.ended:
			return 0, io.EOF
		}
		c.await(&c.readable, &c.readDeadline)
	}
}

func (c *conn) Write(b []byte) (written int, err error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		switch remaining := c.out.bufferSize(sendBuffer) - c.unacked(); {
		case c.closed:
			return written, c.opError("write", net.ErrClosed)
		case c.writeDeadline.passed():
			return written, c.opError("write", os.ErrDeadlineExceeded)
		case c.err != nil:
			return written, c.opError("write", os.NewSyscallError("write", c.err))
		case c.out.closed:
			return written, c.opError("write", os.NewSyscallError("write", syscall.EPIPE))
		case written == len(b):
			return written, nil
		// The send buffer has free space, so send one more segment. Otherwise, wait for an
		// acknowledgment to free some.
		case remaining > 0:
			size := min(len(b)-written, remaining, segmentBytes)
			c.out.send(slices.Clone(b[written : written+size]))
			written += size
			continue
		}
		c.await(&c.writable, &c.writeDeadline)
	}
}

// await blocks until cond is signaled or the deadline d may have passed, so the caller must recheck
// both. It schedules a wakeup for the deadline unless an earlier one is already pending. The caller
// must hold Network.mu.
func (c *conn) await(cond *sync.Cond, d *deadline) {
	n := c.host.net
	// Convert the deadline to network time, which is measured from the creation of the network.
	if wakeAt := d.at.Sub(n.began); !d.at.IsZero() && (d.event == 0 || wakeAt < d.event) {
		d.event = wakeAt
		n.at(wakeAt, func() {
			if d.event == wakeAt {
				d.event = 0
			}
			cond.Broadcast()
		})
	}
	cond.Wait()
}

// deadline is a read or write deadline. Most deadlines are moved before they expire, so the wakeup
// event is scheduled only when a goroutine actually blocks (see await).
type deadline struct {
	at    time.Time     // zero if there is no deadline
	event time.Duration // time of the pending wakeup, or zero
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func (c *conn) SetDeadline(t time.Time) error {
	return c.setDeadlines(t, &c.readDeadline, &c.writeDeadline)
}
func (c *conn) SetReadDeadline(t time.Time) error  { return c.setDeadlines(t, &c.readDeadline) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadlines(t, &c.writeDeadline) }

func (c *conn) setDeadlines(t time.Time, all ...*deadline) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.opError("set", net.ErrClosed)
	}
	for _, d := range all {
		d.at = t
	}
	c.wakeAll()
	return nil
}

func (c *conn) wakeAll() {
	c.readable.Broadcast()
	c.writable.Broadcast()
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// SetReadBuffer limits both the unread and the unacknowledged bytes on their way to this end, so that
// the peer notices sooner that it is not reading.
func (c *conn) SetReadBuffer(bytes int) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.in.buffer = bytes
	return nil
}

// Unacked returns the number of bytes written that the peer has not yet acknowledged.
func (c *conn) Unacked() int {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	return c.unacked()
}

func (c *conn) unacked() int { return int(c.out.sent - c.out.acked) }
