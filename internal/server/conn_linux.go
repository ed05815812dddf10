package server

import (
	"net/netip"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// conn is a connection of an event loop, and the link of its session. Only the loop's goroutine uses it,
// except for the methods of link.
type conn struct {
	loop   *loop
	fd     int32
	ses    *Session
	unsent backlog // output that the kernel has not accepted yet
	held   int     // value of waiting that is included in the server's total
	events uint32  // events that epoll reports
	// written is the number of bytes that the kernel has accepted. taken is the number that the client had
	// received at the last call of hurry.
	written, taken int64
	room           outputRoom
	looked         bool        // a check of room is scheduled, see watchRoom
	due            bool        // it is in loop.touched
	holding        bool        // it is in loop.holding
	asked          bool        // the client has sent input in this turn
	eof            bool        // the client sends nothing more, but may still read
	ended          bool        // the descriptor is closed
	detached       *detachment // not nil: another goroutine uses the session
}

// adopt adds a new connection to this loop.
func (l *loop) adopt(fd int32) {
	c := &conn{loop: l, fd: fd, events: unix.EPOLLIN}
	remote, err1 := endpoint(unix.Getpeername(int(fd)))
	local, err2 := endpoint(unix.Getsockname(int(fd)))
	if err1 != nil || err2 != nil {
		unix.Close(int(fd)) // it was closed again at once
		return
	}
	ses, refused := l.srv.admit(remote, local, c)
	if ses == nil {
		l.srv.noteRefusal(remote, refused)
		unix.Write(int(fd), l.srv.refusal(refused))
		l.linger(fd, unix.EPOLL_CTL_ADD)
		return
	}
	c.ses = ses
	if l.driver.proxy {
		ses.serveCluster()
	}
	if err := l.watch(unix.EPOLL_CTL_ADD, fd, c.events); err != nil {
		l.srv.logger.Warn("connection dropped", "err", err)
		l.srv.forget(ses)
		unix.Close(int(fd))
		c.ended = true
		return
	}
	l.conns[fd] = c
}

func endpoint(sa unix.Sockaddr, err error) (netip.AddrPort, error) {
	if err != nil {
		return netip.AddrPort{}, err
	}
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port)), nil
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(sa.Addr).Unmap(), uint16(sa.Port)), nil
	}
	return netip.AddrPort{}, errNotTCP
}

// handle processes epoll events of a connection.
func (c *conn) handle(events uint32) {
	if events&unix.EPOLLOUT != 0 {
		c.touch()
	}
	if events&(unix.EPOLLIN|unix.EPOLLHUP|unix.EPOLLERR) != 0 && c.events&unix.EPOLLIN != 0 {
		c.read()
	} else if events&(unix.EPOLLHUP|unix.EPOLLERR) != 0 {
		c.end() // the client is gone, and the connection is not being read
	}
}

// read reads once, so that one client with much input does not block the others.
func (c *conn) read() {
	if c.ended || c.eof || c.loop.draining {
		return
	}
	n, err := rawRead(c.fd, c.loop.in)
	switch {
	case err == unix.EAGAIN || err == unix.EINTR:
		return
	case err != 0:
		c.end()
		return
	case n == 0: // earlier requests still get their replies
		c.eof = true
		c.ses.hangUp()
		c.touch()
		return
	}
	c.loop.srv.stats.BytesIn.Add(uint64(n))
	c.ses.meta.work.in.Add(int64(n))
	if c.ses.closing {
		if c.held > 0 {
			c.ses.meta.outSince.Store(c.loop.srv.nowMs())
		}
		return // ignore the input: some clients send everything before they read the last replies
	}
	data := c.loop.in[:n]
	c.asked = true
	step := c.enter()
	c.ses.Input(data)
	c.exit(step)
	c.touch()
}

// complete returns finished waits to the session.
func (c *conn) complete(waits []*wait) {
	if c.detached != nil {
		c.detached.waits = append(c.detached.waits, waits...)
		return
	}
	step := c.enter()
	c.ses.Complete(waits...)
	c.exit(step)
	c.touch()
}

// resume lets the session continue with unread input, unless the client already has much output to read.
func (c *conn) resume() {
	if c.mayResume() && !c.ended {
		step := c.enter()
		c.ses.Resume()
		c.exit(step)
	}
}

// mayResume reports whether the session can continue, and the client has not too much output to read.
func (c *conn) mayResume() bool {
	return c.ses.parked && c.waiting() < c.room.size() && c.ses.canResume()
}

// waiting returns the size of the replies that wait for the client or for the log.
func (c *conn) waiting() int { return c.unsent.len() + c.ses.gate.bytes }

// lend gives the session an output buffer if it has none.
func (c *conn) lend() {
	if c.ses.w.Buf == nil {
		c.ses.w.Buf = c.loop.spare.take()
	}
}

// touch marks the connection for processing at the end of the turn.
func (c *conn) touch() {
	if !c.due {
		c.due = true
		c.loop.touched = append(c.loop.touched, c)
	}
}

// send sends the old unsent output, then the session's new output, as far as the log is safe.
func (c *conn) send() {
	if c.ended {
		return
	}
	taken := c.unsent.len()
	for more := true; more; {
		out := c.ses.next()
		more = out != nil && len(c.ses.gate.held) > 0
		taken += len(out)
		c.loop.srv.stats.BytesOut.Add(uint64(len(out)))
		c.ses.meta.work.out.Add(int64(len(out)))
		if !c.transmit(out) {
			c.end()
			return
		}
	}
	c.account(taken - c.unsent.len())
	if c.finished() {
		c.leave()
		return
	}
	if len(c.ses.gate.held) > 0 && !c.holding {
		c.holding = true
		c.loop.holding = append(c.loop.holding, c)
	}
	c.updateEvents()
	if len(c.ses.w.Buf) > 0 || c.mayResume() {
		c.touch() // there is a final error message, or the session was only waiting for space: continue in the next turn
	}
}

// transmit passes as much output as possible to the kernel and keeps the rest. It returns false if the
// connection is broken.
func (c *conn) transmit(out []byte) bool {
	if c.unsent.len() == 0 {
		n, ok := c.write(out)
		if !c.unsent.add(out[n:]) {
			c.loop.spare.keep(out)
		}
		return ok
	}
	if !c.unsent.add(out) {
		c.loop.spare.keep(out)
	}
	for budget := loopWriteBytes; budget > 0 && c.unsent.len() > 0; {
		next := c.unsent.next()
		n, ok := c.write(next)
		c.unsent.took(n)
		if !ok || n < len(next) {
			return ok
		}
		budget -= n
	}
	return true
}

// write passes as much as possible to the kernel, up to loopWriteBytes. ok is false if the connection is
// broken.
func (c *conn) write(p []byte) (n int, ok bool) {
	for n < len(p) && n < loopWriteBytes {
		took, err := rawWrite(c.fd, p[n:min(len(p), n+loopWriteBytes)])
		switch {
		case err == unix.EINTR:
			continue
		case err == unix.EAGAIN:
			return n, true
		case err != 0:
			return n, false
		}
		n += took
		c.written += int64(took)
	}
	return n, true
}

// finished reports whether everything for the client is done.
func (c *conn) finished() bool {
	switch {
	case c.ses.over() && (c.ses.abrupt || c.unsent.len() == 0):
		return true
	}
	return c.ses.idle() && c.unsent.len() == 0 && (c.eof || c.loop.draining)
}

// account updates the amount of waiting output after the kernel has taken some.
func (c *conn) account(taken int) {
	unsent, waiting := c.unsent.len(), c.waiting()
	c.ses.noteUnsent(waiting)
	if unsent == 0 {
		c.room = outputRoom{}
		if waiting == 0 && c.held == 0 {
			return
		}
	}
	c.ses.holdOutput(&c.held, waiting)
	c.ses.checkOutput(unsent, taken > 0)
	if waiting > pauseOutput {
		c.ses.limitOutput(waiting)
	}
}

// updateEvents sets the events that epoll reports. If too much output or input is waiting, the connection
// does not read. After the end of the session, input is read and ignored.
func (c *conn) updateEvents() {
	var want uint32
	full := c.waiting() >= c.room.size()
	if (c.ses.closing || !full && !c.ses.full()) && !c.eof && !c.loop.draining {
		want |= unix.EPOLLIN
	}
	if c.unsent.len() >= c.room.size() {
		c.watchRoom()
	}
	if c.unsent.len() > 0 {
		want |= unix.EPOLLOUT
	}
	if want == c.events {
		return
	}
	if err := c.loop.watch(unix.EPOLL_CTL_MOD, c.fd, want); err != nil {
		c.end()
		return
	}
	c.events = want
}

// hurry closes the connection if replies are waiting, the client has received nothing since the last call,
// and no request is being executed.
func (c *conn) hurry() {
	taken := c.peerTook()
	if c.unsent.len() > 0 && taken == c.taken && c.ses.queue.open == 0 {
		c.end()
	}
	c.taken = taken
}

// leave ends a finished connection. The socket stays open for a while if the client may still have replies
// to read.
func (c *conn) leave() {
	if c.eof || c.ses.abrupt || c.unsent.len() > 0 || c.loop.draining && c.ses.rested() {
		c.end()
	} else if c.retire() {
		c.loop.linger(c.fd, unix.EPOLL_CTL_MOD)
	}
}

// watchRoom schedules a check of a client that has used up its room, after it has had time to read.
func (c *conn) watchRoom() {
	if c.looked || c.ses.closing {
		return
	}
	c.looked = true
	time.AfterFunc(c.room.patience(), func() {
		c.post(func() {
			c.looked = false
			if c.ended || c.ses.closing || c.unsent.len() < c.room.size() {
				return
			}
			if err := c.room.look(c.loop.srv, c.peerTook()); err != nil {
				c.ses.refuseOutput(err)
			}
			c.touch()
		})
	})
}

// peerTook returns how many bytes the client's system has received.
func (c *conn) peerTook() int64 { return c.written - int64(unacked(int(c.fd))) }

// end closes the connection.
func (c *conn) end() {
	if c.retire() {
		unix.Close(int(c.fd)) // this also removes it from epoll
	}
}

// retire removes the connection from the server's counts. The caller must then close the descriptor. It
// returns false if the connection was already retired.
func (c *conn) retire() bool {
	if c.ended {
		return false
	}
	c.ended = true
	c.ses.holdOutput(&c.held, 0)
	c.unsent = backlog{}
	c.loop.srv.noteEnd(c.ses)
	c.loop.srv.forget(c.ses)
	c.ses.drain()
	delete(c.loop.conns, c.fd)
	return true
}

// deliver queues a finished wait for the session's loop.
func (c *conn) deliver(w *wait) {
	l := c.loop
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return
	}
	l.delivered = append(l.delivered, w)
	l.wake()
}

// close closes the connection soon. It is safe for concurrent use.
func (c *conn) close() { c.post(c.end) }

// trim implements link.
func (c *conn) trim() {
	c.post(func() {
		if !c.ended {
			c.ses.trim()
		}
	})
}

// rawRead and rawWrite call read(2) and write(2) on a non-blocking descriptor without telling the Go scheduler.
// The calls return within microseconds, so telling it would cost more than it helps.
func rawRead(fd int32, p []byte) (int, unix.Errno) {
	n, _, err := unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	return int(n), err
}

func rawWrite(fd int32, p []byte) (int, unix.Errno) {
	n, _, err := unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	return int(n), err
}
