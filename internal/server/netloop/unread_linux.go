package netloop

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasInput reports whether a socket has received bytes that have not been read yet.
func hasInput(fd int) bool {
	n, err := unix.IoctlGetInt(fd, unix.SIOCINQ)
	return err == nil && n > 0
}

// connHasInput is like hasInput, but for a net.Conn.
func connHasInput(raw net.Conn) (has bool) {
	socket, ok := raw.(syscall.Conn)
	if !ok {
		return false
	}
	if conn, err := socket.SyscallConn(); err == nil {
		conn.Control(func(fd uintptr) { has = hasInput(int(fd)) })
	}
	return has
}
