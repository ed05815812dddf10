package adminport

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/server/adminport/process"
)

// These tests use fixtures from fake_test.go. busyNode returns fixed statistics for a node in a
// three-node cluster, and options configures a handler to serve them without authentication. get(t,
// h, path, user, password, header...) sends a GET request, without credentials if user is empty.
// threeUsers defines "rea" (read-only), "wes" (read-write) and "ann" (administrator), whose
// passwords are their names.

func TestConsole_IsAsWellProtectedAsTheClientPort(t *testing.T) {
	encrypted := &tls.ConnectionState{}
	verified := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{nil}}
	for _, test := range []struct {
		needsCertificate bool
		from, path       string
		state            *tls.ConnectionState
		want             int
	}{
		{false, "10.0.0.9:1", "/", nil, 403},
		{false, "10.0.0.9:1", "/debug/pprof/", nil, 403},
		{false, "10.0.0.9:1", "/console/session", nil, 403},
		{true, "10.0.0.9:1", "/console/session", encrypted, 403},
		{false, "10.0.0.9:1", "/metrics", nil, 200},
		{false, "127.0.0.1:1", "/", nil, 200},
		{false, "10.0.0.9:1", "/", encrypted, 200},
		{true, "127.0.0.1:1", "/console/keys", encrypted, 403},
		{true, "10.0.0.9:1", "/console/keys", verified, 200},
	} {
		o := options(busyNode())
		o.Users = threeUsers(t)
		o.Console = echoConsole{}
		o.Profiles = process.Profiles()
		o.RequireTLS = true
		o.RequireCertificate = test.needsCertificate
		r := httptest.NewRequest("GET", "http://localhost"+test.path, nil)
		r.RemoteAddr = test.from
		r.TLS = test.state
		r.SetBasicAuth("ann", "ann")
		w := httptest.NewRecorder()
		newHandler(o).ServeHTTP(w, r)
		if w.Code != test.want {
			t.Errorf("%+v: the status is %d", test, w.Code)
		}
	}
}

func TestReadyz_Returns503WithProgressUntilReady(t *testing.T) {
	for _, tc := range []struct {
		state stats.State
		code  int
		text  string
	}{
		{stats.State{}, 503, "loading\n"},
		{stats.State{What: "log"}, 503, "loading: log\n"},
		{stats.State{What: "snapshots", Done: 42, Total: 100}, 503, "loading: snapshots, 42 %\n"},
		{stats.State{Ready: true}, 200, "ready\n"},
		{stats.State{Joining: true, What: "joining the cluster"}, 503, "joining the cluster\n"},
		{stats.State{Reason: "no contact"}, 503, "not ready: no contact\n"},
		{stats.State{Ready: true, Stopping: true}, 503, "stopping\n"},
	} {
		h := newHandler(options(&fakeSource{stats.Facts{State: tc.state}}))
		w := get(t, h, "/readyz", "", "")
		if w.Code != tc.code || w.Body.String() != tc.text {
			t.Errorf("GET /readyz in state %+v = %d %q, want %d %q", tc.state, w.Code, w.Body, tc.code, tc.text)
		}
		if (w.Header().Get("Retry-After") != "") != (tc.code == 503) {
			t.Errorf("in state %+v, Retry-After = %q, want it set only with status 503",
				tc.state, w.Header().Get("Retry-After"))
		}
		// JSON can be requested in the URL or in the Accept header. Each pair holds a URL and a
		// header value.
		for _, request := range [][2]string{{"/readyz?format=json", "*/*"}, {"/readyz", "application/json"}} {
			w := get(t, h, request[0], "", "", "Accept", request[1])
			var got struct {
				stats.State
				Percent float64
			}
			if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || got.State != tc.state || got.Percent != tc.state.Percent() || w.Code != tc.code {
				t.Errorf("%s = %d %s, %v, want status %d and state %v", request, w.Code, w.Body, err, tc.code, tc.state)
			}
		}
	}
}

func TestStats_AreServedAsJSON(t *testing.T) {
	source := busyNode()
	w := get(t, newHandler(options(source)), "/api/v1/stats", "", "")
	if w.Code != 200 || w.Header().Get("Content-Type") != "application/json" {
		t.Fatalf("GET /api/v1/stats = %d with the headers %v, want 200 and JSON", w.Code, w.Header())
	}
	var got stats.Facts
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if got.Node.Keys != 1234567 || got.Server.Connections["resp"] != 40 || len(got.Commands) != 2 || got.Commands[1].Latency.Count() != 1234567 {
		t.Errorf("GET /api/v1/stats = %+v, want 1234567 keys, 40 RESP connections and 2 commands", got)
	}
	wantContains(t, w.Body.String(), `"used_bytes"`, `"refused_no_space_total": 2`, `"durability": "always"`)
}

func TestAbout_DescribesANode(t *testing.T) {
	text := func(f stats.Facts) (all string) {
		for _, row := range About(f, time.Now()) {
			all += row[0] + ": " + row[1] + "\n"
		}
		return all
	}
	// The values come from busyNode. The first is the key count, grouped with no-break spaces.
	wantContains(t, text(busyNode().facts), "1,234,567", "300 MiB of 2.0 GiB",
		"1h30m0s", "name: db1", "when 2 of 3 replicas have written it to disk",
		"leader in 34 of 65 groups (partitions and meta group); follower in 31; 33 replicas on other nodes "+
			"still catching up")
	standalone := busyNode()
	standalone.facts.Cluster = nil
	if all := text(standalone.facts); strings.Contains(all, "groups") || !strings.Contains(all, "when it is on disk") {
		t.Errorf("About describes a cluster for a node without peers:\n%s", all)
	}
	wantContains(t, text(stats.Facts{}), "none since startup")
}

// echoConsole is a Console that echoes the request's method, path and user name.
type echoConsole struct{}

func (echoConsole) ServeFile(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "file") }

func (echoConsole) ServeUser(w http.ResponseWriter, r *http.Request, user *auth.User) {
	fmt.Fprint(w, r.Method, " ", r.URL.Path, " ", user.Name)
}

func TestConsole_ReceivesTheAuthenticatedUser(t *testing.T) {
	o := options(busyNode())
	o.Console = echoConsole{}
	if got := get(t, newHandler(o), "/console/x", "", "").Body.String(); got != "GET /console/x default" {
		t.Errorf("GET /console/x without users = %q, want the console to see the default user", got)
	}
	o.Users = threeUsers(t)
	h := newHandler(o)
	if got := get(t, h, "/console/x", "rea", "rea").Body.String(); got != "GET /console/x rea" {
		t.Errorf("GET /console/x = %q, want the console to see the path and the user rea", got)
	}
	if w := get(t, h, "/console/x", "", ""); w.Code != 401 {
		t.Errorf("GET /console/x without credentials = %d, want 401", w.Code)
	}
}

func TestHandler_RejectsUnknownPathsAndMethods(t *testing.T) {
	h := newHandler(options(busyNode()))
	// The profile paths do not exist unless Options.Profiles is set.
	for path, want := range map[string]int{"/nonsense": 404, "/debug/pprof/": 404, "/debug/pprof/heap": 404, "/healthz": 200, "/metrics": 200} {
		if w := get(t, h, path, "", ""); w.Code != want {
			t.Errorf("GET %s = %d, want %d", path, w.Code, want)
		}
	}
	for _, method := range []string{"POST", "PUT", "DELETE", "OPTIONS", "TRACE"} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, "/api/v1/stats", nil))
		if w.Code != http.StatusMethodNotAllowed {
			t.Errorf("%s /api/v1/stats = %d, want status 405", method, w.Code)
		}
	}
}

// Each case maps a user name to the expected status code. Any user may read statistics, but
// profiles require an administrator because they expose memory contents.
func TestHandler_RequiresAuthenticationExceptForHealthChecks(t *testing.T) {
	o := options(busyNode())
	o.Users = threeUsers(t)
	o.Profiles = process.Profiles()
	o.Console = echoConsole{}
	h := newHandler(o)
	// Each user's password is its name. none sends no credentials, and wrong is an unknown user.
	const none, wrong = "", "nobody"
	for _, tc := range []struct {
		path string
		want map[string]int
	}{
		{"/healthz", map[string]int{none: 200, wrong: 200, "rea": 200}},
		{"/readyz", map[string]int{none: 200, wrong: 200, "rea": 200}},
		{"/", map[string]int{none: 200}},
		{"/console/page/main.js", map[string]int{none: 200}},
		{"/console/x", map[string]int{none: 401, wrong: 401, "rea": 200, "wes": 200, "ann": 200}},
		{"/metrics", map[string]int{none: 401, wrong: 401, "rea": 200, "ann": 200}},
		{"/api/v1/stats", map[string]int{none: 401, wrong: 401, "rea": 200, "ann": 200}},
		{"/debug/pprof/", map[string]int{none: 401, wrong: 401, "rea": 403, "wes": 403, "ann": 200}},
		{"/debug/pprof/cmdline", map[string]int{none: 401, "wes": 403, "ann": 200}},
		{"/debug/pprof/symbol", map[string]int{none: 401, "wes": 403, "ann": 200}},
		// These two are not fetched as "ann", because they would record a real profile or trace.
		{"/debug/pprof/profile", map[string]int{none: 401, "wes": 403}},
		{"/debug/pprof/trace", map[string]int{none: 401, "wes": 403}},
	} {
		for name, want := range tc.want {
			w := get(t, h, tc.path, name, name)
			if w.Code != want {
				t.Errorf("GET %s as %q = %d, want %d", tc.path, name, w.Code, want)
			}
			if (w.Header().Get("WWW-Authenticate") != "") != (want == 401) {
				t.Errorf("GET %s as %q: WWW-Authenticate = %q, want it set only with status 401",
					tc.path, name, w.Header().Get("WWW-Authenticate"))
			}
		}
	}
}

// The limiter allows two failed logins, and its clock is frozen so that the lockout never ends. The
// lockout must reject even the correct password, but must not affect health checks.
func TestHandler_FailedLoginsAreLimited(t *testing.T) {
	o := options(busyNode())
	o.Users = threeUsers(t)
	o.Limiter = auth.NewLimiter(2, func() time.Time { return time.Unix(0, 0) }, nil)
	h := newHandler(o)
	for range 10 { // repeating the same password counts as one failure
		get(t, h, "/metrics", "rea", "stale")
	}
	// A second wrong password uses up the allowance, so a third is rejected as too many attempts.
	for i, want := range []int{401, 429} {
		if w := get(t, h, "/metrics", "rea", strings.Repeat("guess", i+1)); w.Code != want {
			t.Errorf("attempt %d: status = %d, want %d", i, w.Code, want)
		}
	}
	// The limiter allows two failures per minute, so the next attempt is possible in 30 seconds.
	if w := get(t, h, "/metrics", "rea", "rea"); w.Code != 429 || w.Header().Get("Retry-After") != "30" {
		t.Errorf("during the lockout, status = %d and Retry-After = %q, want 429 and 30",
			w.Code, w.Header().Get("Retry-After"))
	}
	if w := get(t, h, "/metrics", "", ""); w.Code != 401 {
		t.Errorf("GET /metrics without credentials = %d, want 401", w.Code)
	}
	if w := get(t, h, "/readyz", "", ""); w.Code != 200 {
		t.Errorf("GET /readyz during the lockout = %d, want 200", w.Code)
	}
}

// The Host check protects against DNS rebinding. IP addresses, "localhost" and the configured names
// are allowed, and the health checks accept any host.
func TestHandler_UnknownHostNamesAreRejected(t *testing.T) {
	o := options(busyNode())
	o.Hosts = []string{"db1.example.com"}
	o.Console = echoConsole{}
	h := newHandler(o)
	for host, known := range map[string]bool{
		"127.0.0.1:8343": true, "10.1.2.3": true, "[::1]:8343": true, "[::1]": true, "localhost:8343": true, "LOCALHOST": true, "": true,
		"db1.example.com:8343": true, "DB1.example.com.": true,
		"attacker.example:8343": false, "example.com": false, "127.0.0.1.attacker.example": false, "localhost.attacker.example:8343": false,
	} {
		for path, guarded := range map[string]bool{
			"/": true, "/console/x": true, "/console/session": true, "/metrics": true, "/api/v1/stats": true,
			"/healthz": false, "/readyz": false,
		} {
			r := httptest.NewRequest(http.MethodGet, path, nil)
			r.Host = host
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if want := guarded && !known; (w.Code == http.StatusForbidden) != want {
				t.Errorf("GET %s with Host %q = %d, want forbidden = %v", path, host, w.Code, want)
			}
		}
	}
}
