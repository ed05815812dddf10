package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

const (
	maxConnections = 128
	maxHeaderBytes = 16 << 10

	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	writeTimeout  = 90 * time.Second // a CPU profile takes 30 s by default
	idleTimeout   = 30 * time.Second
)

// Options configure the admin server.
type Options struct {
	State          func() stats.State
	Stats          func() any    // the body of /api/v1/stats
	Metrics        Collector     // in addition to those of Go and the process
	Console        Console       // the page for people; nil: they get Stats
	Hosts          []string      // names that requests may use besides localhost and IP addresses
	Users          *auth.Users   // nil: everybody may look
	Limiter        *auth.Limiter // nil: failed logins are not limited
	DebugEndpoints bool          // serve /debug/pprof
	TLS            *tls.Config   // nil: plain HTTP
	Logger         *slog.Logger
}

// Console serves the page for people at / and everything below /console/.
type Console interface {
	// ServeUser answers a request of a user that has logged in, or of default if that needs no password.
	ServeUser(w http.ResponseWriter, r *http.Request, user *auth.User)
}

// HTTP is a running admin server.
type HTTP struct {
	server *http.Server
	done   chan struct{} // closed when Serve has returned
	err    error         // set before done is closed
}

// Serve starts to serve on ln and returns immediately. Close stops it and closes ln.
func Serve(ln net.Listener, o Options) *HTTP {
	h := &HTTP{
		server: &http.Server{
			Handler:           newHandler(o),
			ReadHeaderTimeout: headerTimeout,
			ReadTimeout:       readTimeout,
			WriteTimeout:      writeTimeout,
			IdleTimeout:       idleTimeout,
			MaxHeaderBytes:    maxHeaderBytes,
			ConnState:         limitConnections(),
			ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
		},
		done: make(chan struct{}),
	}

	if o.TLS != nil {
		ln = tls.NewListener(ln, o.TLS)
	}
	go func() {
		defer close(h.done)
		err := h.server.Serve(ln)
		if !errors.Is(err, http.ErrServerClosed) {
			h.err = err
			o.Logger.Error("the admin server has ended", "error", err)
		}
	}()
	return h
}

// Close stops accepting connections and waits for requests until ctx ends. Then it closes the remaining
// ones.
func (h *HTTP) Close(ctx context.Context) error {
	err := h.server.Shutdown(ctx)
	if err != nil {
		err = h.server.Close() // only long requests such as profiles are left
	}
	<-h.done
	return errors.Join(err, h.err)
}

// limitConnections returns a hook for http.Server that closes each new connection above maxConnections, so that the
// open ones continue to work.
func limitConnections() func(net.Conn, http.ConnState) {
	var open atomic.Int64
	return func(conn net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			if open.Add(1) > maxConnections {
				conn.Close()
			}
		case http.StateClosed, http.StateHijacked:
			open.Add(-1)
		}
	}
}

// Source provides the information: the running node. Its methods are called from many goroutines, also
// while the node is loading.
type Source interface {
	Facts() stats.Facts
	State() stats.State
}
