package adminport

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// handler routes and authorizes requests to the admin port. The package documentation lists the
// paths and the permissions they require.
type handler struct {
	opts    Options
	mux     http.ServeMux
	scrapes chan struct{} // holds one element for each request for /metrics that is in progress

	sessions sessions
}

// newStartupHandler returns a handler for a process that has neither statistics nor users yet.
func newStartupHandler(state stats.State) *handler {
	h := &handler{opts: Options{State: func() stats.State { return state }}}
	h.mux.HandleFunc("GET /healthz", h.health)
	h.mux.HandleFunc("/", h.ready) // responds with 503 Service Unavailable
	return h
}

func newHandler(o Options) *handler {
	h := &handler{opts: o, scrapes: make(chan struct{}, maxScrapes)}
	h.mux.HandleFunc("GET /healthz", h.health)
	h.mux.HandleFunc("GET /readyz", h.ready)
	h.mux.Handle("GET /metrics", h.guard(auth.Statistics, h.metrics))
	h.mux.Handle("GET /api/v1/stats", h.guard(auth.Statistics, h.stats))
	if o.Console != nil {
		h.routeConsole()
	} else {
		h.mux.Handle("GET /{$}", h.guard(auth.Statistics, h.stats))
	}
	if o.Profiles != nil {
		h.mux.Handle("GET /debug/pprof/", h.guardData(h.guard(auth.Administer, o.Profiles.ServeHTTP)))
	}
	return h
}

// routeConsole adds the console's paths. Its files contain no data and include the login form, so
// they do not require a login.
func (h *handler) routeConsole() {
	h.sessions = sessions{users: h.opts.Users, clock: time.Now, byID: map[sessionID]*session{}}
	// Reject changes that come from other sites, because a browser attaches credentials to them.
	var sameOrigin http.CrossOriginProtection
	for pattern, serve := range map[string]http.HandlerFunc{
		"GET /{$}":                h.opts.Console.ServeFile, // only the root path
		"GET /console/page/":      h.opts.Console.ServeFile,
		"GET /console/session":    h.describeSession,
		"POST /console/session":   h.signIn,
		"DELETE /console/session": h.signOut,
		"/console/":               h.serveConsole,
	} {
		h.mux.Handle(pattern, h.guardData(h.guardHost(sameOrigin.Handler(serve))))
	}
}

// ServeHTTP implements http.Handler.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Cache-Control", "no-store")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
	if h.opts.Buffers == nil {
		h.mux.ServeHTTP(w, r)
		return
	}
	serveWithMemory(h.opts.Buffers, &h.mux, w, r)
}

// guardData wraps next, which exposes data, so that it serves only connections that are as well
// protected as the client port. It runs before the login, so a browser does not ask for a password.
func (h *handler) guardData(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hasCertificate := r.TLS != nil && len(r.TLS.VerifiedChains) > 0
		// If certificates are the only credentials, the console is limited to statistics instead.
		usesPasswords := h.opts.Users != nil && h.opts.Users.Anonymous(netip.Addr{}) == nil
		switch {
		case h.opts.RequireCertificate && usesPasswords && !hasCertificate:
			http.Error(w, "like the client port, this page requires a client certificate: set admin-tls, "+
				"and install the certificate in your browser", http.StatusForbidden)
		case h.opts.RequireTLS && r.TLS == nil && !remoteAddr(r).Unmap().IsLoopback():
			http.Error(w, "like the client port, this page requires TLS: set admin-tls", http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// guardHost wraps next so that it serves only requests that use an allowed host name.
func (h *handler) guardHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !h.allowsHost(r.Host) {
			http.Error(w,
				fmt.Sprintf("the request's host name is not allowed; use an IP address, or add the name to "+
					"the admin-hosts setting (%.100q)",
					r.Host),
				http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// guard wraps next so that it serves only requests that use an allowed host name and come from a
// user who may perform action.
func (h *handler) guard(action auth.Action, next http.HandlerFunc) http.Handler {
	return h.guardHost(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, err := h.login(r, action)
		switch {
		case err != nil:
			h.rejectLogin(w, err)
		case !user.May(action):
			http.Error(w, user.Deny(r.URL.EscapedPath(), action).Error(), http.StatusForbidden)
		default:
			h.serveAs(user, w, r, func(w http.ResponseWriter, r *http.Request, _ *auth.User) { next(w, r) })
		}
	}))
}

// rejectLogin responds to a request that could not be authenticated.
func (h *handler) rejectLogin(w http.ResponseWriter, err error) {
	var limited *auth.LimitedError
	switch {
	case err == auth.ErrLoading:
		http.Error(w, h.loadingText(), http.StatusServiceUnavailable)
	case errors.As(err, &limited):
		w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(limited.RetryAfter.Seconds()))))
		http.Error(w, limited.Error(), http.StatusTooManyRequests)
	case err == errSignIn:
		// Without a challenge, the browser leaves it to the page to ask for a password.
		http.Error(w, err.Error(), http.StatusUnauthorized)
	default:
		w.Header().Set("WWW-Authenticate", `Basic realm="VegaDB", charset="UTF-8"`)
		http.Error(w, "a user name and password are required (HTTP basic authentication)",
			http.StatusUnauthorized)
	}
}

// loadingText explains why the users are not known.
func (h *handler) loadingText() string {
	if h.opts.State().Reason == wire.RemovedText {
		// The node was removed from its cluster, so it will never finish loading the users.
		return wire.RemovedText
	}
	return auth.ErrLoading.Text
}

// remoteAddr returns the client's IP address, or the zero value if it is unknown.
func remoteAddr(r *http.Request) netip.Addr {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr)
	return remote.Addr()
}

// serveAs calls next on behalf of user. If the user's permissions change while a long request such
// as a backup is running, the request is canceled.
func (h *handler) serveAs(
	user *auth.User, w http.ResponseWriter, r *http.Request, next func(http.ResponseWriter, *http.Request, *auth.User),
) {
	if users := h.opts.Users; users != nil {
		began := time.Now()
		// While returns a context that is canceled once the condition no longer holds.
		ctx, cancel := users.While(r.Context(), func() bool { return !users.Outdated(user, began) })
		defer cancel()
		r = r.WithContext(ctx)
	}
	next(w, r, user)
}

// allowsHost reports whether a request may use the given Host header. The check defends against DNS
// rebinding, in which a web page points its own domain name at this address in order to read the
// responses. Such requests carry the attacker's domain name.
func (h *handler) allowsHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.Trim(host, "[]"), ".")
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		// An IP address cannot be rebound. Only HTTP/1.0 clients omit the header, and they are not
		// browsers.
		return true
	}
	return strings.EqualFold(host, "localhost") ||
		slices.ContainsFunc(h.opts.Hosts, func(name string) bool { return strings.EqualFold(name, host) })
}

// login performs basic authentication and returns the user. A request without credentials runs as the
// default user, provided that this user has no password and may perform action. Otherwise login
// returns an error, which makes the browser prompt for credentials.
func (h *handler) login(r *http.Request, action auth.Action) (*auth.User, error) {
	users := h.opts.Users
	if users == nil {
		return auth.Everybody(), nil
	}
	addr := remoteAddr(r)
	// Open means that only the default user exists and has no password, in which case credentials
	// are ignored.
	if name, password, ok := r.BasicAuth(); ok && !users.Open() {
		return users.Login(h.opts.Limiter, addr, name, password)
	}
	if user := users.Anonymous(addr); user.May(action) {
		return user, nil
	}
	// The users have not been loaded yet, so prompting for a password would not help.
	if !users.Known() {
		return nil, auth.ErrLoading
	}
	return nil, auth.ErrWrong // no credentials were checked, so this is not a failed login
}

func (h *handler) health(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintln(w, "ok")
}

// ready serves /readyz. It responds with plain text, or with JSON if the client asks for it.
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

// Describe returns a short description of whether the process is ready to serve clients.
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

// metrics serves /metrics in the Prometheus text format.
func (h *handler) metrics(w http.ResponseWriter, r *http.Request) {
	select {
	case h.scrapes <- struct{}{}:
		defer func() { <-h.scrapes }()
	default:
		http.Error(w, "too many requests for metrics are in progress; try again later", http.StatusServiceUnavailable)
		return
	}
	var text bytes.Buffer
	var err error
	if h.opts.ProcessMetrics != nil {
		err = h.opts.ProcessMetrics(&text)
	}
	for _, family := range h.opts.Metrics.Gather() {
		_, encodeErr := expfmt.MetricFamilyToText(&text, family)
		err = errors.Join(err, encodeErr)
	}
	if err != nil {
		http.Error(w, "cannot collect the metrics: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain)))
	if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Write(text.Bytes())
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	var body bytes.Buffer
	compressed := gzip.NewWriter(&body)
	compressed.Write(text.Bytes())
	compressed.Close()
	w.Write(body.Bytes())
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
