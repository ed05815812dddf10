package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/admin"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// ports is the part that a node and a router have in common: the client port and the admin port, with their
// certificates, and the connection on which requests go to other nodes.
type ports struct {
	settings *config.Server // as at the start
	network  network.Network
	logger   *slog.Logger

	// certs has the certificates by the name of their port. Ports without TLS are missing.
	certs   map[string]*certs.Certificates
	adminLn net.Listener // nil: no admin port
	admin   *admin.HTTP
	server  *server.Server
	proxy   *proxy.Cluster // nil on a standalone node

	stopWatchers context.CancelFunc
	watchers     sync.WaitGroup // of certificates and users
}

// The names of the ports with certificates.
const (
	clientPort = "data"
	peerPort   = "peer"
)

// bind reads the certificate, checks that the client port is free, and opens the admin port. So a node finds
// these errors before it changes anything on disk. If the start fails later, call unbind.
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
	if c.AdminAddr == "" {
		return nil
	}
	p.adminLn, err = p.network.Listen(c.AdminAddr, net.KeepAliveConfig{})
	if err != nil {
		return fmt.Errorf("cannot serve HTTP on --admin-addr %s: %w", c.AdminAddr, err)
	}
	return nil
}

func (p *ports) unbind() {
	if p.adminLn != nil {
		p.adminLn.Close()
	}
}

// probe checks that the process can listen on an address.
func (p *ports) probe(addr string) error {
	ln, err := p.network.Listen(addr, net.KeepAliveConfig{})
	if err != nil {
		return err
	}
	return ln.Close()
}

// serveClients completes the options, and opens the client port.
func (p *ports) serveClients(o server.Options) error {
	o.Cluster = p.proxy
	o.Network = p.network
	o.Logger = p.logger
	o.Version = version.Build()
	if c := p.certs[clientPort]; c != nil {
		o.TLS = c.Config()
	}
	p.server = server.New(o)
	return p.server.Start(p.settings.Addr)
}

// serveAdmin completes the options, and serves the admin port if there is one.
func (p *ports) serveAdmin(o admin.Options) {
	if p.adminLn == nil {
		return
	}
	o.Hosts = p.settings.AdminNames()
	o.Limiter = p.server.LoginLimiter
	o.DebugEndpoints = p.settings.DebugEndpoints
	o.Logger = p.logger
	if p.settings.AdminTLS {
		o.TLS = p.certs[clientPort].ConfigForAnyClient()
	}
	p.admin = admin.Serve(p.adminLn, o)
}

// watchCertificates starts the watchers of the certificates. The context ends with stopWatchers.
func (p *ports) watchCertificates() (ctx context.Context) {
	ctx, p.stopWatchers = context.WithCancel(context.Background())
	for _, c := range p.certs {
		p.watchers.Go(func() { c.Watch(ctx, p.logger) })
	}
	return ctx
}

// Addr returns the address for clients, host:port.
func (p *ports) Addr() string { return p.server.Addr().String() }

// AdminAddr returns the address of the admin HTTP API, or "" without one.
func (p *ports) AdminAddr() string {
	if p.adminLn == nil {
		return ""
	}
	return p.adminLn.Addr().String()
}

// Reload reads the certificates again. If a file cannot be read, its old contents stay in use, and the
// error names the file.
func (p *ports) Reload() (err error) {
	for _, c := range p.certs {
		err = errors.Join(err, c.Reload())
	}
	return err
}

// certificateExpiry returns when the certificates expire, by port.
func (p *ports) certificateExpiry() map[string]time.Time {
	expiry := map[string]time.Time{}
	for port, c := range p.certs {
		expiry[port] = c.Expires()
	}
	return expiry
}

// Close stops accepting connections, answers all earlier requests, and closes every connection, until ctx
// ends.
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
