package session

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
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
