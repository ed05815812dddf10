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

// listen opens a TCP port with package net. Accepted sockets inherit its options.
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

// copyListener keeps a descriptor of a listener that Go's network poller does not use.
func (l *loop) copyListener(ln syscall.Conn) error {
	raw, err := ln.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(own uintptr) {
		l.listener, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0)
	})
	return errors.Join(err, controlErr)
}

// setKeepalive lets the kernel close the connection of a vanished client. idle is the setting tcp-keepalive.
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

// accept accepts waiting connections and distributes them over the loops.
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
		other := d.loops[int(d.next.Add(1))%len(d.loops)]
		if other == l {
			l.adopt(fd)
		} else if !other.post(func() { other.adopt(fd) }) {
			unix.Close(fd)
		}
	}
}

// acceptAgain is the pause after a failed accept.
const acceptAgain = 100 * time.Millisecond

// pauseAccepting leaves new connections in the kernel's queue for a moment. Usually there are no free
// descriptors, and trying again immediately would only waste CPU time.
func (l *loop) pauseAccepting(err error) {
	l.opts.Logger.Warn("cannot accept connections", "err", os.NewSyscallError("accept4", err))
	listen := func(events uint32) {
		if l.draining {
			return
		}
		if err := l.control(unix.EPOLL_CTL_MOD, int32(l.listener), events); err != nil {
			l.opts.Logger.Error("listener", "err", err)
		}
	}
	listen(0)
	time.AfterFunc(acceptAgain, func() { l.post(func() { listen(unix.EPOLLIN) }) })
}

// maxUnsentInKernel returns how many bytes a socket may keep for a client that does not read. A
// container pays for them, and Linux's default of 4 MiB for each connection would exhaust a small
// one. A higher limit saves system calls for large replies, so it grows with the memory for buffers.
// Bytes in flight do not count, so a long link stays fast.
func (l *loop) maxUnsentInKernel() int {
	return int(min(max(l.opts.Buffers.MinCapacity()/256, 64<<10), 4<<20))
}

// adopt adds a new connection to this loop.
func (l *loop) adopt(fd int) {
	c := &conn{loop: l, fd: int32(fd), events: unix.EPOLLIN}
	remote, err1 := endpoint(unix.Getpeername(fd))
	local, err2 := endpoint(unix.Getsockname(fd))
	if err1 != nil || err2 != nil {
		unix.Close(fd) // it was closed again immediately
		return
	}
	if idle := l.opts.Settings.Current().TCPKeepalive; idle != config.DefaultTCPKeepalive && remote != UnixPeer() {
		setKeepalive(fd, idle) // after an error, the connection keeps the listener's options
	}
	unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, l.maxUnsentInKernel()) // fails for Unix sockets
	ses, refusal := l.opts.Host.Accept(c, remote, local)
	if ses == nil && l.opts.TLS != nil { // the reason would cost a handshake
		unix.Close(fd)
		return
	}
	if ses == nil {
		unix.Write(fd, refusal)
		l.linger(c.fd, unix.EPOLL_CTL_ADD)
		return
	}
	c.ses = ses
	if err := l.control(unix.EPOLL_CTL_ADD, c.fd, c.events); err != nil {
		l.opts.Logger.Warn("connection dropped", "err", err)
		c.end()
		return
	}
	l.conns[c.fd] = c
	c.undetected = l.opts.TLS != nil && l.opts.TLSOptional
	if l.opts.TLS != nil && !c.undetected {
		c.startHandshake()
	}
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
	case *unix.SockaddrUnix:
		return UnixPeer(), nil
	}
	return netip.AddrPort{}, errNotTCP
}
