package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/auth"
)

// streamDriver uses two goroutines per connection. It is necessary for TLS, because crypto/tls blocks,
// which an event loop must not do. It also serves plain TCP on systems without an event loop.
type streamDriver struct {
	srv    *Server
	config *tls.Config // nil: plain TCP
	proxy  bool
	ln     net.Listener
	wg     sync.WaitGroup
	// refusals limits the number of refused clients that are being sent the reason.
	refusals chan struct{}

	mu    sync.Mutex
	conns map[*streamLink]struct{} // guarded by mu
	done  bool                     // guarded by mu
}

// streamReadBytes is the maximum size of one read.
const streamReadBytes = 16 << 10

func newStreamDriver(s *Server, config *tls.Config, proxy bool) *streamDriver {
	return &streamDriver{srv: s, config: config, proxy: proxy, conns: make(map[*streamLink]struct{}), refusals: make(chan struct{}, s.descriptors.lingering)}
}

func (d *streamDriver) start(addr string) (netip.AddrPort, error) {
	ln, err := d.srv.opts.Network.Listen(addr, net.KeepAliveConfig{})
	if err != nil {
		return netip.AddrPort{}, err
	}
	d.ln = ln
	d.wg.Add(1)
	go d.accept()
	return addrPortOf(ln.Addr())
}

// serveNode serves a connection on which another node, or this one, forwards requests of its clients. That node has
// checked the clients' rights and counted their connections.
func (d *streamDriver) serveNode(conn net.Conn) {
	l := d.newLink(conn)
	ses, _ := d.srv.door.Admit(netip.Addr{}, 0, 0, func() *Session {
		return d.srv.enter(l, netip.AddrPort{}, netip.AddrPort{})
	})
	if ses == nil {
		conn.Close() // the server is stopping
		return
	}
	ses.login.required, ses.fromNode = false, true
	ses.setUser(auth.Everybody())
	d.begin(l, ses)
}

// serveUser serves a connection of a user who has logged in outside of it. Its commands reach the whole cluster.
func (d *streamDriver) serveUser(conn net.Conn, from netip.AddrPort, user *auth.User) {
	l := d.newLink(conn)
	ses, _ := d.srv.door.Admit(from.Addr(), 0, 0, func() *Session {
		return d.srv.enter(l, from, d.srv.addr)
	})
	if ses == nil {
		conn.Close() // the server is stopping
		return
	}
	ses.counts = &d.srv.unlisted
	if ses.login.required {
		ses.logIn(user)
	}
	if d.srv.opts.Cluster != nil {
		ses.serveCluster()
	}
	d.begin(l, ses)
}

func (d *streamDriver) accept() {
	defer d.wg.Done()
	acceptAll(d.srv.ctx, d.ln, d.srv.logger, d.serve)
}

func (d *streamDriver) serve(raw net.Conn, remote, local netip.AddrPort) {
	l := d.newLink(raw)
	if d.config != nil {
		l.conn = tls.Server(raw, d.config)
	}
	ses, refused := d.srv.admit(remote, local, l)
	if ses == nil {
		d.srv.noteRefusal(remote, refused)
		d.refuse(raw, d.srv.refusal(refused))
		return
	}
	if d.proxy {
		ses.serveCluster()
	}
	d.begin(l, ses)
}

func (d *streamDriver) newLink(raw net.Conn) *streamLink {
	return &streamLink{driver: d, raw: raw, conn: raw, wake: make(chan struct{}, 1), more: make(chan struct{}, 1), gone: make(chan struct{})}
}

// begin starts the goroutines of a connection.
func (d *streamDriver) begin(l *streamLink, ses *Session) {
	l.ses = ses
	raw := l.raw
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.done {
		d.srv.forget(ses)
		raw.Close()
		return
	}
	d.conns[l] = struct{}{}
	d.wg.Add(2)
	go l.read()
	go l.write()
}

// refuse sends a client the reason why it is refused. With TLS, it only closes the connection, because a
// handshake would be expensive.
func (d *streamDriver) refuse(raw net.Conn, text []byte) {
	if d.config != nil {
		raw.Close()
		return
	}
	select {
	case d.refusals <- struct{}{}:
	default:
		raw.Close()
		return
	}
	d.wg.Go(func() {
		defer func() { raw.Close(); <-d.refusals }()
		raw.SetWriteDeadline(time.Now().Add(lingerTime))
		if _, err := raw.Write(text); err == nil {
			lingerUntilClosed(raw, raw)
		}
	})
}

// stop lets every connection answer its requests. It does not wait for clients that read nothing for a
// second. When ctx ends, it closes all connections.
func (d *streamDriver) stop(ctx context.Context) error {
	var err error
	if d.ln != nil {
		err = d.ln.Close()
	}
	d.mu.Lock()
	d.done = true
	d.mu.Unlock()
	d.each((*streamLink).drain)
	return errors.Join(err, waitEnded(ctx, &d.wg, func() { d.each((*streamLink).hurry) }, func() { d.each((*streamLink).close) }))
}

// each calls f for every connection.
func (d *streamDriver) each(f func(*streamLink)) {
	d.mu.Lock()
	all := make([]*streamLink, 0, len(d.conns))
	for l := range d.conns {
		all = append(all, l)
	}
	d.mu.Unlock()
	for _, l := range all {
		f(l)
	}
}
