package routercmd

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/server/adminport/process"
)

// run starts a router and blocks until a signal shuts it down. SIGHUP only reloads the router's
// files. If the cluster is replaced, run returns an error, so that the supervisor restarts the
// router.
func run(env *Env, s config.Router) error {
	logger, _ := commandline.NewLogger(env.Stderr, &s.Front)
	budget := commandline.NewBudget(env.ReadFile, logger)
	// Start the memory budget now, and defer the function that stops it.
	defer budget.Start(s.HeapBytes)()
	replaced := make(chan error, 1)
	r, err := env.Start(app.RouterOptions{
		Settings: s, Budget: budget, Logger: logger, Profiles: process.Profiles(), ProcessMetrics: process.WriteMetrics,
		OnReplaced: func(err error) { replaced <- err },
	})
	if err != nil {
		return err
	}
	commandline.LogBudget(logger, budget)
	if s.Front.LogFormat == "text" {
		writeBanner(env.Stdout, &s, r)
	} else {
		logger.Info("listening",
			"version", version.Build(), "addr", r.Addr(), "admin_addr", r.AdminAddr(), "cluster", s.Cluster)
	}
	commandline.NotifyReady(env.Environ, logger, "running")
	stop := commandline.Stop{
		Timeout: s.Front.ShutdownTimeout, Signals: env.Signals, Logger: logger,
		SignalNote: "clients with requests in flight will not learn their outcome",
	}
	for {
		select {
		case err := <-replaced:
			err = fmt.Errorf("restart this router to serve the cluster that has replaced the old one: %w", err)
			return errors.Join(err, stop.Run("the cluster was replaced", r.Close))
		case sig, ok := <-env.Signals:
			if !ok {
				return stop.Run("signal channel closed", r.Close)
			}
			if sig != syscall.SIGHUP {
				return stop.Run(sig.String(), r.Close)
			}
			commandline.Reload(logger, r.Reload)
		}
	}
}

// writeBanner prints the startup banner, which shows the router's and the cluster's addresses.
func writeBanner(w io.Writer, s *config.Router, r Router) {
	fmt.Fprintf(w, "VegaDB router %s\n", version.Build())
	fmt.Fprintf(w, "  data     %s (native protocol and RESP%s)\n", r.Addr(), s.Front.ClientTLS())
	if a := r.TLSAddr(); a != "" {
		fmt.Fprintf(w, "  tls      %s (native protocol and RESP, over TLS)\n", a)
	}
	if a := r.AdminAddr(); a != "" {
		fmt.Fprintf(w, "  admin    http://%s\n", a)
	}
	cluster := s.Cluster
	if s.UsesTLS() {
		cluster += " (TLS)"
	}
	fmt.Fprintf(w, "  cluster  %s\n", cluster)
	fmt.Fprintln(w, "  users    same as the cluster")
	if _, port, err := net.SplitHostPort(r.Addr()); err == nil && !s.Front.AddrRequiresTLS() && s.ClusterUser == "" {
		fmt.Fprintf(w, "Press Ctrl-C to stop. To connect:\n  redis-cli -p %s\n", port)
	}
}
