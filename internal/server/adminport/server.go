package adminport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

const (
	maxConnections = 128
	maxScrapes     = 4 // concurrent requests for /metrics
	maxHeaderBytes = 16 << 10

	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	writeTimeout  = 90 * time.Second // long enough for a CPU profile, which takes 30s by default
	idleTimeout   = 30 * time.Second
)

// Options configure the admin server.
type Options struct {
	State   func() stats.State
	Stats   func() any     // returns the body of /api/v1/stats
	Metrics Collector      // served at /metrics
	Console Console        // the web console; if nil, / serves Stats instead
	Hosts   []string       // allowed host names, besides localhost and IP addresses
	Users   *auth.Users    // nil disables authentication
	Limiter *auth.Limiter  // nil disables the limit on failed logins
	Buffers *budget.Budget // pays for the responses; if nil, they are not counted
	// RequireTLS and RequireCertificate describe the client port. They apply to the console and to
	// profiles, which expose data. Loopback connections need TLS only for a certificate.
	RequireTLS, RequireCertificate bool
	// Profiles serves /debug/pprof/, and ProcessMetrics writes additional metrics in the Prometheus
	// text format. Both are optional. The binaries take them from package process.
	Profiles       http.Handler
	ProcessMetrics func(io.Writer) error
}

// Console serves the web console, which consists of / and all paths under /console/.
type Console interface {
	// ServeFile serves / and the files under /console/page/, which do not require a login.
	ServeFile(w http.ResponseWriter, r *http.Request)
	// ServeUser handles a request from an authenticated user, or from the default user if that user
	// has no password. It must check the user's permissions.
	ServeUser(w http.ResponseWriter, r *http.Request, user *auth.User)
}

// HTTP is a running admin server.
type HTTP struct {
	server  *http.Server
	handler atomic.Pointer[handler]
	done    chan struct{} // closed when server.Serve has returned
	err     error         // set before done is closed
}

// Serve starts serving on ln in the background and returns immediately. It uses plain HTTP if config
// is nil. Until Attach is called, it serves only health checks, and reports the given state. Call
// Close to stop the server and close ln.
func Serve(ln net.Listener, config *tls.Config, logger *slog.Logger, starting stats.State) *HTTP {
	h := &HTTP{done: make(chan struct{})}
	h.handler.Store(newStartupHandler(starting))
	h.server = &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			h.handler.Load().ServeHTTP(w, r)
		}),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnState:         limitConnections(),
		ErrorLog:          slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}

	if config != nil {
		ln = tls.NewListener(ln, config)
	}
	go func() {
		defer close(h.done)
		err := h.server.Serve(ln)
		if !errors.Is(err, http.ErrServerClosed) {
			h.err = err
			logger.Error("the admin server stopped unexpectedly", "error", err)
		}
	}()
	return h
}

// Attach makes the server serve all paths, with the data from o.
func (h *HTTP) Attach(o Options) { h.handler.Store(newHandler(o)) }

// Close stops accepting connections and waits for active requests to finish. When ctx is done, it
// closes any connections that remain.
func (h *HTTP) Close(ctx context.Context) error {
	err := h.server.Shutdown(ctx)
	if err != nil {
		err = h.server.Close() // only long requests such as profiles remain
	}
	<-h.done
	return errors.Join(err, h.err)
}

// limitConnections returns an http.Server ConnState hook that enforces maxConnections. It closes
// new connections over the limit, so that existing connections keep working.
func limitConnections() func(net.Conn, http.ConnState) {
	var open atomic.Int64
	return func(conn net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			// A rejected connection is counted too, because the server still reports StateClosed
			// for it.
			if open.Add(1) > maxConnections {
				conn.Close()
			}
		case http.StateClosed, http.StateHijacked:
			open.Add(-1)
		}
	}
}

// Source provides the statistics of a running node. Its methods must be safe for concurrent use,
// and must work while the node is still loading.
type Source interface {
	Facts() stats.Facts
	State() stats.State
}
