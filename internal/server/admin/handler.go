package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// handler routes requests. The package comment lists the paths and the necessary rights.
type handler struct {
	opts Options
	mux  http.ServeMux
}

func newHandler(o Options) *handler {
	h := &handler{opts: o}
	registry := prometheus.NewRegistry()
	registry.MustRegister(o.Metrics, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	metrics := promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4})

	h.mux.HandleFunc("GET /healthz", h.health)
	h.mux.HandleFunc("GET /readyz", h.ready)
	h.mux.Handle("GET /metrics", h.guarded(auth.Statistics, metrics.ServeHTTP))
	h.mux.Handle("GET /api/v1/stats", h.guarded(auth.Statistics, h.stats))
	if o.Console != nil {
		h.mux.Handle("/{$}", h.guardedFor(auth.Statistics, o.Console.ServeUser))
		h.mux.Handle("/console/", h.guardedFor(auth.Statistics, o.Console.ServeUser))
	} else {
		h.mux.Handle("GET /{$}", h.guarded(auth.Statistics, h.stats))
	}
	if o.DebugEndpoints {
		for name, serve := range map[string]http.HandlerFunc{
			"":        pprof.Index,
			"cmdline": pprof.Cmdline,
			"profile": pprof.Profile,
			"symbol":  pprof.Symbol,
			"trace":   pprof.Trace,
		} {
			h.mux.Handle("GET /debug/pprof/"+name, h.guarded(auth.Administer, serve))
		}
	}
	return h
}

// ServeHTTP implements http.Handler.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
	h.mux.ServeHTTP(w, r)
}

// guarded accepts the request of a user with the right to an action.
func (h *handler) guarded(action auth.Action, next http.HandlerFunc) http.Handler {
	return h.guardedFor(action, func(w http.ResponseWriter, r *http.Request, _ *auth.User) { next(w, r) })
}

// guardedFor is like guarded, for a handler that needs to know the user.
func (h *handler) guardedFor(
	action auth.Action, next func(http.ResponseWriter, *http.Request, *auth.User),
) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !h.knows(r.Host) {
			http.Error(w,
				fmt.Sprintf("the host name in the request is not known here: "+
					"use an IP address, or add the name to the setting admin-hosts (%.100q)",
					r.Host),
				http.StatusForbidden)
			return
		}
		user, err := h.login(r, action)
		var limited *auth.LimitedError
		switch {
		case err == nil && user.May(action):
			h.serveAs(user, w, r, next)
		case err == nil:
			http.Error(w, user.Deny(r.URL.EscapedPath(), action).Error(), http.StatusForbidden)
		case err == auth.ErrLoading && h.opts.State().Reason == wire.RemovedText:
			http.Error(w, wire.RemovedText, http.StatusServiceUnavailable)
		case err == auth.ErrLoading:
			http.Error(w, auth.ErrLoading.Text, http.StatusServiceUnavailable)
		case errors.As(err, &limited):
			w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(limited.RetryAfter.Seconds()))))
			http.Error(w, limited.Error(), http.StatusTooManyRequests)
		default:
			w.Header().Set("WWW-Authenticate", `Basic realm="VegaDB", charset="UTF-8"`)
			http.Error(w, "this requires a user name and password (HTTP basic authentication)", http.StatusUnauthorized)
		}
	})
}

// serveAs calls next, and cancels a request that outlasts its user's rights, such as a backup.
func (h *handler) serveAs(
	user *auth.User, w http.ResponseWriter, r *http.Request, next func(http.ResponseWriter, *http.Request, *auth.User),
) {
	if users := h.opts.Users; users != nil {
		began := time.Now()
		ctx, cancel := users.While(r.Context(), func() bool { return !users.Outdated(user, began) })
		defer cancel()
		r = r.WithContext(ctx)
	}
	next(w, r, user)
}

// knows reports whether a request may use this Host header. A web page can point a name of its own to this
// address and then read the responses (DNS rebinding). Its requests carry that name.
func (h *handler) knows(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.Trim(host, "[]"), ".")
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		// only HTTP/1.0 clients, which are no browsers, send none
		return true
	}
	return strings.EqualFold(host, "localhost") ||
		slices.ContainsFunc(h.opts.Hosts, func(name string) bool { return strings.EqualFold(name, host) })
}

// login returns the user of a request. Without a name, that is default if it needs no password and has the
// right to the action. Otherwise the browser has to ask for a login.
func (h *handler) login(r *http.Request, action auth.Action) (*auth.User, error) {
	users := h.opts.Users
	if users == nil {
		return auth.Everybody(), nil
	}
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // zero if it is unknown
	addr := remote.Addr()
	if name, password, ok := r.BasicAuth(); ok && !users.Open() {
		return users.Login(h.opts.Limiter, addr, name, password)
	}
	if user := users.Anonymous(addr); user.May(action) {
		return user, nil
	}
	if !users.Known() {
		return nil, auth.ErrLoading
	}
	return nil, auth.ErrWrong // there was no attempt to log in, so this is not a failure
}

func (h *handler) health(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintln(w, "ok")
}

// ready answers with text, or with JSON if the client accepts it.
func (h *handler) ready(w http.ResponseWriter, r *http.Request) {
	state := h.opts.State()
	code := http.StatusServiceUnavailable
	if state.Ready && !state.Stopping {
		code = http.StatusOK
	} else {
		w.Header().Set("Retry-After", "1")
	}
	if strings.Contains(r.Header.Get("Accept"), "application/json") || r.URL.Query().Get("format") == "json" {
		writeJSON(w, code, struct {
			stats.State
			Percent float64 `json:"percent"`
		}{state, state.Percent()})
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	fmt.Fprintln(w, Describe(state))
}

// Describe says in a few words whether the program can serve clients.
func Describe(s stats.State) string {
	switch {
	case s.Stopping:
		return "stopping"
	case s.Ready:
		return "ready"
	case s.Reason != "":
		return "not ready: " + s.Reason
	case s.Joining:
		return "joining the cluster"
	case s.Total > 0:
		return fmt.Sprintf("loading: %s, %.0f %%", s.What, s.Percent())
	case s.What != "":
		return "loading: " + s.What
	default:
		return "loading"
	}
}

func (h *handler) stats(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, h.opts.Stats())
}

func writeJSON(w http.ResponseWriter, code int, v any) {
	body, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	w.Write(append(body, '\n'))
}
