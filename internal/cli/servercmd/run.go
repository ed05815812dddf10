package servercmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/cli/redisconf"
	"github.com/prakashpandey/vegadb/internal/recovery/backup/s3"
	"github.com/prakashpandey/vegadb/internal/server/adminport/process"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// supervisor manages a node from its launch until it has shut down.
type supervisor struct {
	env          *Env
	settings     config.Server
	logger       *slog.Logger
	node         Node
	shutdown     chan struct{} // signaled when a client sends SHUTDOWN
	earlySignals []os.Signal   // signals that arrived during the launch
	redis        *redisconf.Result
	dumpFile     *dumpfile.File // set by the launch; nil unless the server runs in Redis's place
}

// runServer runs a node until a signal, a SHUTDOWN command or a failure stops it. cfg holds the
// settings and the data to import, and from holds the settings' origins. file is the path of the
// configuration file, or "" if there is none. redis holds the converted Redis arguments.
func runServer(env *Env, cfg vegadb.Config, from config.Origins, file string, redis *redisconf.Result) error {
	c := cfg.Settings
	logger, level := commandline.NewLogger(env.Stderr, &c)
	r := &supervisor{env: env, settings: c, logger: logger, shutdown: make(chan struct{}, 1), redis: redis}
	if cfg.DumpFile != nil {
		cfg.DumpFile.OnCreate = func(f *dumpfile.File) { r.dumpFile = f }
	}
	started := time.Now()
	cfg.Budget = env.newBudget(&c, logger)
	// The budget's goroutine reads the heap limit from heap, which OnSettings updates when settings
	// change. Start runs now, and the function that stops it is deferred.
	var heap atomic.Int64
	heap.Store(c.HeapBytes())
	defer cfg.Budget.Start(heap.Load)()
	cfg.Settings = c
	cfg.ObjectStore = s3.Open
	cfg.StartTraces = otlp.Start
	cfg.Profiles = process.Profiles()
	cfg.ProcessMetrics = process.WriteMetrics
	cfg.OnRewrite = rewriter(file, c, from)
	isFromFile := func(l *redisconf.Line) bool { return l.File != "" }
	if file == "" && slices.ContainsFunc(redis.Lines, isFromFile) {
		cfg.OnRewrite = func(*config.Server) error { return errRedisFile }
	}
	cfg.Logger = logger
	cfg.OnFatal = env.fatal
	cfg.OnShutdown = func() { timeutil.Signal(r.shutdown) }
	// Report readiness to systemd while the node waits for its peers. Otherwise systemctl start
	// would block, and an operator could not start the nodes one after another.
	cfg.OnWaitForCluster = func() {
		commandline.NotifyReady(env.Environ, logger, "waiting for the other nodes listed in --join")
	}
	cfg.OnSettings = func(_, now *config.Server) error {
		level.Set(config.SlogLevel(now.LogLevel))
		heap.Store(now.HeapBytes())
		return nil
	}
	node, err := r.launch(cfg)
	if errors.Is(err, errStopped) {
		return nil
	}
	if err != nil {
		return err
	}
	r.node = node
	commandline.LogBudget(logger, cfg.Budget)
	if c.LogFormat == "text" {
		writeBanner(env.Stdout, c, node)
	} else {
		logger.Info("listening", "version", vegadb.Build(), "addr", node.Addr(), "admin_addr", node.AdminAddr(),
			"data_dir", c.DataDir, "in_memory", c.InMemory, "fsync", c.Fsync)
	}
	return r.loop(started)
}

// newBudget returns the process's memory budget and logs the limits derived from it.
func (env *Env) newBudget(c *config.Server, logger *slog.Logger) *footprint.Budget {
	budget := commandline.NewBudget(env.ReadFile, logger)
	if ceiling, _ := budget.Ceiling(); ceiling.Dedicated {
		logger.Info("the default limits are derived from the cgroup's memory limit", "cgroup_limit", ceiling.Hard,
			"memory_limit", c.MemoryLimit, "max_value_bytes", c.MaxValueBytes)
	}
	if maxData := budget.MaxData(); c.MemoryLimit > maxData {
		logger.Warn("memory-limit does not fit in the memory budget, so the node will fill up sooner: "+
			"lower memory-limit, or give the container or machine more memory", "most_data", maxData)
	}
	return budget
}

// errStopped is returned by launch if a signal interrupts startup.
var errStopped = errors.New("stopped during startup")

// startGrace is how long startup may continue after a shutdown signal. Startup usually finishes
// within this time, which allows the node to shut down gracefully.
const startGrace = time.Second

// launch starts the node while watching for signals. Startup can take a long time, for example when
// the node has to wait for a member of the cluster that it is joining. After a shutdown signal,
// launch waits at most startGrace and then returns errStopped. The process then exits without
// closing the node, just as if it had been killed.
func (r *supervisor) launch(c vegadb.Config) (Node, error) {
	type outcome struct {
		node Node
		err  error
	}
	launched := make(chan outcome, 1)
	go func() {
		node, err := r.env.Launch(c)
		launched <- outcome{node, err}
	}()
	var grace <-chan time.Time // nil until a shutdown signal arrives
	for {
		select {
		case o := <-launched:
			return o.node, o.err
		case sig := <-r.env.Signals:
			r.earlySignals = append(r.earlySignals, sig)
			if sig != syscall.SIGHUP && grace == nil {
				grace = time.After(startGrace)
			}
		case <-grace:
			r.logger.Info("stopped during startup")
			return nil, errStopped
		}
	}
}

// loop is the server's main loop. It reports progress while the node loads its data, and handles
// signals. It returns once the node has been shut down by a signal or a SHUTDOWN command, or has
// failed to load.
func (r *supervisor) loop(started time.Time) error {
	loaded := make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { loaded <- r.node.WaitReady(ctx) }()

	progress := newProgressLine(r.env.Stderr, r.env.StderrIsTerminal, r.logger)
	defer progress.end()
	for _, sig := range r.earlySignals {
		if stopped, err := r.handle(sig); stopped {
			return err
		}
	}
	for {
		select {
		case err := <-loaded:
			progress.end()
			if err != nil {
				return errors.Join(err, r.node.Close(ctx))
			}
			loaded = nil
			commandline.NotifyReady(r.env.Environ, r.logger, "running")
			if r.settings.LogFormat == "text" {
				writeReady(r.env.Stdout, r.settings, r.node, time.Since(started))
			}
		case <-progress.tick:
			progress.show(r.node.Progress())
		case <-r.shutdown:
			return r.stop("a client's SHUTDOWN")
		case sig := <-r.env.Signals:
			if sig != syscall.SIGHUP {
				progress.end()
			}
			if stopped, err := r.handle(sig); stopped {
				return err
			}
		}
	}
}

// handle acts on a signal, and reports whether it has stopped the node.
//
// Redis keeps running if it cannot write its snapshot file, because it would lose data. That
// applies here only to an in-memory node. Any other node stops, and reports the outdated file in
// its exit code, instead of waiting to be killed.
func (r *supervisor) handle(sig os.Signal) (stopped bool, err error) {
	if sig == syscall.SIGHUP {
		commandline.Reload(r.logger, r.node.Reload)
		return false, nil
	}
	options := r.redis.OnTerminate
	if sig == syscall.SIGINT {
		options = r.redis.OnInterrupt
	}
	// The time for this save depends on the amount of data, so shutdown-timeout does not include it.
	err = commandline.UntilSecondSignal(r.env.Signals, func(ctx context.Context) error {
		return r.dumpFile.SaveForShutdown(ctx, options, 0)
	})
	if errors.Is(err, commandline.ErrSecondSignal) {
		return true, fmt.Errorf("%w; Redis would find old data, but %s", err, durabilityNote)
	}
	if err != nil && r.settings.InMemory {
		r.logger.Error("the server keeps running, because its data is not saved; to discard the data, " +
			"send SHUTDOWN NOSAVE")
		return false, nil
	}
	if err != nil {
		err = fmt.Errorf("the data directory has every write, but Redis would find old data: %w", err)
	}
	return true, errors.Join(err, r.stop(sig.String()))
}

const durabilityNote = "writes acknowledged with fsync always are on disk"

// stop shuts the node down gracefully. A second signal makes it return immediately.
func (r *supervisor) stop(reason string) error {
	s := commandline.Stop{
		Timeout: r.settings.ShutdownTimeout, Signals: r.env.Signals, Logger: r.logger,
		SignalNote: durabilityNote, TimeoutNote: "; " + durabilityNote,
	}
	return s.Run(reason, r.node.Close)
}

// fatal prints an unrecoverable error and terminates the process.
func (env *Env) fatal(err error) {
	if !errors.Is(err, auth.ErrOpenCluster) {
		err = fmt.Errorf("stopped, because continuing could lose data: %w", err)
	}
	fmt.Fprintf(env.Stderr, "vega-server: %s\n", commandline.OneLine(err.Error()))
	env.Flush()
	env.Exit(1)
}
