package netloop

import (
	"net"

	"golang.org/x/sys/unix"
)

// unacked returns the number of bytes written to a socket that the peer has not acknowledged yet,
// or 0 if the query fails. A successful write means only that the kernel has queued the data, so
// the server watches this number to tell a client that reads slowly from one that has stopped
// reading.
func unacked(fd int) int {
	n, err := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
	if err != nil {
		return 0
	}
	return n
}

// unackedOf is like unacked, but for a net.Conn. It returns 0 if the number is not available.
func unackedOf(raw net.Conn) (n int) {
	// A connection on the simulated network that tests use has no descriptor, and reports the
	// number itself.
	if simulated, ok := raw.(interface{ Unacked() int }); ok {
		return simulated.Unacked()
	}
	tcp, ok := raw.(*net.TCPConn)
	if !ok {
		return 0
	}
	if conn, err := tcp.SyscallConn(); err == nil {
		conn.Control(func(fd uintptr) { n = unacked(int(fd)) })
	}
	return n
}
