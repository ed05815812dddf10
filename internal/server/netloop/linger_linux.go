package netloop

import (
	"time"

	"golang.org/x/sys/unix"
)

// lingeringSocket is the socket of a finished connection whose output has all been written. Closing
// a socket that has unread input causes a TCP reset, which can destroy replies that the client has
// not read yet. The loop therefore keeps the socket open and discards further input, until the
// client closes its side or lingerTime expires.
type lingeringSocket struct {
	fd      int32
	closed  bool
	unacked int // unacknowledged bytes at the start of the current wait
}

// linger shuts down the sending side of fd and keeps it open as a lingeringSocket. It closes fd
// immediately if too many sockets are lingering. op is EPOLL_CTL_MOD if fd is already registered
// with epoll, and EPOLL_CTL_ADD otherwise.
func (l *loop) linger(fd int32, op int) {
	tooMany := len(l.lingering) >= max(1, l.opts.MaxLingering/len(l.driver.loops)) && !l.draining
	if tooMany || l.exiting || unix.Shutdown(int(fd), unix.SHUT_WR) != nil || l.control(op, fd, unix.EPOLLIN) != nil {
		unix.Close(int(fd))
		return
	}
	socket := &lingeringSocket{fd: fd, unacked: unacked(int(fd))}
	l.lingering[fd] = socket
	l.closeLater(socket)
}

// closeLater closes the socket after lingerTime. It extends the wait if the client is still in the
// process of receiving data.
func (l *loop) closeLater(socket *lingeringSocket) {
	time.AfterFunc(lingerTime, func() {
		l.post(func() {
			if socket.closed {
				return
			}
			remaining := unacked(int(socket.fd))
			if remaining == socket.unacked || remaining == 0 {
				l.closeLingering(socket)
				return
			}
			socket.unacked = remaining
			l.closeLater(socket)
		})
	})
}

// discard reads and discards input from a lingering socket, and closes the socket at EOF or on an
// error.
func (l *loop) discard(socket *lingeringSocket) {
	n, err := rawIO(unix.SYS_READ, socket.fd, l.in, 0)
	stillOpen := (err == 0 && n > 0) || err == unix.EAGAIN || err == unix.EINTR
	if !stillOpen {
		l.closeLingering(socket)
	}
}

// closeLingering closes a lingering socket, unless it is already closed.
func (l *loop) closeLingering(socket *lingeringSocket) {
	if socket.closed {
		return
	}
	socket.closed = true
	delete(l.lingering, socket.fd)
	unix.Close(int(socket.fd))
}
