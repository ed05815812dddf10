package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// Options configure a Server.
type Options struct {
	// Commands is required.
	Commands *command.Table
	// Local is the node of this process, and NewEngine makes the engine for its data. vega-router has
	// neither.
	Local     nodeapi.Local
	NewEngine func(request.Environment) request.Engine
	// Cluster executes the requests of the proxy port, and all requests if there is no Node. nil: no proxy
	// port.
	Cluster *proxy.Cluster
	Live    *config.Live
	Users   *auth.Users     // nil: every client has all permissions
	Network network.Network // nil: that of the operating system
	TLS     *tls.Config     // nil: plain TCP
	Logger  *slog.Logger
	Clock   func() time.Time
	// Shutdown is called when a client requests the end of the process. It must return at once.
	Shutdown func()
	// SettingsChanged is called after CONFIG SET. If it returns an error, the change is undone. May be nil.
	SettingsChanged func(old, now *config.Server) error
	// RewriteSettings writes the settings into the configuration file, for CONFIG REWRITE. nil: there is none.
	RewriteSettings func(now *config.Server) error
	// Parameters returns the settings for CONFIG GET; nil: those of Live.
	Parameters func(match func(name string) bool) []config.Pair
	// Facts returns the data for STATS in the native protocol, which is sent as JSON.
	Facts func() any
	// Traces gets spans for slow commands, for those that clients trace, and for one in TraceEvery others (0: none). nil: no traces.
	Traces     *otlp.Exporter
	TraceEvery int
	// Version is shown in HELLO, INFO and the native handshake.
	Version string
}

// Server has the listeners and sessions of one process.
type Server struct {
	opts     Options
	local    nodeapi.Local
	engine   request.Engine // nil without a node
	proxies  proxy.Proxy
	answers  []answer
	live     *config.Live
	logger   *slog.Logger
	table    *command.Table
	commands handlers
	users    *auth.Users
	usersMu  sync.Mutex // held while a client changes them
	failures *auth.Limiter
	limits   wire.Limits
	// buffers counts the memory of all connections and scripts against buffer-limit. Memory that
	// belongs to one connection is charged through Session.account.
	buffers *budget.Budget
	// slots is copied from the node; nil without one.
	slots *atomic.Pointer[ring.Table]
	// routerID is the id of a process without a node: 32 hexadecimal digits, new at each start.
	routerID string
	// durability is the durability of writes, for receipts.
	durability wire.Durability

	// epoch is the version of the topology that the pusher has last seen. topologyChanged is signalled when
	// the topology may have changed.
	epoch           atomic.Uint64
	topologyChanged chan struct{}

	descriptors netloop.Descriptors
	slow        metrics.SlowLog
	tracer      *metrics.Tracer // nil: no traces
	hub         *pubsub.Hub
	led         []bool      // partitions at the last call of checkLeaders
	ledBy       *ring.Table // the slots at that time
	hot         metrics.HotKeys
	hooks       commandHooks
	// unsentEvents is a transaction's notify-keyspace-events on its way to the nodes; nil: none.
	unsentEvents atomic.Pointer[string]
	refusals     refusals
	scripts      *script.Engine // compiles and caches them

	addr        netip.AddrPort
	driver      netloop.Driver
	proxyDriver netloop.Driver   // of the proxy port; nil: none
	nodes       *netloop.Streams // of connections from other nodes
	// proxyAddr is the address of the proxy port.
	proxyAddr netip.AddrPort
	master    atomic.Pointer[string] // data address of the node that leads the first partition; see sentinel.go
	told      string                 // the address that subscribers of switchChannel know; only the pusher uses it
	stats     metrics.Counters
	unlisted  metrics.Counters // commands of the console, which are not part of the load
	rates     metrics.Rates
	nextID    atomic.Uint64

	inFlight atomic.Int64 // requests whose replies are not in an output buffer yet
	// blockedClients wait for keys.
	blockedClients atomic.Int64
	unsent         atomic.Int64 // bytes of replies that wait, a part of buffers
	door           door[*Session]
	background     sync.WaitGroup
	ctx            context.Context // for background work; ends with Stop
	cancel         context.CancelFunc
	stopOnce       sync.Once
}

// New returns a server. Start opens it.
func New(o Options) *Server {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Parameters == nil {
		o.Parameters = func(match func(string) bool) []config.Pair { return config.Parameters(o.Live.Current(), match) }
	}
	if o.Network == nil {
		o.Network = network.OS()
	}
	c := o.Live.Current()
	s := &Server{
		opts: o, local: o.Local, live: o.Live, logger: o.Logger, users: o.Users,
		table:           o.Commands,
		topologyChanged: make(chan struct{}, 1),
		limits:          nativeLimits(c),
		durability:      durabilityOf(o.Local.DurabilityName()),
	}
	s.buffers = budget.New(func() int64 { return o.Live.Current().BufferLimit })
	s.hub = s.newHub()
	s.connectBackends()
	s.attachNode()
	s.slow.Init(s.buffers)
	s.descriptors = netloop.DivideDescriptors(netloop.DescriptorLimit())
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if s.engine != nil {
		context.AfterFunc(s.ctx, s.engine.Cancel)
	}
	if o.Traces != nil {
		s.tracer = metrics.NewTracer(o.Traces, o.TraceEvery)
	}
	s.stats.Init(o.Commands, o.Clock())
	s.unlisted.Init(o.Commands, o.Clock())
	s.lookAtTopology()
	if s.hasNode() {
		o.Local.State.OnTopology(s.noteTopology)
	}
	s.hub.SetKeyspaceEvents(c.KeyspaceEvents)
	s.hooks.timeEach(timesEach(c))
	s.failures = auth.NewLimiter(c.AuthFailuresPerMinute, o.Clock)
	s.answers = newAnswers(o.Commands)
	s.commands = newHandlers(o.Commands, s.answers, s.hasNode())
	s.nodes = netloop.NewStreams(s.driverOptions(false))
	s.driver = netloop.New(s.driverOptions(!s.hasNode()), c.IOThreads)
	return s
}

// Start listens on addr and serves clients. While the node is loading, clients get an error that says so.
func (s *Server) Start(addr string) error {
	bound, err := s.driver.Start(addr)
	if err != nil {
		return fmt.Errorf("listen on %s: %w", addr, err)
	}
	s.addr = bound
	s.checkConnections(s.live.Current())
	s.background.Add(2)
	go s.runReaper()
	go s.runPusher()
	return nil
}

// StartProxy opens the proxy port: its clients see one server with the data of the whole cluster. To be called after
// Start.
func (s *Server) StartProxy(addr string) error {
	s.proxyDriver = netloop.New(s.driverOptions(true), 1)
	bound, err := s.proxyDriver.Start(addr)
	if err != nil {
		s.proxyDriver = nil
		return fmt.Errorf("listen on %s: %w", addr, err)
	}
	s.proxyAddr = bound
	return nil
}

// ProxyAddr returns the address of the proxy port; the zero value without one.
func (s *Server) ProxyAddr() netip.AddrPort { return s.proxyAddr }

// Addr returns the address that clients connect to.
func (s *Server) Addr() netip.AddrPort { return s.addr }

// ID returns the node's id. In a process without a node, it is new at each start.
func (s *Server) ID() string {
	id, _ := s.identity()
	return id
}

// LoginLimiter returns the limit for failed logins. The admin API uses the same one.
func (s *Server) LoginLimiter() *auth.Limiter { return s.failures }

// Draining reports whether Stop was called.
func (s *Server) Draining() bool { return s.door.Closed() }

// Stop refuses new connections and reads no more input. It answers all earlier requests and closes every
// connection, until ctx ends.
func (s *Server) Stop(ctx context.Context) (err error) {
	s.stopOnce.Do(func() {
		s.door.Close()
		if s.engine != nil {
			s.engine.Drain()
		}
		for _, ses := range s.door.Open() {
			ses.interrupt(eventStopped)
		}
		patience := time.AfterFunc(netloop.StopPatience, s.cancel)
		defer patience.Stop()
		if s.proxyDriver != nil { // its requests end at the other drivers
			err = s.proxyDriver.Stop(ctx)
		}
		err = errors.Join(err, s.driver.Stop(ctx), s.nodes.Stop(ctx))
		if n := s.inFlight.Load(); n > 0 && err != nil {
			s.logger.Warn("some requests were not complete at the end of shutdown-timeout", "requests", n)
		}
		s.cancel()
		s.background.Wait()
		s.hub.Close()
		if s.engine != nil {
			s.engine.Close()
		}
	})
	return err
}

// admit adds a new connection, or returns why it is refused.
func (s *Server) admit(from, to netip.AddrPort, l link) (*Session, metrics.CloseReason) {
	c := s.live.Current()
	return s.door.Admit(from.Addr(), s.maxConnections(c), c.MaxConnectionsPerAddress, func() *Session {
		return s.enter(l, from, to)
	})
}

// enter counts a connection and makes its session.
func (s *Server) enter(l link, from, to netip.AddrPort) *Session {
	s.buffers.Add(s.connectionBytes())
	s.stats.Accepted.Add(1)
	s.stats.Connections[metrics.ProtocolUnknown].Add(1)
	return s.newSession(l, from, to)
}

// forget counts a connection out.
func (s *Server) forget(ses *Session) {
	ses.state.Closed.Store(true)
	for _, backend := range ses.backends() {
		backend.Close()
	}
	if u := ses.meta.subscriber.Load(); u != nil {
		u.client.Close()
	}
	if b := ses.meta.blocked.Load(); b != nil {
		b.end(false)
		ses.drain()
	}
	ses.resp.stopMonitor()
	ses.account.Close()
	if s.door.Leave(ses, ses.remote.Addr()) {
		s.buffers.Give(s.connectionBytes())
		s.stats.Connections[ses.meta.proto.Load()].Add(-1)
	}
}

func (s *Server) newSession(l link, from, to netip.AddrPort) *Session {
	ses := &Session{srv: s, link: l, id: s.nextID.Add(1), remote: from, local: to}
	ses.account.Open(s.buffers)
	ses.counts = &s.stats
	ses.w.Proto = 2
	if s.engine != nil {
		ses.engine = s.engine.Connect(backendClient{ses})
		ses.backend = ses.engine
	}
	ses.refresh()
	ses.resp.Session, ses.native.Session = ses, ses
	ses.meta.openedAt = ses.now
	ses.meta.lastActive.Store(ses.now)
	ses.login.required = s.users != nil
	if !ses.login.required {
		ses.setUser(auth.Everybody())
	}
	ses.resp.setParserLimits()
	ses.publishInfo()
	return ses
}

// nativeLimits returns the limits that the native handshake announces.
func nativeLimits(c *config.Server) wire.Limits {
	l := wire.DefaultLimits()
	l.MaxValue = uint32(c.MaxValueBytes)
	l.MaxFrame = max(l.MaxFrame, l.MaxValue+1<<20) // with room for its key
	return l
}

// durabilityOf returns the durability for receipts.
func durabilityOf(name string) wire.Durability {
	switch name {
	case "always":
		return wire.DurabilityAlways
	case "everysec":
		return wire.DurabilityEverySec
	}
	return wire.DurabilityNever
}
