package console

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/base/theme"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/adminport"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

const (
	// requestsPerMinute is the rate limit for requests from one address. An open page makes about
	// 150 requests per minute.
	requestsPerMinute = 1200
	// maxRequestBytes is the default limit on the size of a request body.
	maxRequestBytes = 64 << 10
)

// Options configure a Console.
type Options struct {
	Commands *command.Table
	Source   adminport.Source
	Access   func() string // returns the current console setting, such as config.ConsoleNone
	// Connect returns a connection that executes RESP commands on this node as the given user.
	Connect func(user *auth.User, from netip.AddrPort) net.Conn
	// Admin executes an admin request and returns the reply. Both are encoded as JSON. by is nil
	// when the console fetches the cluster status.
	Admin func(ctx context.Context, by *auth.User, request []byte) ([]byte, error)
	// Backup writes a backup of the whole cluster to w as a tar archive.
	Backup func(ctx context.Context, w io.Writer) error
	// History returns the most recent changes to a key, as a value that can be encoded as JSON. It
	// does not check permissions.
	History func(ctx context.Context, database int, key []byte) (any, error)
	// QueryPeers sends a request to [Console.Report] on every other node and returns the replies,
	// keyed by node ID. It may be nil.
	QueryPeers func(ctx context.Context, request []byte) map[string][]byte
	// ScanMemory scans the keys that user may read. It calls send periodically with a partial
	// report, and once more with the final report.
	ScanMemory func(ctx context.Context, user *auth.User, wanted keystats.Request, send func(report any) error) error
	// FreeDisk returns the free space, in bytes, on the disk that holds the data directory. It may
	// be nil.
	FreeDisk func() (uint64, error)
	// ErrorTexts, Audited, HotKeys and SlowRequests return the server's recent error messages,
	// audit events, hot keys and slow requests.
	ErrorTexts   func() []metrics.ErrorText
	Audited      func(since int64) []metrics.Event
	HotKeys      func() []keysample.Key
	SlowRequests func(context.Context, *auth.User) (wire.SlowRequests, error)
	// Top and DisconnectClient are the methods of session.Admin that serve the Clients page.
	Top              func(context.Context, *auth.User) (wire.Top, error)
	DisconnectClient func(context.Context, wire.ClientGroup) (closed int, missed []wire.TopServer)

	Logger *slog.Logger
	Clock  func() time.Time // defaults to time.Now
}

// A Console serves the web console's static files and the JSON API that its page calls. The package
// documentation lists the endpoints and explains access control.
type Console struct {
	opts     Options
	mux      http.ServeMux
	recorder *Recorder
	requests *auth.Limiter // rate limit per address
	running  chan struct{} // semaphore for requests that execute commands
	scanning chan struct{} // semaphore for memory scans
	sending  sync.Mutex    // held while a backup is being sent
	cache    statusCache
	edits    recentEdits
	cancel   context.CancelFunc
	done     sync.WaitGroup

	searchingLog chan struct{} // semaphore that allows one change log search at a time
	downloads    downloads
}

//go:embed page
var page embed.FS

// New returns a Console and starts recording the node's statistics. Call Close to stop.
func New(o Options) *Console {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	c := &Console{
		opts: o,

		recorder: newRecorder(o.Source, o.Clock),
		requests: auth.NewLimiter(requestsPerMinute, o.Clock, nil),
		running:  make(chan struct{}, maxConnections),

		searchingLog: make(chan struct{}, 1),
		scanning:     make(chan struct{}, maxScans),
	}
	c.recorder.freeDisk = o.FreeDisk
	for pattern, serve := range map[string]http.HandlerFunc{
		"GET /console/live":          c.live,
		"GET /console/cluster":       c.requireStatistics(c.cluster),
		"GET /console/activity":      c.requireStatistics(c.activity),
		"GET /console/slow":          c.slow,
		"GET /console/clients":       c.clients,
		"POST /console/disconnect":   c.disconnect,
		"POST /console/keys":         c.keys,
		"POST /console/locate":       c.requireStatistics(c.locate),
		"POST /console/pipeline":     c.pipeline,
		"POST /console/edit":         c.edit,
		"POST /console/editable":     c.editable,
		"POST /console/memory":       c.memory,
		"POST /console/review":       c.review,
		"POST /console/command":      c.command,
		"POST /console/consequences": c.consequences,
		"POST /console/admin":        c.admin,
		"POST /console/backup":       c.backup,
		"POST /console/history":      c.history,

		"POST /console/downloads":          c.createDownload,
		"GET /console/downloads/{id}":      c.downloadState,
		"GET /console/downloads/{id}/file": c.downloadFile,
	} {
		c.mux.Handle(pattern, serve)
	}

	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.done.Go(func() { c.recorder.run(ctx) })
	return c
}

// Close stops recording statistics.
func (c *Console) Close() {
	c.cancel()
	c.done.Wait()
}

// policy is the Content-Security-Policy. It allows the page to load only its own files.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
	"connect-src 'self'; form-action 'none'; base-uri 'none'; frame-ancestors 'none'"

// ServeFile serves the page and its files. It implements adminport.Console.
func (c *Console) ServeFile(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", policy)
	switch name := strings.TrimPrefix(r.URL.Path, "/console/"); name {
	case "/":
		http.ServeFileFS(w, r, page, "page/index.html")
	case "page/theme.css":
		w.Header().Set("Content-Type", "text/css; charset=utf-8")
		w.Write(theme.CSS)
	default:
		http.ServeFileFS(w, r, page, name)
	}
}

// userKey is the context key for a request's authenticated user.
type userKey struct{}

// ServeUser handles a request from an authenticated user. It implements adminport.Console.
func (c *Console) ServeUser(w http.ResponseWriter, r *http.Request, user *auth.User) {
	if err := c.requests.Take(addressOf(r).Addr()); err != nil {
		w.Header().Set("Retry-After", "1")
		http.Error(w, "too many requests from this address; the limit is "+
			strconv.Itoa(requestsPerMinute)+" per minute", http.StatusTooManyRequests)
		return
	}
	c.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), userKey{}, user)))
}

// requireStatistics wraps next so that it serves only users who may see the cluster's state.
func (c *Console) requireStatistics(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if user := userOf(r); !c.permissions(user).Statistics {
			http.Error(w, user.Deny(r.URL.Path, auth.Statistics).Error(), http.StatusForbidden)
			return
		}
		next(w, r)
	}
}

func userOf(r *http.Request) *auth.User { return r.Context().Value(userKey{}).(*auth.User) }

// addressOf returns the client's address, or the zero value if it is unknown.
func addressOf(r *http.Request) netip.AddrPort {
	addr, _ := netip.ParseAddrPort(r.RemoteAddr)
	return addr
}

// Permissions describes what a user may do in the console. The page hides the controls for
// everything else.
type Permissions struct {
	User          string `json:"user"`
	Administrator bool   `json:"administrator"` // according to the ACL, regardless of the console setting
	Statistics    bool   `json:"statistics"`    // may see charts, events and the state of the cluster
	Clients       bool   `json:"clients"`       // may see some part of the Clients page
	History       bool   `json:"history"`       // may read the change log
	MemoryScan    bool   `json:"memoryScan"`    // may measure the memory usage of all keys
	Read          bool   `json:"read"`          // may browse keys and run read commands
	Write         bool   `json:"write"`         // may run write commands
	Admin         bool   `json:"admin"`         // may change the cluster
	Disconnect    bool   `json:"disconnect"`    // may disconnect clients
	Backup        bool   `json:"backup"`
}

// permissions combines the user's ACL rules with the "console" setting, which can restrict them
// further.
func (c *Console) permissions(user *auth.User) Permissions {
	access := c.opts.Access()
	return Permissions{
		User:          user.Name,
		Administrator: user.MayAdmin(),
		Statistics:    user.May(auth.Statistics),
		Clients:       user.May(auth.Statistics) || user.May(auth.ListClients),
		History:       request.MayReadPast(user),
		MemoryScan:    request.AuthorizeMemoryScan(user) == nil,
		Read:          access != config.ConsoleNone,
		Write:         access == config.ConsoleWrite && user.MayWrite(),
		Admin:         access == config.ConsoleWrite && user.MayAdmin(),
		Disconnect:    access == config.ConsoleWrite && user.MayAdmin() && user.May(auth.KillClients),
		Backup:        access != config.ConsoleNone && user.MayAdmin(),
	}
}

// Live is the reply to /console/live. For a user who may not see statistics, Facts only identifies
// the node, and About and Reports are empty.
type Live struct {
	Permissions Permissions        `json:"rights"`
	AccessSince uint64             `json:"access_since"` // see auth.User.AccessSince
	Facts       stats.Facts        `json:"facts"`        // excluding command and cluster statistics
	State       string             `json:"state"`
	About       [][2]string        `json:"about"`   // label and value pairs
	Reports     map[string]*Report `json:"reports"` // keyed by node ID; omits nodes that did not respond
	Types       []TypeView         `json:"types"`
	Advice      string             `json:"advice,omitempty"` // how to allow changes, if they are disabled
}

// live serves /console/live. It responds with the samples and events from all nodes. A query
// parameter of the form ID=MS omits the data that node ID recorded up to the Unix time MS, in
// milliseconds, which the page already has.
func (c *Console) live(w http.ResponseWriter, r *http.Request) {
	request := reportRequest{Since: map[string]int64{}}
	for id, values := range r.URL.Query() {
		// An invalid time becomes 0, which requests all of the node's data.
		request.Since[id], _ = strconv.ParseInt(values[0], 10, 64)
	}
	user := userOf(r)
	state := c.opts.Source.State()
	reply := Live{
		Permissions: c.permissions(user), AccessSince: user.AccessSince(),
		State: adminport.Describe(state), Types: c.typeViews(),
	}
	if c.opts.Access() != config.ConsoleWrite {
		reply.Advice = c.readOnlyError().Error()
	}
	if reply.Permissions.Statistics {
		reply.Reports = c.reports(r, &request)
		reply.Facts = c.recorder.lastFacts()
		reply.About = adminport.About(reply.Facts, c.opts.Clock())
		reply.Facts.Commands = nil
		reply.Facts.Cluster = nil
		reply.Facts.Log.Fsync = stats.Histogram{}
		reply.Facts.State = state
	} else {
		node := c.recorder.lastFacts().Node
		reply.Facts.Node = stats.Node{Name: node.Name, NodeID: node.NodeID, Addr: node.Addr}
	}
	writeJSON(w, reply)
}

// readJSON decodes a JSON request body of at most maxBytes bytes into dst. On failure, it writes an
// error response and returns false.
//
// Requiring the JSON content type also defends against cross-site request forgery in browsers that
// do not report a request's origin, because another site cannot send this content type without a
// CORS preflight.
func readJSON(w http.ResponseWriter, r *http.Request, dst any, maxBytes int64) bool {
	if r.Header.Get("Content-Type") != "application/json" {
		http.Error(w, "the body must be application/json", http.StatusUnsupportedMediaType)
		return false
	}
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBytes))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(dst)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		http.Error(w, "the request exceeds the console's limit of "+strconv.FormatInt(maxBytes>>10, 10)+
			" KiB; use vega-client or redis-cli instead", http.StatusRequestEntityTooLarge)
	} else if err != nil {
		http.Error(w, "invalid JSON in the request body: "+err.Error(), http.StatusBadRequest)
	}
	return err == nil
}

func writeJSON(w http.ResponseWriter, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(body)
}
