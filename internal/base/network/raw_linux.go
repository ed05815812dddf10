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

// WithRawCalls returns a connection that behaves like c, but makes its reads and writes as raw
// system calls: without telling Go's scheduler. It returns c itself unless c is a *net.TCPConn.
//
// Go's sockets never block, so the scheduler need not know. If it is told, it wakes its monitor
// thread (sysmon), which then polls every 20 µs. For a process that exchanges many small messages,
// that thread makes half of all context switches. Waiting and deadlines work as usual, through Go's
// network poller.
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
	return r
}

// rawBytes is the most that one raw call copies. The garbage collector may have to wait for the
// call, so it must be short.
const rawBytes = 256 << 10

type rawConn struct {
	net.Conn
	socket  syscall.RawConn
	in, out transfer
}

// transfer is the read or the write in progress. It is part of the connection, so that a call
// allocates nothing.
type transfer struct {
	attempt func(fd uintptr) (done bool) // read or write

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

// run transfers p. await repeats the attempt whenever the socket is ready. Errors have the form of package net.
func (c *rawConn) run(t *transfer, op string, await func(func(uintptr) bool) error, p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf = p
	t.n = 0
	t.errno = 0
	err := await(t.attempt)
	t.buf = nil
	switch {
	case err != nil: // a deadline, or Close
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

func (t *transfer) read(fd uintptr) (done bool) {
	t.call(syscall.SYS_READ, fd)
	return t.errno != syscall.EAGAIN
}

func (t *transfer) write(fd uintptr) (done bool) {
	for t.errno = 0; t.n < len(t.buf) && t.errno == 0; {
		t.call(syscall.SYS_WRITE, fd)
	}
	return t.errno != syscall.EAGAIN
}

// call makes one system call for the rest of the buffer.
func (t *transfer) call(number, fd uintptr) {
	rest := t.buf[t.n:]
	for {
		n, _, errno := syscall.RawSyscall(number, fd,
			uintptr(unsafe.Pointer(&rest[0])), uintptr(min(len(rest), rawBytes)))
		t.errno = errno
		if errno == 0 {
			t.n += int(n)
		}
		if errno != syscall.EINTR {
			return
		}
	}
}
