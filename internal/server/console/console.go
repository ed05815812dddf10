package console

import (
	"context"
	"embed"
	"encoding/json"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/theme"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/admin"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

const (
	// requestsPerMinute is the maximum number of requests from one address. An open page needs about 150.
	requestsPerMinute = 1200
	// maxRequestBytes is the largest body of a request.
	maxRequestBytes = 64 << 10
)

// Options configure a Console.
type Options struct {
	Commands *command.Table
	Source   admin.Source
	Access   func() string // what the console may do now: config.ConsoleNone …
	// Connect returns a connection that executes RESP commands on this node as the user.
	Connect func(user *auth.User, from netip.AddrPort) net.Conn
	// Admin executes an administrative request and returns the reply, both as JSON. by is nil for the status.
	Admin func(ctx context.Context, by *auth.User, request []byte) ([]byte, error)
	// Backup writes a backup of the whole cluster as a tar archive.
	Backup func(ctx context.Context, w io.Writer) error
	// History returns the newest changes of a key, for JSON. It does not check the user's rights.
	History func(ctx context.Context, database int, key []byte) (any, error)
	// AskPeers passes a request to [Console.Report] of the other nodes, and returns the replies by
	// node id. It may be nil.
	AskPeers func(ctx context.Context, request []byte) map[string][]byte
	// ScanMemory scans the keys that a user may read. It sends the report so far from time to time, and at the end.
	ScanMemory func(ctx context.Context, user *auth.User, wanted keystats.Request, send func(report any) error) error
	// FreeDisk returns the free bytes on the disk of the data directory. It may be nil.
	FreeDisk func() (uint64, error)
	// HotKeys, SlowRequests, ErrorTexts and Audited are those of the server.
	ErrorTexts   func() []metrics.ErrorText
	Audited      func(since int64) []metrics.Event
	HotKeys      func() []metrics.HotKey
	SlowRequests func(context.Context, *auth.User) (wire.SlowRequests, error)
	Logger       *slog.Logger
	Clock        func() time.Time // default: time.Now
}

// Console serves the page and its requests.
type Console struct {
	opts     Options
	mux      http.ServeMux
	recorder *Recorder
	requests *auth.Limiter // per address
	running  chan struct{} // requests that execute commands
	scanning chan struct{} // memory scans
	sending  sync.Mutex    // held while a backup is sent
	cache    statusCache
	guard    http.CrossOriginProtection
	cancel   context.CancelFunc
	done     sync.WaitGroup

	searchingLog chan struct{} // the request that searches the change log
}

//go:embed page
var page embed.FS

// New returns a console that records the node's statistics until Close.
func New(o Options) *Console {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	c := &Console{
		opts: o,

		recorder: newRecorder(o.Source, o.Clock),
		requests: auth.NewLimiter(requestsPerMinute, o.Clock, nil),
		running:  make(chan struct{}, commandsAtOnce),

		searchingLog: make(chan struct{}, 1),
		scanning:     make(chan struct{}, scansAtOnce),
	}
	c.recorder.freeDisk = o.FreeDisk
	files, err := fs.Sub(page, "page")
	if err != nil {
		panic(err) // the folder is part of the program
	}
	c.mux.Handle("GET /{$}", http.FileServerFS(files))
	c.mux.Handle("GET /console/", http.StripPrefix("/console", http.FileServerFS(files)))
	c.mux.HandleFunc("GET /console/theme.css", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/css; charset=utf-8")
		w.Write(theme.CSS)
	})
	for pattern, serve := range map[string]http.HandlerFunc{
		"GET /console/live":          c.live,
		"GET /console/cluster":       c.cluster,
		"GET /console/activity":      c.activity,
		"GET /console/slow":          c.slow,
		"POST /console/keys":         c.keys,
		"POST /console/pipeline":     c.pipeline,
		"POST /console/memory":       c.memory,
		"POST /console/command":      c.command,
		"POST /console/consequences": c.consequences,
		"POST /console/admin":        c.admin,
		"POST /console/backup":       c.backup,
		"POST /console/history":      c.history,
	} {
		c.mux.Handle(pattern, serve)
	}

	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.done.Go(func() { c.recorder.run(ctx) })
	return c
}

// Close ends the recording.
func (c *Console) Close() {
	c.cancel()
	c.done.Wait()
}

// policy lets the page load its own files and nothing else.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
	"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

type userKey struct{}

// ServeUser answers a request of a user that has logged in. It implements admin.Console.
func (c *Console) ServeUser(w http.ResponseWriter, r *http.Request, user *auth.User) {
	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	w.Header().Set("Referrer-Policy", "no-referrer")
	if err := c.requests.Take(addressOf(r).Addr()); err != nil {
		w.Header().Set("Retry-After", "1")
		http.Error(w, "too many requests of this address: the console answers "+
			strconv.Itoa(requestsPerMinute)+" per minute", http.StatusTooManyRequests)
		return
	}
	if err := c.guard.Check(r); err != nil {
		http.Error(w, "this request comes from another web page", http.StatusForbidden)
		return
	}
	c.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), userKey{}, user)))
}

func userOf(r *http.Request) *auth.User { return r.Context().Value(userKey{}).(*auth.User) }

// addressOf returns the client's address, or the zero value if it is unknown.
func addressOf(r *http.Request) netip.AddrPort {
	addr, _ := netip.ParseAddrPort(r.RemoteAddr)
	return addr
}

// Rights are what a user may do in the console. The page shows no buttons for anything else.
type Rights struct {
	User          string `json:"user"`
	Administrator bool   `json:"administrator"` // by its rules, whatever the setting console says
	Read          bool   `json:"read"`          // keys and commands that read
	Write         bool   `json:"write"`         // commands that write
	Admin         bool   `json:"admin"`         // changes of the cluster
	Backup        bool   `json:"backup"`
}

func (c *Console) rights(user *auth.User) Rights {
	access := c.opts.Access()
	return Rights{
		User:          user.Name,
		Administrator: user.MayAdmin(),
		Read:          access != config.ConsoleNone,
		Write:         access == config.ConsoleWrite && user.MayWrite(),
		Admin:         access == config.ConsoleWrite && user.MayAdmin(),
		Backup:        access != config.ConsoleNone && user.MayAdmin(),
	}
}

// Live is the reply to /console/live.
type Live struct {
	Rights  Rights             `json:"rights"`
	Facts   stats.Facts        `json:"facts"` // without commands and cluster
	State   string             `json:"state"`
	About   [][2]string        `json:"about"`   // names and texts
	Reports map[string]*Report `json:"reports"` // by node id; nodes that do not answer are missing
	Types   []TypeView         `json:"types"`
	Advice  string             `json:"advice,omitempty"` // how to allow changes, if the console does not
}

// live returns the samples and events of all nodes. A parameter ID=MS leaves out what node ID has
// recorded up to that time.
func (c *Console) live(w http.ResponseWriter, r *http.Request) {
	request := reportRequest{Since: map[string]int64{}}
	for id, values := range r.URL.Query() {
		request.Since[id], _ = strconv.ParseInt(values[0], 10, 64)
	}
	reply := Live{Rights: c.rights(userOf(r)), Types: c.typeViews(), Reports: c.reports(r, &request)}
	if c.opts.Access() != config.ConsoleWrite {
		reply.Advice = c.readOnlyError().Error()
	}
	reply.Facts = c.recorder.lastFacts()
	state := c.opts.Source.State()
	reply.State = admin.Describe(state)
	reply.About = admin.About(reply.Facts, c.opts.Clock())
	reply.Facts.Commands = nil
	reply.Facts.Cluster = nil
	reply.Facts.Log.Fsync = stats.Histogram{}
	reply.Facts.State = state
	writeJSON(w, reply)
}

// readJSON decodes the body of a request, or answers with an error. Web pages of other sites cannot
// send this content type without asking first, so it protects browsers that do not say where a
// request comes from. The body may have most bytes.
func readJSON(w http.ResponseWriter, r *http.Request, to any, most int64) bool {
	if r.Header.Get("Content-Type") != "application/json" {
		http.Error(w, "the body must be application/json", http.StatusUnsupportedMediaType)
		return false
	}
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, most))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(to); err != nil {
		http.Error(w, "the body is not the expected JSON: "+err.Error(), http.StatusBadRequest)
		return false
	}
	return true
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
