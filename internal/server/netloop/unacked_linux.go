package netloop

import (
	"net"

	"golang.org/x/sys/unix"
)

// unacked returns the number of bytes written to a socket that the peer has not acknowledged yet.
func unacked(fd int) int {
	n, err := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
	if err != nil {
		return 0
	}
	return n
}

// unackedOf is like unacked, but for a net.Conn. It returns 0 if the number is not available.
func unackedOf(raw net.Conn) (n int) {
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
