package app

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/adminport"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// ports holds the networking state that Node and Router have in common: the client and admin ports,
// their TLS certificates, and the proxy that forwards requests to other nodes.
type ports struct {
	settings *config.Server // settings at startup
	network  network.Network
	logger   *slog.Logger

	// certs maps a port name to its certificates. Ports that do not use TLS have no entry.
	certs   map[string]*certs.Certificates
	tlsAddr string       // empty if there is no second client port
	adminLn net.Listener // nil if there is no admin port
	admin   *adminport.HTTP
	server  *server.Server
	proxy   *proxy.Cluster // nil on a standalone node

	monitor health.Monitor

	stopWatchers context.CancelFunc
	watchers     sync.WaitGroup // goroutines that watch certificates and users
}

// Port names, used as keys in ports.certs.
const (
	clientPort  = "data"
	peerPort    = "peer"
	clusterPort = "cluster" // a router's connections to the nodes
)

// bind loads the client port's certificate, checks that the client ports are available, and opens
// the admin port. Doing this first lets a node detect these errors before it modifies anything on disk.
// If a later startup step fails, the caller must call unbind.
func (p *ports) bind() (err error) {
	c := p.settings
	p.certs = map[string]*certs.Certificates{}
	if c.TLSCert != "" {
		p.certs[clientPort], err = certs.Load(certs.Files{
			Cert: c.TLSCert, Key: c.TLSKey, ClientCA: c.TLSClientCA, MinVersion: c.TLSMinVersion,
		})
		if err != nil {
			return err
		}
	}
	if err := p.probe(c.Addr); err != nil {
		return fmt.Errorf("cannot serve clients on --addr %s: %w", c.Addr, err)
	}
	if c.TLSAddr != "" {
		if err := p.probe(c.TLSAddr); err != nil {
			return fmt.Errorf("cannot serve clients on --tls-addr %s: %w", c.TLSAddr, err)
		}
	}
	if c.AdminAddr == "" {
		return nil
	}
	p.adminLn, err = p.network.Listen(c.AdminAddr, net.KeepAliveConfig{})
	if err != nil {
		return fmt.Errorf("cannot serve HTTP on --admin-addr %s: %w", c.AdminAddr, err)
	}
	var adminTLS *tls.Config
	if c.AdminTLS {
		adminTLS = p.certs[clientPort].ConfigForAnyClient()
	}
	p.admin = adminport.Serve(p.adminLn, adminTLS, p.logger, stats.State{Joining: c.Join != ""})
	return nil
}

// unbind closes the admin port opened by bind, without waiting for its clients.
func (p *ports) unbind() {
	if p.admin != nil {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		p.admin.Close(ctx)
	}
}

// probe checks that the process can listen on addr by briefly opening a listener.
func (p *ports) probe(addr string) error {
	ln, err := p.network.Listen(addr, net.KeepAliveConfig{})
	if err != nil {
		return err
	}
	return ln.Close()
}

// serveClients fills in the options that nodes and routers share, and starts serving on the client
// ports.
func (p *ports) serveClients(o server.Options) error {
	o.Monitor = &p.monitor
	o.Cluster = p.proxy
	o.Network = p.network
	o.Logger = p.logger
	o.Version = version.Build()
	if c := p.certs[clientPort]; c != nil {
		o.TLS = c.Config()
	}
	p.server = server.New(o)
	if err := p.server.Start(p.settings.Addr); err != nil || p.settings.TLSAddr == "" {
		return err
	}
	bound, err := p.server.StartTLS(p.settings.TLSAddr)
	if err != nil {
		err = fmt.Errorf("cannot serve clients on --tls-addr %s: %w", p.settings.TLSAddr, err)
		return errors.Join(err, p.server.Stop(context.Background()))
	}
	p.tlsAddr = bound.String()
	return nil
}

// serveAdmin fills in the options that nodes and routers share, and starts serving all paths of the
// admin port if there is one.
func (p *ports) serveAdmin(o adminport.Options) {
	if p.adminLn == nil {
		return
	}
	o.Hosts = p.settings.AdminNames()
	o.Limiter = p.server.Access.LoginLimiter
	o.Buffers = p.server.Buffers
	o.RequireTLS = p.settings.AddrRequiresTLS()
	o.RequireCertificate = o.RequireTLS && p.settings.TLSClientCA != ""
	if !p.settings.DebugEndpoints {
		o.Profiles = nil
	}
	p.admin.Attach(o)
}

// watchCertificates starts goroutines that watch the certificate files for changes. The returned
// context is canceled by stopWatchers, so callers can use it for their own background work.
func (p *ports) watchCertificates() (ctx context.Context) {
	ctx, p.stopWatchers = context.WithCancel(context.Background())
	for _, c := range p.certs {
		p.watchers.Go(func() { c.Watch(ctx, p.logger) })
	}
	return ctx
}

// Addr returns the client port's address as host:port.
func (p *ports) Addr() string { return p.server.Addr().String() }

// TLSAddr returns the address of the second client port, which requires TLS, or "" if there is none.
func (p *ports) TLSAddr() string { return p.tlsAddr }

// AdminAddr returns the address of the admin HTTP API, or "" if it is disabled.
func (p *ports) AdminAddr() string {
	if p.adminLn == nil {
		return ""
	}
	return p.adminLn.Addr().String()
}

// Reload rereads the certificates. If a file cannot be read, its previous contents remain in use
// and the returned error names the file.
func (p *ports) Reload() (err error) {
	for _, c := range p.certs {
		err = errors.Join(err, c.Reload())
	}
	return err
}

// certificateExpiry returns the expiration time of each port's certificate, keyed by port name.
func (p *ports) certificateExpiry() map[string]time.Time {
	expiry := map[string]time.Time{}
	for port, c := range p.certs {
		if at := c.Expires(); !at.IsZero() {
			expiry[port] = at
		}
	}
	return expiry
}

// Close stops accepting connections, replies to the requests that have already arrived, and closes
// all connections. ctx limits how long it waits.
func (p *ports) Close(ctx context.Context) error {
	p.stopWatchers()
	p.watchers.Wait()
	err := p.server.Stop(ctx)
	if p.proxy != nil {
		err = errors.Join(err, p.proxy.Close())
	}
	if p.admin != nil {
		err = errors.Join(err, p.admin.Close(ctx))
	}
	return err
}
