package netloop

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// listen opens a TCP listener using package net and stores its descriptor in l.listener. Accepted
// sockets inherit the socket options that are set here.
func (l *loop) listen(addr string) (bound netip.AddrPort, err error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return bound, err
	}
	defer ln.Close()

	bound, err = addrPortOf(ln.Addr())
	if err == nil {
		err = l.copyListener(ln.(*net.TCPListener))
	}
	if err != nil {
		return bound, err
	}
	err = errors.Join(unix.SetsockoptInt(l.listener, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
		setKeepalive(l.listener, config.DefaultTCPKeepalive))
	return bound, os.NewSyscallError("setsockopt", err)
}

// copyListener duplicates ln's descriptor into l.listener, so that the loop can use it
// independently of Go's network poller.
func (l *loop) copyListener(ln syscall.Conn) error {
	raw, err := ln.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) {
		l.listener, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0)
	})
	return errors.Join(err, controlErr)
}

// setKeepalive configures TCP keepalive, which lets the kernel close the connection to a client
// that has vanished. idle is the value of the tcp-keepalive setting, and zero disables keepalive.
func setKeepalive(fd int, idle time.Duration) error {
	if idle == 0 {
		return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0)
	}
	return errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(idle.Seconds())),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(keepaliveInterval(idle).Seconds())),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, keepaliveProbes))
}

// accept accepts pending connections and assigns them to the loops in round-robin order.
func (l *loop) accept() {
	d := l.driver
	for range loopAccepts {
		fd, _, err := unix.Accept4(l.listener, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return
		case errors.Is(err, unix.EINTR), errors.Is(err, unix.ECONNABORTED):
			continue
		case err != nil:
			l.pauseAccepting(err)
			return
		}
		target := d.loops[int(d.next.Add(1))%len(d.loops)]
		if target == l {
			l.adopt(fd)
		} else if !target.post(func() { target.adopt(fd) }) {
			unix.Close(fd)
		}
	}
}

// loopAcceptBackoff is how long a loop stops accepting after a failed accept.
const loopAcceptBackoff = 100 * time.Millisecond

// pauseAccepting stops accepting for a short time, leaving new connections in the kernel's queue.
// An accept usually fails because the process is out of file descriptors, so an immediate retry
// would only waste CPU time.
func (l *loop) pauseAccepting(err error) {
	logAcceptError(l.opts.Logger, &l.acceptWarnings, os.NewSyscallError("accept4", err))
	setEvents := func(events uint32) {
		if l.draining {
			return
		}
		if err := l.control(unix.EPOLL_CTL_MOD, int32(l.listener), events); err != nil {
			l.opts.Logger.Error("cannot pause or resume accepting connections", "err", err)
		}
	}
	setEvents(0)
	time.AfterFunc(loopAcceptBackoff, func() { l.post(func() { setEvents(unix.EPOLLIN) }) })
}

// maxUnsentInKernel returns the number of unsent bytes that the kernel may buffer for one socket.
// This memory is charged to the container, and the Linux default of 4 MiB per connection could
// exhaust a small container. On the other hand, a higher limit saves system calls for large
// replies, so the limit scales with the buffer budget. Bytes in flight do not count toward it, so
// it does not slow down high-latency links.
func (l *loop) maxUnsentInKernel() int {
	// Allow 1/256 of the budget, clamped to between 64 KiB and the Linux default.
	return int(min(max(l.opts.Buffers.MinCapacity()/256, 64<<10), 4<<20))
}

// adopt creates a session for a newly accepted socket and adds it to this loop. If the host rejects
// the connection, adopt sends the rejection and closes it.
func (l *loop) adopt(fd int) {
	c := &conn{loop: l, fd: int32(fd), events: unix.EPOLLIN}
	remote, err1 := endpoint(unix.Getpeername(fd))
	local, err2 := endpoint(unix.Getsockname(fd))
	if err1 != nil || err2 != nil {
		unix.Close(fd) // the client has already disconnected
		return
	}
	// The socket has inherited the default keepalive from the listener, so only a different setting
	// requires system calls.
	if idle := l.opts.Settings.Current().TCPKeepalive; idle != config.DefaultTCPKeepalive && remote != UnixPeer() {
		setKeepalive(fd, idle) // on failure, the listener's options stay in effect
	}
	unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, l.maxUnsentInKernel()) // fails for Unix sockets
	ses, rejection := l.opts.Host.Accept(c, remote, local)
	if ses == nil && l.opts.TLS != nil {
		l.rejectWithTLS(fd, rejection)
		return
	}
	if ses == nil {
		unix.Write(fd, rejection)
		l.linger(c.fd, unix.EPOLL_CTL_ADD)
		return
	}
	c.ses = ses
	if err := l.control(unix.EPOLL_CTL_ADD, c.fd, c.events); err != nil {
		l.opts.Logger.Warn("connection dropped", "err", err)
		c.abort()
		return
	}
	l.conns[c.fd] = c
	c.undetected = l.opts.TLS != nil && l.opts.TLSOptional
	if l.opts.TLS != nil && !c.undetected {
		c.startHandshake()
	}
}

// rejectWithTLS passes a rejected socket to a goroutine, because sending the reason requires a
// handshake.
func (l *loop) rejectWithTLS(fd int, text []byte) {
	file := os.NewFile(uintptr(fd), "rejected connection")
	defer file.Close() // FileConn uses a duplicate
	if raw, err := net.FileConn(file); err == nil {
		l.driver.rejecter.reject(raw, text, &l.driver.wg)
	}
}

// endpoint converts the results of Getpeername or Getsockname to a netip.AddrPort.
func endpoint(sa unix.Sockaddr, err error) (netip.AddrPort, error) {
	if err != nil {
		return netip.AddrPort{}, err
	}
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port)), nil
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(sa.Addr).Unmap(), uint16(sa.Port)), nil
	case *unix.SockaddrUnix:
		return UnixPeer(), nil
	}
	return netip.AddrPort{}, errNotTCP
}
