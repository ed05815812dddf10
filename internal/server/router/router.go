package router

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/admin"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Options configure a Router.
type Options struct {
	Settings config.Router
	Version  string           // shown in HELLO, INFO and the native handshake
	Logger   *slog.Logger     // nil: no log
	Clock    func() time.Time // nil: time.Now
	Network  network.Network  // for clients and for the cluster; nil: that of the operating system

	// open connects to the cluster; nil: with the settings.
	open func(ctx context.Context) (proxy.Client, error)
	// poll is the interval of topology requests; 0: the default of package remote.
	poll time.Duration
}

// Router is a running router.
type Router struct {
	opts     Options
	server   *server.Server
	cluster  *proxy.Cluster
	users    *auth.Users
	follower *usersFollower
	certs    *certs.Certificates // nil: plain TCP
	admin    *admin.HTTP         // nil: none
	// adminAddr is the address of admin, "" without one.
	adminAddr string

	stopWatch context.CancelFunc
	watcher   sync.WaitGroup // of the certificates and the users; ends with stopWatch

	closeOnce sync.Once
	closeErr  error
}

// Start starts a router and returns when it listens. Until it has the users of the cluster, clients
// get LOADING.
func Start(o Options) (*Router, error) {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if err := o.Settings.Validate(); err != nil {
		return nil, err
	}
	r := &Router{opts: o}
	if err := r.load(); err != nil {
		return nil, err
	}
	if err := r.listen(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.stopWatch = cancel
	r.watcher.Go(func() { r.follower.follow(ctx, o.poll) })
	if r.certs != nil {
		r.watcher.Go(func() { r.certs.Watch(ctx, o.Logger) })
	}
	return r, nil
}

// load reads the files in the settings.
func (r *Router) load() (err error) {
	s, front := &r.opts.Settings, &r.opts.Settings.Front
	r.users = auth.NewUsers(types.Table(), s.ClusterUser != "" && !front.AllowNoAuth)
	if front.TLSCert != "" {
		r.certs, err = certs.Load(certs.Files{
			Cert: front.TLSCert, Key: front.TLSKey, ClientCA: front.TLSClientCA, MinVersion: front.TLSMinVersion,
		})
		if err != nil {
			return err
		}
	}
	if r.opts.open == nil {
		o, err := clientOptions(s)
		if err != nil {
			return err
		}
		if r.opts.Network != nil {
			o.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
				return r.opts.Network.Dial(ctx, address, net.KeepAliveConfig{})
			}
		}
		r.opts.open = func(ctx context.Context) (proxy.Client, error) { return proxy.Dial(ctx, o) }
	}
	return nil
}

// listen opens both ports and starts to serve.
func (r *Router) listen() error {
	s := &r.opts.Settings
	var ln net.Listener
	if s.Front.AdminAddr != "" {
		var err error
		if ln, err = net.Listen("tcp", s.Front.AdminAddr); err != nil {
			return fmt.Errorf("cannot serve HTTP on --admin-addr %s: %w", s.Front.AdminAddr, err)
		}
	}
	r.cluster = proxy.New(proxy.Options{
		Open:           r.opts.open,
		Poll:           r.opts.poll,
		RequestTimeout: s.RequestTimeout,
		MaxRequests:    s.MaxRequests,
		Logger:         r.opts.Logger,
	})
	r.cluster.Connect()
	r.follower = &usersFollower{cluster: r.cluster, users: r.users, logger: r.opts.Logger}
	r.follower.fetchFirst()
	o := server.Options{
		Commands:   types.Table(),
		Cluster:    r.cluster,
		Live:       config.NewLive(s.Front),
		Users:      r.users,
		Logger:     r.opts.Logger,
		Clock:      r.opts.Clock,
		Version:    r.opts.Version,
		Network:    r.opts.Network,
		Facts:      func() any { return r.Facts() },
		Parameters: func(match func(string) bool) []config.Pair { return config.RouterParameters(s, match) },
	}
	if r.certs != nil {
		o.TLS = r.certs.Config()
	}
	r.server = server.New(o)
	if err := r.server.Start(s.Front.Addr); err != nil {
		if ln != nil {
			ln.Close()
		}
		return errors.Join(fmt.Errorf("cannot serve clients on --addr %s: %w", s.Front.Addr, err), r.cluster.Close())
	}
	if ln != nil {
		r.adminAddr = ln.Addr().String()
		r.admin = r.serveAdmin(ln)
	}
	return nil
}

// Addr returns the address for clients, host:port.
func (r *Router) Addr() string { return r.server.Addr().String() }

// AdminAddr returns the address of the admin server, or "".
func (r *Router) AdminAddr() string { return r.adminAddr }

// Reload reads the certificates again. If a file cannot be read, its old contents stay in use, and the
// error names the file.
func (r *Router) Reload() error {
	if r.certs == nil {
		return nil
	}
	return r.certs.Reload()
}

// State reports whether the router can execute requests.
func (r *Router) State() stats.State {
	err := r.cluster.Err()
	if err == nil && !r.users.Known() {
		err = errors.New("it has not given its users to this router; the log says why")
	}
	s := stats.State{Stopping: r.server.Draining(), Ready: err == nil}
	if err != nil {
		s.What = "waiting for the cluster: " + firstLine(err)
	}
	return s
}

// firstLine returns the first line of an error.
func firstLine(err error) string {
	text, _, _ := strings.Cut(err.Error(), "\n")
	return strings.TrimSuffix(text, "\r")
}

// Close stops accepting connections, answers all earlier requests, and closes every connection, until ctx
// ends.
func (r *Router) Close(ctx context.Context) error {
	r.closeOnce.Do(func() {
		r.stopWatch()
		r.watcher.Wait()
		errs := []error{r.server.Stop(ctx), r.cluster.Close()}
		if r.admin != nil {
			errs = append(errs, r.admin.Close(ctx))
		}
		r.closeErr = errors.Join(errs...)
	})
	return r.closeErr
}
