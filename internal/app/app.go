package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/engine"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/adminport"
	"github.com/prakashpandey/vegadb/internal/server/console"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
	"github.com/prakashpandey/vegadb/internal/server/local"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Config mirrors vegadb.Config, where the fields are documented.
type Config struct {
	config.Server
	Import           string
	ImportTimeline   string
	RedisFiles       []string
	DumpFile         *dumpfile.Options
	ObjectStore      func(ctx context.Context, url string) (backup.Folder, error)
	StartTraces      func(settings *config.Server, logger *slog.Logger) (metrics.SpanExporter, error)
	Profiles         http.Handler
	ProcessMetrics   func(io.Writer) error
	Logger           *slog.Logger
	OnFatal          func(error)
	OnShutdown       func()
	OnSettings       func(old, now *config.Server) error
	OnRewrite        func(now *config.Server) error
	OnWaitForCluster func()
	Machine          *node.Machine
	MemoryBudget     int64
	Budget           *footprint.Budget
}

// simulated reports whether the node is running in the simulator, which supplies its own file
// system as well as its own network.
func (c *Config) simulated() bool { return c.Machine != nil && c.Machine.FS != nil }

// Node is a running VegaDB node: the data layer together with the ports that serve it. Its methods
// are safe for concurrent use.
type Node struct {
	ports
	cfg      Config
	name     string // configured name, or the default
	live     *config.Live
	node     *node.Node
	console  *console.Console     // nil if there is no admin port
	traces   metrics.SpanExporter // nil if tracing is disabled
	archiver archiver             // nil if the node cannot archive
	// archived is the archiver's view of this node.
	archived archivedNode
	users    *auth.Manager
	dumpFile *dumpfile.File // nil unless Config.DumpFile is set

	stopBudget func() // nil unless the node created its own memory budget

	redisClusterAddr string // empty if the port is not open
	sentinelAddr     string // empty if the port is not open

	ready   chan struct{} // closed when the node can serve data
	loaded  chan struct{} // closed when load returns, even on failure
	loadErr error         // set before loaded is closed
	// servesPeers is set once the data is loaded. Requests from other nodes can be served from then
	// on, without waiting for the users to load.
	servesPeers atomic.Bool
	closeOnce   sync.Once
	closeErr    error
	closed      chan struct{}
}

// Start starts a node and waits until its data is loaded.
func Start(cfg Config) (*Node, error) {
	n, err := Launch(cfg)
	if err != nil {
		return nil, err
	}
	if err := n.WaitReady(context.Background()); err != nil {
		return nil, errors.Join(err, n.Close(context.Background()))
	}
	return n, nil
}

// Launch starts a node and returns as soon as its ports are open. The data continues to load in the
// background; use WaitReady to wait for it.
func Launch(cfg Config) (*Node, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.MemoryBudget < 0 {
		return nil, fmt.Errorf("invalid MemoryBudget %d: must be a positive number of bytes, or zero for no budget",
			cfg.MemoryBudget)
	}
	if cfg.MemoryBudget > 0 {
		// Scale the memory settings that still have their default values to fit the budget.
		cfg.FitMemory(config.Memory{Bytes: cfg.MemoryBudget, Dedicated: true}, config.GuessOrigins(&cfg.Server))
		cfg.Budget = footprint.NewBudget(cfg.MemoryBudget, footprint.HostProcess{})
	}
	// A simulated node may run with settings that a real node would reject.
	if err := cfg.Validate(); err != nil && !cfg.simulated() {
		return nil, err
	}
	if cfg.DebugEndpoints && cfg.Profiles == nil {
		return nil, errors.New("DebugEndpoints is set, but Config.Profiles has no handler for the profiles")
	}
	if err := cfg.checkImport(); err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	n := &Node{cfg: cfg, ready: make(chan struct{}), loaded: make(chan struct{}), closed: make(chan struct{})}
	n.archiver = n.newArchiver()
	n.name = cfg.Name
	if cfg.Machine == nil { // simulated machines have no host name
		host, _ := os.Hostname() // on error, the default name is empty
		n.name = cmp.Or(cfg.Name, config.NameOfHost(host))
		n.cfg.Machine = &node.Machine{Network: network.OS()}
	}
	n.settings = new(cfg.Server)
	n.network = n.cfg.Machine.Network
	n.logger = cfg.Logger
	var err error
	n.users, err = auth.NewManager(types.Table(), cmp.Or(n.cfg.Machine.SettingsFS, vfs.OS()), n.settings, n.logger)
	if err != nil {
		return nil, err
	}
	if err := n.bind(); err != nil {
		return nil, err
	}
	if err := n.open(); err != nil {
		n.stopTraces(context.Background())
		n.unbind()
		return nil, err
	}
	cfg.Budget.Follow(n.node.Schedule())
	if cfg.MemoryBudget > 0 {
		n.stopBudget = cfg.Budget.Start(cfg.HeapBytes)
	}
	go n.load(n.watchCertificates())
	return n, nil
}

// open locks the data directory and opens the ports.
func (n *Node) open() error {
	o, err := n.nodeOptions()
	if err != nil {
		return err
	}
	if err := n.startTraces(); err != nil {
		return err
	}
	n.node, err = node.Open(o)
	if err != nil {
		return err
	}
	if err := n.checkSchedule(&n.cfg.Server); errors.Is(err, errNoDumpFile) {
		// Most redis.conf files have a schedule, and must keep working when a node joins a cluster.
		n.logger.Warn("the save setting is ignored", "err", err)
		n.cfg.Save = ""
	} else if err != nil {
		return errors.Join(err, n.node.Close())
	}
	if !n.cfg.InMemory {
		n.users.Attach(n.node.Catalog().Users)
	}
	n.archived = archivedNode{n.node, n.node.Catalog().Versions, &changes.ArchiveSource{Log: n.node.ChangeLog()}}
	// If the setting is 0, the data directory determines the number of partitions, so record the
	// actual number.
	n.cfg.Partitions = n.node.PartitionSet().Slots().Load().Len()
	n.live = config.NewLive(n.cfg.Server)
	n.allowLargestValue(&n.cfg.Server)
	var confirmNodes func(context.Context, uint64) (unconfirmed, stopped []string)
	var sentinel nodeapi.Sentinel
	if n.node.Clustered() {
		sentinel = n.node.Sentinel()
		confirmNodes = n.node.Network().Trust.Confirm
		n.proxy = n.newProxy(n.node.PartitionSet().ClusterVersion())
	}
	n.node.PartitionSet().Limiter.Evictor.SetEviction(n.cfg.Eviction)
	n.dumpFile = n.newDumpFile()
	n.monitor = health.Monitor{
		Kind: "node", Name: n.memberName, Mutes: n.node.Status().Mutes.Mutes, Logger: n.logger,
		Schedule: n.node.Schedule(),
	}
	facts := func() any { return n.Facts() }
	err = n.serveClients(server.Options{
		Commands:        n.node.PartitionSet().Commands,
		Local:           local.New(n.node, n.node.PartitionSet().Reader, n.node.TopologyCache()),
		NewEngine:       func(env request.Environment) request.Engine { return engine.New(n.node, env) },
		Time:            n.node.PartitionSet().Clock.Time,
		Live:            n.live,
		Budget:          n.cfg.Budget,
		Schedule:        n.node.Schedule(),
		UserManager:     n.users,
		ConfirmNodes:    confirmNodes,
		Sentinel:        sentinel,
		Removal:         n.removal,
		SinceLastProbe:  n.node.Status().SinceLastProbe,
		Shutdown:        n.cfg.OnShutdown,
		SettingsChanged: n.settingsChanged,
		RewriteSettings: n.cfg.OnRewrite,
		Facts:           facts,
		QueryTop:        n.queryTop,
		CollectSlow:     n.collectSlow,
		WriteRDB:        n.sendRDB,
		DumpFile:        n.dumpFile,
		Traces:          n.traces,
		TraceEvery:      n.cfg.TraceEvery,
	})
	if err != nil {
		return errors.Join(err, n.node.Close())
	}
	n.node.Status().Monitor.Store(&n.monitor)
	n.node.Status().Routers.Store(new(n.server.Routers))
	n.addServerProbes()
	if err := errors.Join(n.startRedisCluster(), n.startDiscovery(), n.startUnixSocket()); err != nil {
		return errors.Join(err, n.server.Stop(context.Background()), n.node.Close())
	}
	if n.adminLn != nil {
		n.console = n.newConsole()
		n.serveAdmin(adminport.Options{
			State: n.State, Stats: facts, Metrics: adminport.NodeMetrics(n), Console: n.console, Users: n.users.Users,
			Profiles: n.cfg.Profiles, ProcessMetrics: n.cfg.ProcessMetrics,
		})
	}
	return nil
}

// settingsChanged is called for each CONFIG SET, which fails if it returns an error.
func (n *Node) settingsChanged(old, updated *config.Server) error {
	if err := n.checkSchedule(updated); err != nil {
		return err
	}
	if n.cfg.OnSettings != nil {
		if err := n.cfg.OnSettings(old, updated); err != nil {
			return err
		}
	}
	n.allowLargestValue(updated)
	return nil
}

// allowLargestValue lets the log accept a write of max-value-bytes.
func (n *Node) allowLargestValue(c *config.Server) {
	n.node.PartitionSet().AllowEntries(maxRecordBytes(c, c.MaxValueBytes))
}

// nodeOptions translates the configuration into options for the data layer.
func (n *Node) nodeOptions() (node.Options, error) {
	c := &n.cfg
	o := node.Options{
		Commands:           types.Table(),
		Machine:            *c.Machine,
		Partitions:         c.Partitions,
		Durability:         durability(c.Fsync),
		MemoryLimit:        c.MemoryLimit,
		Budget:             c.Budget,
		DictionaryFile:     c.Dictionary,
		MaxRecordBytes:     maxRecordBytes(&c.Server, c.OrdinaryValueBytes()),
		LogSegmentBytes:    c.LogSegmentBytes,
		LogQueueBytes:      c.LogQueueBytes,
		SnapshotLogBytes:   c.SnapshotLogBytes,
		SnapshotKeep:       c.SnapshotKeep,
		SnapshotRate:       c.SnapshotRate,
		History:            c.History,
		HistoryDiskPercent: c.HistoryDiskPercent,
		SweepBudget:        c.SweepBudget,
		Import:             c.Import,
		RedisFiles:         c.RedisFiles,
		OpenImport:         n.importOpener(),
		MaxValueBytes:      max(c.MaxValueBytes, config.Default().MaxValueBytes),
		Databases:          c.Databases,
		ContainerFor:       c.ContainerFor,
		Logger:             c.Logger,
		OnFatal:            c.OnFatal,
		RestoreLibraries: func(ctx context.Context, sources [][]byte) error {
			return n.server.Engine.RestoreFunctions(ctx, sources) // n.server is set before this runs
		},
	}
	if o.OnFatal == nil {
		o.OnFatal = func(err error) { panic(err) }
	}
	if !c.InMemory {
		o.Dir = c.DataDir
	}
	if c.Compression {
		o.Compression = compression.New()
	}
	var err error
	o.Cluster, err = n.clusterOptions()
	return o, err
}

// load runs in the background after Launch. It loads the data, starts the archiver, waits for the
// users, and then marks the node as ready. If a step fails, it stores the error in n.loadErr.
func (n *Node) load(ctx context.Context) {
	defer close(n.loaded)
	began := time.Now()
	n.watchers.Go(func() { n.followBudget(ctx) })
	if network := n.node.Network(); network != nil {
		network.Advertise(n.advertised(), n.advertisedRedisCluster(), n.AdminAddr())
		network.AdvertiseSentinel(n.advertisedPort(n.sentinelAddr))
	}
	if !n.cfg.simulated() {
		n.monitor.Add(n.probeReadiness)
		n.watchers.Go(func() { n.monitor.Run(ctx) })
	}
	n.loadErr = n.node.Load(ctx)
	if n.loadErr != nil {
		return
	}
	if n.dumpFile != nil {
		n.dumpFile.Open()
	}
	if n.archiver != nil {
		n.archiver.Start()
	}
	n.logger.Debug("ready", "keys", n.node.Status().Stats().Node.Keys,
		"took", time.Since(began).Round(time.Millisecond))
	if !n.cfg.simulated() {
		n.addNodeProbes()
		if status := n.node.Status(); status.Cluster != nil {
			n.watchers.Go(func() { status.WatchCluster(ctx, &n.monitor) })
		}
		n.watchers.Go(func() { n.node.WatchDisk(ctx, &n.monitor) })
	}
	// Requests that other nodes forward have already been authorized, so they do not have to wait
	// for the users.
	n.servesPeers.Store(true)
	n.loadErr = n.awaitUsers(ctx)
	if n.loadErr != nil {
		return
	}
	if _, open := n.users.Summary(); open && n.cfg.Import != "" {
		n.logger.Warn("the imported data is accessible without a password; see --users-file and --requirepass")
	}
	close(n.ready)
}

// followBudget adapts the node's limits whenever the system changes the process's memory.
func (n *Node) followBudget(ctx context.Context) {
	limiter := n.node.PartitionSet().Limiter
	followMemory(ctx, n.cfg.Budget, func(m config.Memory) {
		n.live.Refit(m, func(updated *config.Server) { limiter.SetMemoryLimit(updated.MemoryLimit) })
		limiter.Evictor.Wake()
	})
}

// followMemory calls refit with the process's memory, now and after every change, until ctx is
// canceled. It does nothing if the budget has a fixed size.
func followMemory(ctx context.Context, budget *footprint.Budget, refit func(config.Memory)) {
	for {
		ceiling, changed := budget.Ceiling()
		if changed == nil {
			return
		}
		refit(config.MemoryBelow(ceiling))
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// majorityTimeout is how long a starting node waits to hear from a majority of the cluster. The
// wait has to be bounded because the caller may intend to start the other nodes only after this one
// is ready.
const majorityTimeout = 2 * time.Second

// awaitUsers starts the user manager and waits until the node has loaded the current users and
// accepts logins. If that takes too long, it returns nil and the manager keeps trying in the
// background. The limit is majorityTimeout if the node is not in contact with the leader of the
// meta group, and ten times as long if it is.
//
// awaitUsers returns an error if the node cannot apply its access control settings, in which case
// it must not serve clients.
func (n *Node) awaitUsers(ctx context.Context) error {
	runErr := make(chan error)
	gaveUp := make(chan struct{})
	defer close(gaveUp)
	if !n.cfg.InMemory {
		n.watchers.Go(func() {
			err := n.users.Run(ctx)
			select {
			case runErr <- err:
			case <-gaveUp:
				n.failLate(err)
			}
		})
	}
	waitCtx, cancel := context.WithTimeout(ctx, 10*majorityTimeout)
	defer cancel()
	for {
		select {
		case <-n.users.Accepting():
			return nil
		case err := <-runErr:
			return err
		case <-time.After(majorityTimeout):
			if status := n.node.Status(); status.Detached() != "" || !status.Cluster.HearsMetaLeader() {
				// Stop waiting only if the node is isolated. Otherwise it can probably reach a
				// majority and is merely slow.
				return nil
			}
		case <-waitCtx.Done():
			return nil
		}
	}
}

// failLate handles the result of auth.Manager.Run once startup no longer waits for it. After an
// error the node rejects all logins, so an embedding program does not have to be terminated.
func (n *Node) failLate(err error) {
	switch {
	case err == nil:
	case n.cfg.OnFatal != nil:
		n.cfg.OnFatal(err)
	default:
		n.logger.Error("this node rejects all logins", "err", err)
	}
}

// Users returns a human-readable summary of the users who can log in. open is true if clients can
// connect without logging in.
func (n *Node) Users() (summary string, open bool) { return n.users.Summary() }

// Ready returns a channel that is closed once the node's data is loaded.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// WaitReady blocks until the node's data is loaded or ctx is done. If loading fails, it returns the
// error.
func (n *Node) WaitReady(ctx context.Context) error {
	select {
	case <-n.loaded:
		return n.loadErr
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Progress describes the current loading step and reports how many of its bytes have been
// processed.
func (n *Node) Progress() (step string, done, total int64) {
	p := n.node.Progress()
	return p.What, p.Done, p.Total
}

// Reload rereads the users file and the TLS certificates.
func (n *Node) Reload() error {
	_, before := n.users.Document()
	err := errors.Join(n.ports.Reload(), n.users.Reload(context.Background()))
	// If the reload created a new revision of the users, wait until the other nodes and the routers
	// have received it.
	if _, after := n.users.Document(); after != before && n.users.Known() {
		n.server.Access.ConfirmUsers() // logs its own result
	}
	return err
}

// Settings returns the current settings. The caller must not modify them.
func (n *Node) Settings() *config.Server { return n.live.Current() }

// Snapshot writes a snapshot of every partition that has changed and waits for the snapshots to
// complete.
func (n *Node) Snapshot(ctx context.Context) error { return n.node.Snapshots().Write(ctx) }

// ClusterStatus queries all nodes for their state. See reporting.Collector.ClusterStatus.
func (n *Node) ClusterStatus(ctx context.Context) *wire.ClusterStatus {
	return n.node.Status().ClusterStatus(ctx)
}

// Done returns a channel that is closed when Close has finished.
func (n *Node) Done() <-chan struct{} { return n.closed }

// Close shuts the node down gracefully. It transfers leadership to other nodes, stops serving
// clients, and finally closes the data layer. ctx limits how long it waits for clients. Later calls
// return the result of the first.
func (n *Node) Close(ctx context.Context) error {
	n.closeOnce.Do(func() {
		defer close(n.closed)
		n.stopWatchers() // also cancels loading
		<-n.loaded
		n.dumpFile.Close()
		n.node.HandOver(ctx)
		err := errors.Join(n.ports.Close(ctx), n.dumpFile.CheckFinal())
		if n.archiver != nil {
			n.archiver.Stop()
		}
		n.stopTraces(ctx)
		if n.console != nil {
			n.console.Close()
		}
		n.closeErr = errors.Join(err, n.node.Close())
		if n.stopBudget != nil {
			n.stopBudget()
		}
	})
	return n.closeErr
}

// Crash stops the node as abruptly as is possible without exiting the process. It is intended for
// tests. Clients and peers only see their connections close, and no graceful shutdown is recorded
// on disk.
func (n *Node) Crash() error {
	err := n.node.Abandon()
	n.server.DisconnectAll()
	expired, cancel := context.WithCancel(context.Background())
	cancel()
	// Close is only needed to free resources here. It is expected to report that it could not wait
	// for clients.
	_ = n.Close(expired)
	return errors.Join(err, n.node.Close())
}
