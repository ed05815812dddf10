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
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/bus"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/server/top"
)

// Options holds the configuration and dependencies of a server.
type Options struct {
	// Commands is the command table. It is required.
	Commands *command.Table
	// Local is the node that runs in this process, and NewEngine creates the engine for its data.
	// Neither is set in vega-router.
	Local     nodeapi.Local
	NewEngine func(request.Environment) request.Engine
	// Cluster executes the requests of clients that see the cluster as a single server, and all
	// requests if there is no local node. It is nil on a standalone node.
	Cluster *proxy.Cluster
	Live    *config.Live
	Budget  *footprint.Budget // the process's memory budget; may be nil
	// Schedule times the periodic work of the process, and is kept awake by requests. It may be nil.
	Schedule *timeutil.Schedule
	// Removal returns an error if the node has been removed from its cluster. It may be nil.
	Removal func() error
	// SinceLastProbe returns the time since this process last reached a working leader. If it is
	// nil, that time is taken to be zero.
	SinceLastProbe func() time.Duration
	// ConfirmNodes waits for the other nodes to confirm a revision of the users (see
	// peers.Trust.Confirm). It is nil if the node has no peers.
	ConfirmNodes func(ctx context.Context, revision uint64) (unconfirmed, stopped []string)
	// Sentinel backs the Redis Sentinel emulation. It is nil if the node has no peers.
	Sentinel nodeapi.Sentinel
	// RouterID identifies a process that has no node. It consists of 32 hexadecimal digits and
	// changes on every restart.
	RouterID string
	// NodesVersion is the highest cluster version that any node has reported to this router. It is
	// not set on a node.
	NodesVersion *clusterversion.Gate
	// Users holds the users that clients can log in as. If it is nil, the users of UserManager are
	// used. UserManager applies changes to the users, and is nil in vega-router. If both are nil,
	// the only user is the default user, with no password.
	Users       *auth.Users
	UserManager *auth.Manager
	Network     network.Network // if nil, the operating system's network is used
	TLS         *tls.Config     // nil if TLS is disabled
	Logger      *slog.Logger
	Clock       func() time.Time
	// Time returns the time of day that clients see. It differs from Clock while a node uses the time
	// of its peers, so it must not be used to measure durations. It defaults to Clock.
	Time func() time.Time
	// Shutdown is called when a client asks the process to shut down. It must not block.
	Shutdown func()
	// SettingsChanged, if not nil, is called after CONFIG SET. If it returns an error, the change
	// is rolled back.
	SettingsChanged func(old, now *config.Server) error
	// RewriteSettings implements CONFIG REWRITE by saving the settings to the configuration file.
	// It is nil if there is no such file.
	RewriteSettings func(now *config.Server) error
	// Parameters returns the matching settings for CONFIG GET. If it is nil, they are taken from
	// Live.
	Parameters func(match func(name string) bool) []config.Pair
	// Facts returns the reply to the native protocol's STATS request, which is encoded as JSON.
	Facts func() any
	// Monitor reports the health of this server. It may be nil.
	Monitor *health.Monitor
	// CollectSlow returns the slow requests from all nodes. If it is nil, the query is forwarded to
	// Cluster.
	CollectSlow func(context.Context) wire.SlowRequests
	// QueryTop returns the answers of all nodes and routers to a query, in the form that top.Merge
	// takes. If it is nil, Top is forwarded to Cluster.
	QueryTop func(context.Context, wire.TopQuery) []wire.TopAnswer
	// WriteRDB implements SYNC by writing the whole cluster's data as a Redis snapshot file. If
	// entries is false, the file contains only the function libraries. WriteRDB is required on a
	// node.
	WriteRDB func(ctx context.Context, out io.Writer, entries bool) error
	// DumpFile is Redis's snapshot file. It is nil unless the node runs in Redis's place.
	DumpFile *dumpfile.File
	// Traces receives spans for slow commands, for commands that clients ask to trace, and for one
	// in every TraceEvery other commands. If TraceEvery is zero, other commands are not sampled. If
	// Traces is nil, tracing is disabled.
	Traces     metrics.SpanExporter
	TraceEvery int
	// Version is the server version reported by HELLO, INFO and the native handshake.
	Version string
}

// Shared holds the state that all sessions in a process share. Its methods are safe for concurrent
// use once the server has set the fields that NewShared leaves empty.
type Shared struct {
	Options
	Limits       wire.Limits
	Databases    *database.Limit // the number of databases that clients may use
	LoginLimiter *auth.Limiter

	// The server sets these fields before it accepts connections.
	NewRESP, NewNative func(*Session) FrontEnd
	DescribeClient     func(*Session) string          // returns a CLIENT LIST line
	Engine             request.Engine                 // nil if there is no node
	Addr               atomic.Pointer[netip.AddrPort] // client port address; zero until bound

	Slots      *atomic.Pointer[ring.Table] // the node's slot table; nil if there is no node
	Durability wire.Durability             // the durability that writes are given
	proxies    proxy.Proxy
	Scripts    *script.Engine // compiles and caches scripts
	// RouterFlushes is the highest SCRIPT FLUSH count that any node has reported to this router.
	RouterFlushes atomic.Uint64
	routerConns   routerConns

	Hub          *pubsub.Hub
	Bus          *bus.Bus
	DiscoveryHub *pubsub.Hub // carries only Sentinel events
	roles        []role      // this node's role in each partition at the last CheckLeaders
	roleSlots    *ring.Table // the slot table at that time

	Sessions    registry
	rejectLog   metrics.LogLimiter // keeps rejected connections from flooding the log
	NextID      atomic.Uint64
	Descriptors netloop.Descriptors
	// Buffers charges the memory of all connections and scripts against buffer-limit. Memory that
	// belongs to a single connection is charged through Session.Account.
	Buffers          *budget.Budget
	BufferRejections atomic.Uint64 // requests rejected because Buffers was exhausted
	connectionBytes  int           // see UseDriver
	bufferQueue      bufferQueue
	repliesWaited    atomic.Bool  // a request has waited for memory since the last reaper pass
	reserved         atomic.Int64 // the sum of PendingReply.reserved
	underestimatedAt atomic.Int64 // in Unix milliseconds; see checkEstimate

	sparesMu sync.Mutex
	spares   []*Session // see connections.go; guarded by sparesMu

	Counters         metrics.Counters
	internalCounters metrics.Counters // console and forwarded traffic, excluded from the load
	Audited          metrics.Events   // the most recent audit log lines
	ACLLog           ACLLog
	Rates            metrics.Rates
	SlowLog          metrics.SlowLog
	LargeRequests    metrics.CommandLog
	LargeReplies     metrics.CommandLog
	HotKeySampler    keysample.Sampler
	tracer           *metrics.Tracer // nil if tracing is disabled
	sampler          top.Sampler
	InFlight         atomic.Int64 // requests whose replies are not in an output buffer yet
	PlainClients     atomic.Int64 // non-TLS connections allowed by tls-optional
	BlockedClients   atomic.Int64 // RESP clients that are waiting for keys
	Pause            ClientPause
	Unsent           atomic.Int64 // bytes of unsent replies; included in Buffers

	Background sync.WaitGroup
	Ctx        context.Context // context for background work
	Cancel     context.CancelFunc
}

// NewShared creates the shared state for one server's sessions. redisVersion is the Redis version
// reported to scripts.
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
	if s.HasNode() {
		s.Databases = o.Local.State.DatabaseLimit()
	} else if o.Cluster != nil {
		s.Databases = o.Cluster.Databases()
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
	s.Users.OnChange(func() { s.CloseRevoked(nil) })
	s.Scripts = script.New(script.Options{
		Version: redisVersion, MaxMemory: script.DefaultMaxMemory, IdleVMs: script.Concurrency(),
		Budget:         compileBudget{s},
		CacheBytes:     func() int { return script.CodeBytes(s.Buffers.Base()) },
		CacheChanged:   s.Buffers.Add,
		Flushes:        s.ScriptFlushes,
		ClusterVersion: s.versionGate,
	})
	s.proxies = proxy.Proxy{
		Cluster: o.Cluster, Commands: s.Commands, Live: s.Live, Scripts: s.Scripts, Limits: s.Limits,
		Connections:    s.openConnections,
		NowMs:          s.NowMs,
		Publish:        s.PublishAndWait,
		SinceLastProbe: s.SinceLastProbe,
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

// firstClientID returns the starting point for client IDs on a cluster member or router. Choosing
// it at random makes IDs unique without coordination, even across restarts and before a node has
// found its cluster. IDs stay below 2^53, so JavaScript and Lua can represent them exactly.
// Standalone nodes count from 1 instead.
func firstClientID() uint64 {
	const lowest, span = 1 << 48, 1 << 52
	return lowest + rand.Uint64N(span)
}

// ScriptFlushes returns the number of times that the cluster has executed SCRIPT FLUSH, to the best
// of this process's knowledge.
func (s *Shared) ScriptFlushes() uint64 {
	if s.HasNode() {
		return s.Local.Scripts.Flushes()
	}
	return s.RouterFlushes.Load()
}

// Clients returns the connections that are visible to CLIENT LIST and CLIENT KILL.
func (s *Shared) Clients() []*Session {
	return slices.DeleteFunc(s.Sessions.Open(), func(ses *Session) bool {
		return ses.Disconnecting.Load() || ses.IsForwarder()
	})
}

func (o *Options) setDefaults() {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Time == nil {
		o.Time = o.Clock
	}
	if o.SinceLastProbe == nil {
		o.SinceLastProbe = func() time.Duration { return 0 }
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Parameters == nil {
		o.Parameters = func(match func(string) bool) []config.Pair { return config.Parameters(o.Live.Current(), match) }
	}
	if o.Users == nil && o.UserManager == nil {
		// An in-memory manager has no file to read, so this cannot fail.
		o.UserManager, _ = auth.NewManager(o.Commands, nil, &config.Server{InMemory: true}, o.Logger)
	}
	if o.Users == nil {
		o.Users = o.UserManager.Users
	}
	o.Network = cmp.Or(o.Network, network.OS())
}

// Draining reports whether the server has started to shut down and is no longer accepting
// connections.
func (s *Shared) Draining() bool { return s.Sessions.Closed() }

// Remove unregisters a closed connection and frees its resources.
func (s *Shared) Remove(ses *Session) {
	ses.State.Closed.Store(true)
	for _, backend := range ses.backends() {
		backend.Close()
	}
	ses.FrontEnd.Close()
	ses.Account.Close()
	if s.Sessions.Leave(ses) {
		if ses.Meter.Usage() != nil {
			s.sampler.Closed(ses.describeForTop())
		}
		s.Buffers.Pool.Give(s.connectionBytes)
		ses.Meter.Traffic.Connections[ses.Status.Protocol.Load()].Add(-1)
	}
}

// newSession creates the session for a new connection and counts the connection in traffic.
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

// nativeLimits returns the limits that the native handshake announces. MaxFrame keeps its value from
// startup, because a client closes its connection if a reply exceeds the size that it was told.
func nativeLimits(c *config.Server) wire.Limits {
	l := wire.DefaultLimits()
	l.MaxValue = uint32(c.MaxValueBytes)
	l.MaxFrame = max(l.MaxFrame, l.MaxValue+1<<20) // leave space for the key
	return l
}

// durabilityOf converts the name of an fsync policy to the durability that is reported in write
// receipts.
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

// compileBudget is the script.Budget used for compiling scripts. It charges each compilation to a
// separate account, so that eviction decisions consider only the size of that compilation.
type compileBudget struct{ srv *Shared }

func (b compileBudget) Take(n int) error {
	var account budget.Account
	account.Open(b.srv.Buffers)
	return b.srv.TakeBuffers(&account, n)
}

func (b compileBudget) TakeSpare(int) bool { return false }

func (b compileBudget) Give(n int) { b.srv.Buffers.Give(n) }
