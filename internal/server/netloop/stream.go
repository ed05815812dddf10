package netloop

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// Streams is the portable Driver, which runs a reader and a writer goroutine for each connection.
// It is used on systems without epoll, on simulated networks, and for connections that were opened
// elsewhere.
type Streams struct {
	opts     *Options
	ln       net.Listener
	wg       sync.WaitGroup
	rejecter rejecter

	accepting     context.Context // canceled by Stop
	stopAccepting context.CancelFunc

	mu    sync.Mutex
	conns map[*streamConn]struct{} // guarded by mu
	done  bool                     // guarded by mu
}

// streamReadBytes is the maximum size of one read.
const streamReadBytes = 16 << 10

// NewStreams returns a new Streams driver.
func NewStreams(o Options) *Streams {
	d := &Streams{
		opts:     o.withDefaults(),
		conns:    make(map[*streamConn]struct{}),
		rejecter: newRejecter(&o),
	}
	d.accepting, d.stopAccepting = context.WithCancel(context.Background())
	return d
}

// Serve starts serving a connection that was opened elsewhere, and returns immediately. It does not
// require Start. The session is created by open instead of Host.Accept. If open returns nil, the
// connection is closed.
func (d *Streams) Serve(conn net.Conn, open func(Socket) Session) {
	c := d.newConn(conn)
	if ses := open(c); ses != nil {
		d.begin(c, ses)
	} else {
		conn.Close()
	}
}

// Start implements Driver.
func (d *Streams) Start(addr string) (netip.AddrPort, error) {
	ln, err := d.opts.Network.Listen(addr, net.KeepAliveConfig{})
	if err != nil {
		return netip.AddrPort{}, err
	}
	d.acceptFrom(ln)
	return addrPortOf(ln.Addr())
}

// StartUnix implements Driver.
func (d *Streams) StartUnix(ln *net.UnixListener) error {
	d.acceptFrom(ln)
	return nil
}

func (d *Streams) acceptFrom(ln net.Listener) {
	d.ln = ln
	d.wg.Go(func() { acceptAll(d.accepting, ln, d.opts.Logger, d.serve) })
}

// serve sets up a newly accepted connection, and then starts or rejects it as the host decides.
func (d *Streams) serve(raw net.Conn, remote, local netip.AddrPort) {
	if tcp, ok := raw.(*net.TCPConn); ok {
		idle := d.opts.Settings.Current().TCPKeepalive
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: idle > 0, Idle: idle, Interval: keepaliveInterval(idle), Count: keepaliveProbes,
		})
	}
	c := d.newConn(raw)
	c.undetected = d.opts.TLS != nil && d.opts.TLSOptional
	if d.opts.TLS != nil && !c.undetected {
		c.conn = tls.Server(raw, d.opts.TLS)
	}
	ses, rejection := d.opts.Host.Accept(c, remote, local)
	if ses == nil {
		d.rejecter.reject(raw, rejection, &d.wg)
		return
	}
	d.begin(c, ses)
}

func (d *Streams) newConn(raw net.Conn) *streamConn {
	return &streamConn{
		driver: d, raw: raw, conn: raw,
		wakeWriter: make(chan struct{}, 1), wakeReader: make(chan struct{}, 1), readerDone: make(chan struct{}),
	}
}

// begin starts the connection's reader and writer, or closes the connection if the driver has been
// stopped.
func (d *Streams) begin(c *streamConn, ses Session) {
	c.ses = ses
	raw := c.raw
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.done {
		d.opts.Host.Remove(ses)
		ses.Close()
		raw.Close()
		return
	}
	d.conns[c] = struct{}{}
	// Count the reader and the writer while holding d.mu, so that Stop cannot begin waiting without
	// them.
	d.wg.Add(2)
	go c.read()
	go c.write()
}

// Stop implements Driver. It lets every connection send its remaining replies, but disconnects
// clients that read nothing for StopTimeout. If ctx is canceled, it closes all connections
// immediately.
func (d *Streams) Stop(ctx context.Context) error {
	d.stopAccepting()
	var err error
	if d.ln != nil {
		err = d.ln.Close()
	}
	d.mu.Lock()
	d.done = true
	d.mu.Unlock()
	d.each((*streamConn).drain)
	closeStalled := func() { d.each((*streamConn).closeStalled) }
	closeAll := func() { d.each((*streamConn).Close) }
	return errors.Join(err, waitClosed(ctx, &d.wg, closeStalled, closeAll))
}

// each calls f for every connection, without holding d.mu.
func (d *Streams) each(f func(*streamConn)) {
	d.mu.Lock()
	all := slices.Collect(maps.Keys(d.conns))
	d.mu.Unlock()
	for _, c := range all {
		f(c)
	}
}
