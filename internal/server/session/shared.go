package session

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/bus"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// Options configure a server.
type Options struct {
	// Commands is required.
	Commands *command.Table
	// Local is the node of this process, and NewEngine makes the engine for its data. vega-router has
	// neither.
	Local     nodeapi.Local
	NewEngine func(request.Environment) request.Engine
	// Cluster executes the requests of clients that see one server, and all requests if there is no Node.
	// It is nil on a standalone node.
	Cluster *proxy.Cluster
	Live    *config.Live
	Budget  *footprint.Budget // of the process; nil: none
	// Removal returns an error if the node was removed from its cluster. It may be nil.
	Removal func() error
	// ProofAge returns how long ago this process has last reached a working leader; nil: always 0.
	ProofAge func() time.Duration
	// ConfirmNodes is peers.Trust.Confirm. It is nil without peers.
	ConfirmNodes func(ctx context.Context, revision uint64) (unconfirmed, stopped []string)
	// Sentinel is nil without peers.
	Sentinel nodeapi.Sentinel
	// RouterID identifies a process without a node: 32 hexadecimal digits, new at each start.
	RouterID string
	// NodesVersion is the highest cluster version that a node has reported to this router. A node has none.
	NodesVersion *clusterversion.Gate
	// Users are those that clients log in as; nil: those of UserManager. UserManager changes them, and
	// vega-router has none. Without both, there is only the user default, without a password.
	Users       *auth.Users
	UserManager *auth.Manager
	Network     network.Network // nil: that of the operating system
	TLS         *tls.Config     // nil: plain TCP
	Logger      *slog.Logger
	Clock       func() time.Time
	// Shutdown is called when a client requests the end of the process. It must return immediately.
	Shutdown func()
	// SettingsChanged is called after CONFIG SET. If it returns an error, the change is undone. May be nil.
	SettingsChanged func(old, now *config.Server) error
	// RewriteSettings writes the settings into the configuration file, for CONFIG REWRITE. nil: there is none.
	RewriteSettings func(now *config.Server) error
	// Parameters returns the settings for CONFIG GET; nil: those of Live.
	Parameters func(match func(name string) bool) []config.Pair
	// Facts returns the data for STATS in the native protocol, which is sent as JSON.
	Facts func() any
	// CollectSlow returns the slow requests of all nodes. Without it, the request goes to Cluster.
	CollectSlow func(context.Context) wire.SlowRequests
	// WriteRDB writes the whole cluster as a snapshot file of Redis, for SYNC. Without entries, the file has
	// only the function libraries. A node needs it.
	WriteRDB func(ctx context.Context, out io.Writer, entries bool) error
	// Traces gets spans for slow commands, for those that clients trace, and for one in TraceEvery
	// others (0: none). nil: no traces.
	Traces     *otlp.Exporter
	TraceEvery int
	// Version is shown in HELLO, INFO and the native handshake.
	Version string
}

// Shared is what all sessions of a process have in common. Its methods are safe for concurrent use, once
// the server has set the fields that NewShared leaves empty.
type Shared struct {
	Options
	Limits       wire.Limits
	LoginLimiter *auth.Limiter

	// The server sets these before it accepts connections.
	NewRESP, NewNative func(*Session) FrontEnd
	DescribeClient     func(*Session) string          // the line of CLIENT LIST
	Engine             request.Engine                 // nil without a node
	Addr               atomic.Pointer[netip.AddrPort] // of the client port; zero until it is bound

	Slots      *atomic.Pointer[ring.Table] // the node's; nil without one
	Durability wire.Durability             // of writes
	proxies    proxy.Proxy
	Scripts    *script.Engine // compiles and caches them
	// RouterFlushes is the highest count of SCRIPT FLUSH that a node has reported to this router.
	RouterFlushes atomic.Uint64
	routerConns   routerConns

	Hub          *pubsub.Hub
	Bus          *bus.Bus
	DiscoveryHub *pubsub.Hub // gets only the events of Sentinel
	led          []bool      // partitions at the last call of CheckLeaders
	ledBy        *ring.Table // the slots at that time

	Sessions    registry
	refusalLog  metrics.LogLimiter // so that refused connections cannot fill the disk
	NextID      atomic.Uint64
	Descriptors netloop.Descriptors
	// Buffers counts the memory of all connections and scripts against buffer-limit. Memory that
	// belongs to one connection is charged through Session.Account.
	Buffers          *budget.Budget
	BufferRefusals   atomic.Uint64 // counts the requests that have found Buffers used up
	connectionBytes  int           // see UseDriver
	bufferQueue      bufferQueue
	repliesWaited    atomic.Bool  // a request has waited for buffers since the reaper last ran
	reserved         atomic.Int64 // the sum of PendingReply.reserved
	underestimatedAt atomic.Int64 // in unix ms: see checkEstimate

	sparesMu sync.Mutex
	spares   []*Session // see connections.go; guarded by sparesMu

	Counters         metrics.Counters
	internalCounters metrics.Counters // of the console and of forwarding nodes, which are not part of the load
	Audited          metrics.Events   // the last lines of the audit log
	Refusals         Refusals
	Rates            metrics.Rates
	SlowLog          metrics.SlowLog
	LargeRequests    metrics.CommandLog
	LargeReplies     metrics.CommandLog
	HotKeySampler    metrics.HotKeys
	tracer           *metrics.Tracer // nil: no traces
	InFlight         atomic.Int64    // requests whose replies are not in an output buffer yet
	PlainClients     atomic.Int64    // connections without TLS that tls-optional has admitted
	BlockedClients   atomic.Int64    // RESP clients that wait for keys
	Pause            ClientPause
	Unsent           atomic.Int64 // bytes of replies that wait, a part of buffers

	Background sync.WaitGroup
	Ctx        context.Context // of the work in the background
	Cancel     context.CancelFunc
}

// NewShared returns the state for the sessions of one server. redisVersion is what scripts see.
func NewShared(o Options, redisVersion string) *Shared {
	o.setDefaults()
	c := o.Live.Current()
	s := &Shared{
		Options:     o,
		Sessions:    registry{open: map[*Session]struct{}{}, perAddress: map[netip.Addr]int{}},
		Limits:      nativeLimits(c),
		Durability:  durabilityOf(o.Local.DurabilityName()),
		Descriptors: netloop.DivideDescriptors(netloop.DescriptorLimit()),
		Buffers:     budget.New(func() int64 { return o.Live.Current().BufferLimit }),
	}
	leaveBudget := s.Buffers.Within(o.Budget, func() int64 { return o.Live.Current().BufferBase() })
	s.Addr.Store(new(netip.AddrPort))
	s.Ctx, s.Cancel = context.WithCancel(context.Background())
	context.AfterFunc(s.Ctx, leaveBudget)
	s.LoginLimiter = auth.NewLimiter(c.AuthFailuresPerMinute, o.Clock, s.noteLockout)
	s.Hub = s.newHub()
	s.DiscoveryHub = s.newHub()
	s.Bus = s.newBus()
	if s.HasProxy() {
		s.Hub.Bus = s.Bus
	}
	s.Users.OnChange(func() { s.EndRevoked(nil) })
	s.Scripts = script.New(script.Options{
		Version: redisVersion, MaxMemory: script.DefaultMaxMemory, IdleVMs: script.Concurrency(),
		Budget:       compileBudget{s},
		CacheBytes:   func() int { return script.CodeBytes(s.Buffers.Base()) },
		CacheChanged: s.Buffers.Add,
		Flushes:      s.ScriptFlushes,
	})
	s.proxies = proxy.Proxy{
		Cluster: o.Cluster, Commands: s.Commands, Live: s.Live, Scripts: s.Scripts, Limits: s.Limits,
		Connections: s.openConnections,
		Users:       s.Users,
		NowMs:       s.NowMs,
		Publish:     s.PublishAndWait,
	}
	if s.HasNode() {
		s.proxies.Stored = s.Local.Scripts.Source
	}
	if s.HasProxy() {
		s.NextID.Store(firstClientID())
	}
	s.SlowLog.Init(s.Buffers)
	s.SlowLog.Forwarded.Init(s.Buffers)
	s.LargeRequests.Init(s.Buffers)
	s.LargeReplies.Init(s.Buffers)
	s.Counters.Init(o.Commands, o.Clock())
	s.internalCounters.Init(o.Commands, o.Clock())
	if o.Traces != nil {
		s.tracer = metrics.NewTracer(o.Traces, o.TraceEvery)
	}
	return s
}

// firstClientID returns the number from which a process of a cluster counts its clients. It is random, so that
// ids are unique without coordination, even before a node has found its cluster, and after a restart. Ids stay below
// 2^53, so they are exact in JavaScript and Lua. Standalone nodes count from 1.
func firstClientID() uint64 {
	const lowest, choices = 1 << 48, 1 << 52
	return lowest + rand.Uint64N(choices)
}

// ScriptFlushes returns the number of times that the cluster has executed SCRIPT FLUSH, as far as this process knows.
func (s *Shared) ScriptFlushes() uint64 {
	if s.HasNode() {
		return s.Local.Scripts.Flushes()
	}
	return s.RouterFlushes.Load()
}

// Clients returns the connections that CLIENT LIST and CLIENT KILL are about.
func (s *Shared) Clients() []*Session {
	return slices.DeleteFunc(s.Sessions.Open(), func(ses *Session) bool {
		return ses.Disconnecting.Load() || ses.IsForwarder()
	})
}

func (o *Options) setDefaults() {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.ProofAge == nil {
		o.ProofAge = func() time.Duration { return 0 }
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Parameters == nil {
		o.Parameters = func(match func(string) bool) []config.Pair { return config.Parameters(o.Live.Current(), match) }
	}
	if o.Users == nil && o.UserManager == nil {
		o.UserManager, _ = auth.NewManager(o.Commands, nil, &config.Server{InMemory: true}, o.Logger) // no file
	}
	if o.Users == nil {
		o.Users = o.UserManager.Users
	}
	o.Network = cmp.Or(o.Network, network.OS())
}

// Draining reports whether Stop was called.
func (s *Shared) Draining() bool { return s.Sessions.Closed() }

// Remove frees the resources of a closed connection.
func (s *Shared) Remove(ses *Session) {
	ses.State.Closed.Store(true)
	for _, backend := range ses.backends() {
		backend.Close()
	}
	ses.FrontEnd.Close()
	ses.Account.Close()
	if s.Sessions.Leave(ses) {
		s.Buffers.Pool.Give(s.connectionBytes)
		ses.Meter.Traffic.Connections[ses.Status.Protocol.Load()].Add(-1)
	}
}

// newSession makes the session of a new connection, and counts it in traffic.
func (s *Shared) newSession(l Link, from, to netip.AddrPort, traffic *metrics.Counters) *Session {
	s.Buffers.Pool.Add(s.connectionBytes)
	traffic.Accepted.Add(1)
	traffic.Connections[metrics.ProtocolUnknown].Add(1)

	ses := &Session{Shared: s, Link: l, ID: s.NextID.Add(1), RemoteAddr: from, LocalAddr: to}
	ses.authorized, ses.revoke = context.WithCancel(context.Background())
	ses.Login.session = ses
	ses.Memory.session = ses
	ses.Meter.session = ses
	ses.Messages.session = ses
	ses.FrontEnd = s.NewRESP(ses)
	ses.Account.Open(s.Buffers)
	ses.Meter.Counts = &s.Counters
	ses.Meter.Traffic = traffic
	ses.Out.Proto = 2
	if s.Engine != nil {
		ses.Engine = s.Engine.Connect(backendClient{ses})
		ses.Backend = loadingBackend{shared: s}
	}
	ses.Refresh()
	ses.Status.Activity.Queued.Store(-1)
	ses.Status.OpenedAt = ses.Now
	ses.Status.LastActive.Store(ses.Now)
	ses.PublishInfo(ClientInfo{Redirect: -1})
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

func (s *Shared) openConnections() (n int64) {
	for protocol := range s.Counters.Connections {
		n += s.Counters.Connections[protocol].Load() + s.internalCounters.Connections[protocol].Load()
	}
	return n
}

// compileBudget is the script.Budget of compilations. Each is judged by its own size.
type compileBudget struct{ srv *Shared }

func (b compileBudget) Take(n int) error {
	var own budget.Account
	own.Open(b.srv.Buffers)
	return b.srv.TakeBuffers(&own, n)
}

func (b compileBudget) TakeSpare(int) bool { return false }

func (b compileBudget) Give(n int) { b.srv.Buffers.Give(n) }
