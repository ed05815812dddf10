package servercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/recovery/backup/s3"
	"github.com/prakashpandey/vegadb/internal/server/adminport/process"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// maxDevNodes is the maximum number of nodes that --dev runs in one process.
const maxDevNodes = 9

// devTimeout is how long to wait for the nodes to form a cluster.
const devTimeout = time.Minute

// devRouterOffset is the difference between the router's port and the first node's. By default,
// the router therefore listens on the same port as vega-router.
const devRouterOffset = 8

// devOptions holds the flags that describe a development cluster.
type devOptions struct {
	nodes  int
	router bool // also run a router
	keep   bool // store the data in the data directory instead of a temporary one
}

// runDev implements --dev. It runs a cluster in this process until a signal shuts it down.
func runDev(env *Env, c config.Server, dev devOptions) error {
	n := dev.nodes
	if n < 1 || n > maxDevNodes {
		return fmt.Errorf("--dev %d: the number of nodes must be between 1 and %d", n, maxDevNodes)
	}
	if c.InMemory {
		return fmt.Errorf("--dev: in-memory nodes cannot form a cluster; for temporary data, just omit --data-dir")
	}
	if dev.router && (c.HasPasswords() || c.TLSCert != "") {
		return errors.New("--router cannot be combined with passwords or TLS; run vega-router separately, " +
			"with --cluster-user or --cluster-tls-ca")
	}
	port, err := devPort(c.Addr)
	if err != nil {
		return err
	}
	logger, level := commandline.NewLogger(env.Stderr, &c)
	if c.LogLevel == config.Default().LogLevel {
		// A cluster's info-level log is too verbose for someone who is just trying it out.
		level.Set(slog.LevelWarn)
	}
	// The nodes share the process's memory budget, and each of them may hold a full copy of the
	// data.
	budget := env.newBudget(&c, logger)
	defer budget.Start(func() int64 { return int64(n) * c.HeapBytes() })()
	cfg := vegadb.DevConfig{Port: port, Node: vegadb.Config{Settings: c, Logger: logger, OnFatal: env.fatal}}
	cfg.Node.Budget = budget
	// Limit each node to an equal share of three quarters of the data that the process can hold.
	cfg.Node.MemoryLimit = min(budget.CapDataLimit(c.MemoryLimit), budget.MaxData()/4*3/int64(n))
	cfg.Node.ObjectStore = s3.Open
	cfg.Node.StartTraces = otlp.Start
	cfg.Node.Profiles = process.Profiles()
	cfg.Node.ProcessMetrics = process.WriteMetrics
	if dev.keep {
		cfg.Dir = c.DataDir
	}
	// Forming a cluster takes several seconds, so say what is happening, and let Ctrl-C cancel it.
	fmt.Fprintf(env.Stdout, "VegaDB %s: starting a cluster of %s in one process, for experiments\n",
		vegadb.Build(), status.CountOf(n, "node"))
	running, stop := context.WithCancel(context.Background())
	defer stop()
	reloads := make(chan struct{}, 1)
	go func() {
		waitForStopSignal(running, env.Signals, reloads)
		level.Set(slog.LevelError) // otherwise each node warns as the others shut down
		stop()
		close(reloads)
	}()
	ctx, cancel := context.WithTimeout(running, devTimeout)
	defer cancel()
	started := time.Now()
	cluster, err := vegadb.StartDevCluster(ctx, n, cfg)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		return err
	}
	var router *app.Router
	if dev.router {
		router, err = startDevRouter(ctx, cluster, &cfg)
		if err != nil {
			level.Set(slog.LevelError)
			return errors.Join(fmt.Errorf("router: %w", err), cluster.Close(ctx))
		}
	}
	writeDevBanner(env, c, dev, cluster, router, time.Since(started))
	for range reloads {
		for _, node := range cluster.Nodes() {
			commandline.Reload(logger, node.Reload)
		}
	}
	ctx, cancelStop := context.WithTimeout(context.Background(), c.ShutdownTimeout)
	defer cancelStop()
	if router != nil {
		err = router.Close(ctx) // first, because its requests in flight need the nodes
	}
	return errors.Join(err, cluster.Close(ctx))
}

// waitForStopSignal returns when a signal other than SIGHUP arrives, or when ctx is done. Until
// then, it sends a request to reloads for each SIGHUP, unless a request is already waiting there.
func waitForStopSignal(ctx context.Context, signals <-chan os.Signal, reloads chan<- struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case sig := <-signals:
			if sig != syscall.SIGHUP {
				return
			}
		}
		select {
		case reloads <- struct{}{}:
		default:
		}
	}
}

// startDevRouter starts a router for the cluster, and waits until it accepts requests. The router
// has the same client limits and timeouts as the nodes.
func startDevRouter(ctx context.Context, cluster *vegadb.DevCluster, cfg *vegadb.DevConfig) (*app.Router, error) {
	addr := func(offset int) string {
		if cfg.Port == 0 {
			return "127.0.0.1:0"
		}
		return fmt.Sprintf("127.0.0.1:%d", cfg.Port+offset)
	}
	s := config.DefaultRouter()
	s.Cluster = strings.Join(cluster.Addrs(), ",")
	s.RequestTimeout = cfg.Node.ProxyTimeout
	s.Front = cfg.Node.Settings
	s.Front.Addr = addr(devRouterOffset)
	if s.Front.AdminAddr != "" {
		s.Front.AdminAddr = addr(devRouterOffset + 1)
	}
	router, err := app.StartRouter(app.RouterOptions{
		Settings: s, Budget: cfg.Node.Budget, ProcessMetrics: process.WriteMetrics,
		Logger: cfg.Node.Logger.With("server", "router"),
	})
	if err != nil {
		return nil, err
	}
	for state := router.State(); !state.Ready; state = router.State() {
		if !timeutil.Sleep(ctx, 20*time.Millisecond) {
			return nil, errors.Join(errors.New(cmp.Or(state.What, state.Reason)), router.Close(ctx))
		}
	}
	return router, nil
}

// devPort returns the port of addr, which becomes the first node's client port. The host must be a
// loopback address.
func devPort(addr string) (int, error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return 0, err
	}
	if host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return 0, fmt.Errorf("--dev requires a loopback address, but the address is %s", addr)
	}
	return strconv.Atoi(text)
}

// writeDevBanner prints the addresses, where the data is stored, and commands to try. router is nil
// if there is no router.
func writeDevBanner(env *Env, c config.Server, dev devOptions, cluster *vegadb.DevCluster, router *app.Router,
	elapsed time.Duration,
) {
	w := env.Stdout
	for _, node := range cluster.Nodes() {
		fmt.Fprintf(w, "  %-8s %s", node.Facts().Node.Name, node.Addr())
		if a := node.TLSAddr(); a != "" {
			fmt.Fprintf(w, ", TLS %s", a)
		}
		if a := node.RedisClusterAddr(); a != "" {
			fmt.Fprintf(w, ", Redis Cluster %s", a)
		}
		if a := node.AdminAddr(); a != "" {
			fmt.Fprintf(w, ", %s%s", c.AdminScheme(), a)
		}
		fmt.Fprintf(w, ", peers %s\n", node.PeerAddr())
	}
	entry := cluster.Nodes()[0].Addr() // the address that the examples use
	if router != nil {
		entry = router.Addr()
		fmt.Fprintf(w, "  router   %s, which forwards each request to the leader of its key\n", entry)
	}
	fmt.Fprintf(w, "  ports    any node's first port serves all keys\n")
	if dev.keep {
		fmt.Fprintf(w, "  files    %s\n", c.DataDir)
	} else {
		fmt.Fprintf(w, "  files    temporary; use --data-dir to keep them\n")
	}
	replicas := min(c.Replicas, len(cluster.Nodes()))
	partitions := cluster.Nodes()[0].Facts().Node.Partitions
	if partitions > 1 {
		fmt.Fprintf(w, "  keys     spread over %d partitions, each on %s\n", partitions, status.CountOf(replicas, "node"))
	} else if c.Partitions == 0 {
		fmt.Fprintf(w, "  keys     in one partition, which is fastest; --dev 5 spreads them over the nodes\n")
	}
	fmt.Fprintf(w, "  promise  writes are on disk on %d of %s before they are acknowledged (fsync %s)\n",
		replicas/2+1, status.CountOf(replicas, "node"), c.Fsync)
	fmt.Fprintf(w, "Ready after %s.", elapsed.Round(time.Millisecond))
	client := writeExamples(w, entry, true)
	if partitions > 1 {
		fmt.Fprintf(w, "To see how keys are distributed over the nodes:\n"+
			"  %s locate greeting user:1 user:2\n  %s cluster partitions\n", client, client)
	}
}
