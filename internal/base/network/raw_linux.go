//go:build !race

package network

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// WithRawCalls returns a connection that behaves like c but reads and writes with raw system calls,
// which do not notify the Go scheduler. If c is not a *net.TCPConn, it is returned unchanged.
//
// Go's sockets are non-blocking, so the scheduler does not need to know about these calls.
// Notifying it wakes the runtime's monitor thread (sysmon), which then polls every 20 µs. In a
// process that exchanges many small messages, that thread accounts for half of all context
// switches. Waiting and deadlines still go through Go's network poller as usual.
func WithRawCalls(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	socket, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	r := &rawConn{Conn: tcp, socket: socket}
	r.in.attempt = r.in.read
	r.out.attempt = r.out.write
	r.writeOnce = func(fd uintptr) { r.out.write(fd) }
	return r
}

// maxRawBytes is the maximum number of bytes that one raw call transfers. Calls must be short,
// because the garbage collector may have to wait for them to return.
const maxRawBytes = 256 << 10

// rawConn is the net.Conn returned by WithRawCalls.
type rawConn struct {
	net.Conn
	socket  syscall.RawConn
	in, out transfer
	// writeOnce is the callback of TryWrite, bound once.
	writeOnce func(fd uintptr)
}

// transfer holds the state of the read or write in progress. It is embedded in the connection so
// that Read and Write do not allocate.
type transfer struct {
	attempt func(fd uintptr) (done bool) // the read or write method, bound once

	mu    sync.Mutex
	buf   []byte        // guarded by mu
	n     int           // guarded by mu; bytes transferred
	errno syscall.Errno // guarded by mu
}

// Read implements net.Conn.
func (c *rawConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.Conn.Read(p)
	}
	n, err := c.run(&c.in, "read", c.socket.Read, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *rawConn) Write(p []byte) (int, error) {
	return c.run(&c.out, "write", c.socket.Write, p)
}

// TryWrite implements TryWriter.
func (c *rawConn) TryWrite(p []byte) (n int) {
	t := &c.out
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf = p
	t.n = 0
	_ = c.socket.Control(c.writeOnce) // fails only if the connection is closed
	t.buf = nil
	return t.n
}

// run reads or writes p. The await function calls t.attempt each time the socket is ready, until
// the attempt reports that it is done. Errors are wrapped in the same way as in package net.
func (c *rawConn) run(t *transfer, op string, await func(func(uintptr) bool) error, p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf = p
	t.n = 0
	t.errno = 0
	err := await(t.attempt)
	t.buf = nil
	switch {
	case err != nil: // deadline exceeded, or connection closed
		if e, ok := errors.AsType[*net.OpError](err); ok {
			e.Op = op
		}
	case t.errno != 0:
		err = &net.OpError{
			Op:     op,
			Net:    "tcp",
			Source: c.LocalAddr(),
			Addr:   c.RemoteAddr(),
			Err:    os.NewSyscallError(op, t.errno),
		}
	}
	return t.n, err
}

// read reads once from fd. It returns false if no data is available yet.
func (t *transfer) read(fd uintptr) (done bool) {
	t.call(syscall.SYS_READ, fd)
	return t.errno != syscall.EAGAIN
}

// write writes until the buffer is exhausted or an error occurs. It returns false if the socket
// cannot accept more data yet.
func (t *transfer) write(fd uintptr) (done bool) {
	for t.errno = 0; t.n < len(t.buf) && t.errno == 0; {
		t.call(syscall.SYS_WRITE, fd)
	}
	return t.errno != syscall.EAGAIN
}

// call makes one system call to transfer the rest of the buffer, retrying if it is interrupted.
func (t *transfer) call(number, fd uintptr) {
	rest := t.buf[t.n:]
	for {
		n, _, errno := syscall.RawSyscall(number, fd,
			uintptr(unsafe.Pointer(&rest[0])), uintptr(min(len(rest), maxRawBytes)))
		t.errno = errno
		if errno == 0 {
			t.n += int(n)
		}
		if errno != syscall.EINTR {
			return
		}
	}
}
