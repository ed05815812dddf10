//go:build integration || long

package server_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/redis"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover the server's defenses against hostile or broken clients: authentication, login
// rate limits, timeouts, and limits on connections and sizes. They use a fake clock and the default
// timeouts, which are 5s for the handshake, 30s to send a complete command, and 30s to read a
// reply.
//
// harness.New runs a server in the test process, and Connect returns a client that drives a session
// (the server-side state of one connection) directly, without a socket. Session.Closing reports
// whether the server has decided to close that connection. Want(reply, command) sends a command and
// checks its reply, in which a trailing "..." matches any suffix. Exchange sends raw input and
// returns all output. A connection that starts with a wire.ClientHello uses VegaDB's native binary
// protocol instead of RESP.

// testUsers writes a users file and returns a manager for it. The users are root (admin), viewer
// (read-only), shop (may write keys that match shop:*) and default (may write any key). Each user's
// password is its name.
func testUsers(t testing.TB) (users *auth.Manager, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "users.acl")
	writeUsers(t, path, [][2]string{
		{"root", authtest.Admin}, {"viewer", authtest.Reader("")}, {"shop", authtest.Writer("shop:")},
		{"default", authtest.Writer("")},
	})
	users, err := auth.NewManager(types.Table(), vfs.OS(), &config.Server{UsersFile: path, InMemory: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return users, path
}

// hashes caches password hashes, because hundreds of tests use the same few passwords.
var hashes sync.Map

func hashOf(t testing.TB, password string) string {
	t.Helper()
	if hash, ok := hashes.Load(password); ok {
		return hash.(string)
	}
	hash, err := auth.HashIterations(password, 10_000)
	if err != nil {
		t.Fatal(err)
	}
	hashes.Store(password, hash)
	return hash
}

// writeUsers writes a users file. Each element of users holds a name and that user's ACL rules.
func writeUsers(t testing.TB, path string, users [][2]string) {
	t.Helper()
	var text strings.Builder
	for _, u := range users {
		fmt.Fprintf(&text, "user %s on %s #%s\n", u[0], u[1], hashOf(t, u[0]))
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
}

// rewriteUsers replaces the users file with one that contains a single user, and makes the server
// reload it.
func rewriteUsers(h *harness.Harness, name, rules string) {
	h.T.Helper()
	writeUsers(h.T, h.UsersFile, [][2]string{{name, rules}})
	if err := h.Server.UserManager.Reload(h.T.Context()); err != nil {
		h.T.Fatal(err)
	}
}

// newAuthHarness returns a harness whose server requires authentication as one of the users from
// testUsers.
func newAuthHarness(t *testing.T, o harness.Options) *harness.Harness {
	users, path := testUsers(t)
	o.Server = func(so *server.Options) { so.UserManager = users }
	h := harness.New(t, o)
	h.UsersFile = path
	return h
}

func TestAuth_OnlyAuthenticationIsServedBeforeAuthentication(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	for _, command := range []string{"GET a", "SET a 1", "INFO", "CONFIG GET *", "CLIENT LIST", "COMMAND",
		"KEYS *", "SHUTDOWN", "PING", "CLUSTER SLOTS", "FLUSHALL", "HELLO 3"} {
		if got := h.Connect().Do(command); !strings.HasPrefix(got, "-NOAUTH ") {
			t.Errorf("%s before authentication = %.80q, want NOAUTH", command, got)
		}
	}
	h.Connect().Want("+OK", "QUIT")
}

// A client that has not logged in must not be able to make the server buffer much input or output.
// Each input except the negative count exceeds one of the limits for such clients, so the server
// must close the connection.
func TestAuth_LimitsBeforeAuthenticationAreTight(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	for name, input := range map[string]string{
		"11 arguments":            "*11\r\n",
		"an argument over 16 KiB": "*2\r\n$4\r\nAUTH\r\n$16385\r\n",
		"a huge argument":         "*2\r\n$4\r\nAUTH\r\n$18446744073709551615\r\n",
		"a negative count":        "*-5\r\n$4\r\nAUTH\r\n$-2\r\n",
		"an endless line":         strings.Repeat("A", 1<<20),
		"endless commands":        strings.Repeat("GET a\r\n", 1000),
	} {
		c := h.Connect()
		c.Session.Input([]byte(input))
		if name == "a negative count" { // an empty command, which Redis also ignores
			continue
		}
		if !c.Session.Closing() {
			t.Errorf("%s: the connection is still open, want it closed; output: %.80q", name, c.Take())
		}
		if out := c.Take(); len(out) > 2*redis.UnauthenticatedOutput {
			t.Errorf("%s: got %d bytes of output, want at most %d", name, len(out), 2*redis.UnauthenticatedOutput)
		}
	}
}

func TestAuth_GrantsTheUsersPermissions(t *testing.T) {
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			h := newAuthHarness(t, o)
			as := func(user string) *harness.Conn {
				c := h.Connect()
				// Send both commands in one write, to check that the command after AUTH waits for
				// its result.
				resptest.Check(t, c.DoAll("AUTH "+user+" "+user, "PING"), "+OK", "+PONG")
				return c
			}
			root := as("root")
			shop := as("shop")
			viewer := as("viewer")

			root.Want("+OK", "SET other 1")
			root.Want([]any{"maxmemory", resptest.Any}, "CONFIG GET maxmemory")
			shop.Want("+OK", "SET shop:1 x")
			shop.Want("-NOPERM...", "SET other 2")
			shop.Want("-NOPERM...", "MSET shop:1 a other b")
			shop.Want("-NOPERM...", "MGET shop:1 other")
			shop.Want("-NOPERM...", "FLUSHALL")
			shop.Want([]any{"shop:1"}, "KEYS *")
			shop.Want("-NOPERM...", "CONFIG GET *")
			shop.Want("-NOPERM...", "SHUTDOWN")
			viewer.Want("1", "GET other")
			viewer.Want("-NOPERM...", "SET other 3")
			viewer.Want("-NOPERM...", "DEL other")
			viewer.Want("-NOPERM...", "BGSAVE")
			viewer.Want("+RESET", "RESET")
			viewer.Want("-NOAUTH...", "GET other")
		})
	}
}

func TestAuth_WrongPasswordsAreRejectedAndRateLimited(t *testing.T) {
	h := newAuthHarness(t, harness.Options{Settings: func(c *config.Server) { c.AuthFailuresPerMinute = 5 }})
	limited := 0
	for i := range 10 {
		switch got := h.Connect().Do(fmt.Sprintf("AUTH root wrong-%d", i)); {
		case strings.HasPrefix(got, "-ERR too many failed logins"):
			limited++
		case got != "-WRONGPASS invalid username-password pair or user is disabled.\r\n":
			t.Errorf("AUTH with a wrong password = %q, want WRONGPASS or a lockout error", got)
		}
	}
	if limited != 5 {
		t.Errorf("%d of 10 attempts were rejected by the rate limit, want 5", limited)
	}
	h.Clock.Advance(time.Minute)
	h.Connect().Want("+OK", "AUTH root root")
	if st := h.Server.Stats.Snapshot(); st.AuthFailures != 10 {
		t.Errorf("AuthFailures = %d, want 10", st.AuthFailures)
	}
}

// A client that keeps retrying the same outdated password must not trigger a lockout. Guessing
// different passwords must, and the lockout is logged once without revealing the passwords.
func TestAuth_OnlyDistinctWrongPasswordsCauseALockout(t *testing.T) {
	var log strings.Builder
	users, _ := testUsers(t)
	h := harness.New(t, harness.Options{
		Settings: func(c *config.Server) { c.AuthFailuresPerMinute = 2 },
		Server: func(o *server.Options) {
			o.UserManager = users
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		},
	})
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: "root",
		Password: "stale"}
	for range 5 {
		for _, input := range []string{"AUTH root stale\r\n", "HELLO 3 AUTH root stale\r\n",
			string(hello.Append(nil))} {
			h.Connect().Exchange(input)
		}
	}
	h.Connect().Want("+OK", "AUTH root root")
	for _, password := range []string{"guess", "another-guess", "root"} {
		h.Connect().Do("AUTH root " + password)
	}
	// The stale password and the first guess use up the two failures allowed. The second guess and
	// the correct password are then both locked out.
	lockouts := h.Server.Stats.Snapshot().AuthLockouts
	lines := strings.Count(log.String(), "is locked out")
	if lockouts != 2 || lines != 1 || strings.Contains(log.String(), "guess") {
		t.Errorf("AuthLockouts = %d, want 2 and a single log line that contains no password; log:\n%s",
			lockouts, &log)
	}
}

func TestAuth_NativeHandshakeChecksCredentials(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	for password, want := range map[string]wire.Status{"root": wire.OK, "wrong": wire.Unauthenticated} {
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: "root",
			Password: password}
		c := h.Connect()
		reply := harness.ParseServerHello(t, c.Exchange(string(hello.Append(nil))))
		if reply.Status != want || c.Session.Closing() != (want != wire.OK) {
			t.Errorf("password %q: status = %v, closing = %v; want %v, closing only on failure",
				password, reply.Status, c.Session.Closing(), want)
		}
	}
	anonymous := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	reply := harness.ParseServerHello(t, h.Connect().Exchange(string(anonymous.Append(nil))))
	if reply.Status != wire.Unauthenticated {
		t.Errorf("handshake without credentials: status = %v, want Unauthenticated", reply.Status)
	}
	future := wire.ClientHello{MinVersion: 7, MaxVersion: 9}
	reply = harness.ParseServerHello(t, h.Connect().Exchange(string(future.Append(nil))))
	if reply.Status != wire.UnsupportedVersion {
		t.Errorf("handshake with a future version: status = %v, want UnsupportedVersion", reply.Status)
	}
}

// advanceAndReap advances the clock and runs the reaper, which enforces timeouts, on c. It returns
// the reason why the connection was closed, or "" if the reaper did not close it.
func advanceAndReap(h *harness.Harness, c *harness.Conn, after time.Duration) string {
	before := h.Server.Stats.Snapshot().Closed
	h.Clock.Advance(after)
	h.Server.Connections.Reap(c.Session, h.Server.NowMs())
	for reason, n := range h.Server.Stats.Snapshot().Closed {
		if n > before[reason] {
			return reason
		}
	}
	return ""
}

func TestHandshakeTimeout_IsPausedDuringThePasswordCheck(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	checking := make(chan struct{})
	resume := make(chan struct{})
	hold := sync.OnceFunc(func() { close(checking); <-resume })
	var armed atomic.Bool
	// Every password check reads this clock, which lets the test block the check.
	h.Server.Access.LoginLimiter = auth.NewLimiter(10, func() time.Time {
		if armed.Load() {
			hold()
		}
		return time.Now()
	}, nil)
	armed.Store(true)
	c := h.Connect()
	c.Try("AUTH root wrong")
	<-checking
	if got := advanceAndReap(h, c, 20*time.Second); got != "" {
		t.Errorf("closed with reason %s during the password check, want it to stay open", got)
	}
	// The 20s spent in the check do not count, so the client still has the full 5s.
	close(resume)
	c.Settle()
	if got := advanceAndReap(h, c, 4*time.Second); got != "" {
		t.Errorf("closed with reason %s 4s after the password check, want it to stay open", got)
	}
	if got := advanceAndReap(h, c, 2*time.Second); got != "handshake_timeout" {
		t.Errorf("6s after the password check, close reason = %q, want handshake_timeout", got)
	}
}

func TestLimits_SlowClientsAreDisconnected(t *testing.T) {
	h := newAuthHarness(t, harness.Options{Settings: func(c *config.Server) { c.IdleTimeout = time.Hour }})
	silent := h.Connect()
	if got := advanceAndReap(h, silent, 4*time.Second); got != "" {
		t.Errorf("closed with reason %s after 4s, want it to stay open", got)
	}
	if got := advanceAndReap(h, silent, 2*time.Second); got != "handshake_timeout" {
		t.Errorf("unauthenticated for 6s: close reason = %q, want handshake_timeout", got)
	}

	dripping := h.Connect()
	dripping.Do("AUTH root root")
	// Sending an occasional byte does not extend the deadline, which applies to the whole frame.
	for range 10 {
		dripping.Exchange("*")
		h.Clock.Advance(2 * time.Second)
	}
	if got := advanceAndReap(h, dripping, 11*time.Second); got != "frame_timeout" && !dripping.Session.Closing() {
		t.Errorf("command incomplete for 31s: close reason = %q, want frame_timeout", got)
	}

	idle := h.Connect()
	idle.Do("AUTH root root")
	if got := advanceAndReap(h, idle, 59*time.Minute); got != "" {
		t.Errorf("idle for 59 minutes: close reason = %q, want none", got)
	}
	if got := advanceAndReap(h, idle, 2*time.Minute); got != "idle_timeout" {
		t.Errorf("idle for 61 minutes: close reason = %q, want idle_timeout", got)
	}
}

// This test covers the three limits on unread replies. When all clients together exceed
// buffer-limit, only a stalled client with a large backlog is closed. A single client is closed
// when it exceeds output-limit, or when it reads nothing until the write timeout expires.
func TestLimits_UnreadRepliesAreBounded(t *testing.T) {
	const mib = 1 << 20
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.OutputLimit, c.BufferLimit = 10*mib, 15*mib }})
	a := h.Connect()
	b := h.Connect()
	small := h.Connect()
	// hold sets the amount of a client's unsent output. CheckOutput enforces the limits,
	// and its second argument reports whether the client has read anything since the previous call.
	var heldA, heldB, heldSmall int
	hold := func(c *harness.Conn, held *int, bytes int) {
		lease := c.Session.Account.Lease()
		lease.Force(bytes - *held)
		*held = bytes
	}
	hold(a, &heldA, 7*mib)
	if a.Session.CheckOutput(heldA, false); a.Session.Closing() {
		t.Error("a client below output-limit was closed")
	}
	// The clients now hold 16 MiB in total, which exceeds buffer-limit. None has stalled yet, so
	// none may be closed.
	hold(b, &heldB, 9*mib)
	hold(small, &heldSmall, 100)
	if small.Session.CheckOutput(heldSmall, false); small.Session.Closing() {
		t.Error("a client was closed because of other clients' unread replies")
	}
	b.Session.CheckOutput(heldB, false)
	h.Server.ReapAll(h.Server.NowMs())
	if b.Session.Closing() || b.Session.Disconnecting.Load() {
		t.Error("a client was closed before it had time to read its replies")
	}
	// Client a keeps reading while b stalls, so only b must be closed.
	h.Clock.Advance(netloop.StalledAfter + time.Second)
	a.Session.CheckOutput(heldA, true)
	h.Server.ReapAll(h.Server.NowMs())
	for c, want := range map[*harness.Conn]bool{a: false, b: true, small: false} {
		if got := c.Session.Disconnecting.Load(); got != want {
			t.Errorf("client holding %d bytes: closed = %v, want %v", c.Session.Account.Held(), got, want)
		}
	}
	hold(b, &heldB, 0)
	hold(a, &heldA, 10*mib+1)
	if a.Session.CheckOutput(heldA, true); !a.Session.Closing() {
		t.Error("a client one byte over output-limit was not closed")
	}
	hold(a, &heldA, 0)

	// A client with little unread output is closed only after 30s without reading.
	slow := h.Connect()
	slow.Session.CheckOutput(10, false)
	h.Clock.Advance(29 * time.Second)
	slow.Session.CheckOutput(10, true) // the client has read some output, which restarts the deadline
	if got := advanceAndReap(h, slow, 29*time.Second); got != "" {
		t.Errorf("a client that is still reading was closed with reason %s", got)
	}
	if got := advanceAndReap(h, slow, 2*time.Second); got != "write_timeout" {
		t.Errorf("nothing read for 31s: close reason = %q, want write_timeout", got)
	}
}

func TestLimits_ConnectionsAreLimitedInTotalAndPerAddress(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.MaxConnections, c.MaxConnectionsPerAddress = 5, 3 }})
	var open []*harness.Conn
	for range 3 {
		open = append(open, h.Connect())
	}
	addr := open[0].Session.RemoteAddr
	if ses, reason := h.Server.Admit(addr, addr, open[0]); ses != nil || reason != metrics.ClosedTooManyFromAddress {
		t.Errorf("fourth connection from one address: close reason = %v, want ClosedTooManyFromAddress",
			reason.String())
	}
	h.Server.Remove(open[0].Session)
	if ses, _ := h.Server.Admit(addr, addr, open[0]); ses == nil {
		t.Error("a closed connection still counts toward the limit")
	}
}

func TestLimits_OversizedNativeFrameClosesTheConnection(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	c.Exchange(string(hello.Append(nil)))
	// Send a frame header that declares a length of 4 GiB.
	out := c.Exchange("\xff\xff\xff\xff")
	var reply wire.Response
	frame, n, err := wire.ParseFrame([]byte(out), 1<<20)
	if err != nil || n == 0 {
		t.Fatalf("output = %q, want a final error frame", out)
	}
	if err := reply.Decode(frame); err != nil || reply.ID != 0 || reply.Status != wire.TooLarge {
		t.Errorf("final frame = %+v, %v; want ID 0 and status TooLarge", reply, err)
	}
	if !c.Session.Closing() {
		t.Error("the connection is still open after an oversized frame")
	}
}

func TestValueLimit_RejectsOnlyLargerValues(t *testing.T) {
	h := harness.New(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Policy: wal.Always,
		Settings: func(c *config.Server) { c.MaxValueBytes = 256 << 10 }})
	for _, size := range []int{0, 1, 256<<10 - 1, 256 << 10} {
		c := h.Connect()
		c.SetLarge("k", size)
		c.Want(size, "STRLEN k")
	}
	c := h.Connect()
	resptest.Check(t, c.Exchange(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n", 256<<10+1)),
		"-ERR Protocol error: invalid bulk length...")
	c = h.Connect()
	c.Want("-ERR string exceeds maximum allowed size...", "APPEND k", strings.Repeat("x", 1000))
	c.Want(256<<10, "STRLEN k")
}
