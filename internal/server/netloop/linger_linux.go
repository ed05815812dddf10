package netloop

import (
	"time"

	"golang.org/x/sys/unix"
)

// lingeringSocket is the socket of an ended connection. Everything was sent. The loop discards
// further input until the client closes its side, for at most lingerTime.
type lingeringSocket struct {
	fd      int32
	closed  bool
	unacked int // bytes that the client's system had not received when lingerTime began
}

// linger takes over the socket of an ended connection. op is the epoll operation: add or modify.
func (l *loop) linger(fd int32, op int) {
	tooMany := len(l.lingering) >= max(1, l.opts.MaxLingering/len(l.driver.loops)) && !l.draining
	if tooMany || l.ending || unix.Shutdown(int(fd), unix.SHUT_WR) != nil || l.control(op, fd, unix.EPOLLIN) != nil {
		unix.Close(int(fd))
		return
	}
	f := &lingeringSocket{fd: fd, unacked: unacked(int(fd))}
	l.lingering[fd] = f
	l.closeLater(f)
}

// closeLater closes the socket after lingerTime. If the client has received replies in this time,
// it waits again.
func (l *loop) closeLater(f *lingeringSocket) {
	time.AfterFunc(lingerTime, func() {
		l.post(func() {
			if f.closed {
				return
			}
			left := unacked(int(f.fd))
			if left == f.unacked || left == 0 {
				l.closeLingering(f)
				return
			}
			f.unacked = left
			l.closeLater(f)
		})
	})
}

// discard reads and ignores input of an ended connection.
func (l *loop) discard(f *lingeringSocket) {
	n, err := rawIO(unix.SYS_READ, f.fd, l.in, 0)
	stillOpen := (err == 0 && n > 0) || err == unix.EAGAIN || err == unix.EINTR
	if !stillOpen {
		l.closeLingering(f)
	}
}

// closeLingering closes the socket.
func (l *loop) closeLingering(f *lingeringSocket) {
	if f.closed {
		return
	}
	f.closed = true
	delete(l.lingering, f.fd)
	unix.Close(int(f.fd))
}
