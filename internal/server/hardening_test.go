//go:build integration || long

package server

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
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/redis"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

// testUsers writes a users file: root (admin), shop (write, keys shop:*), viewer
// (read), each with its name as password.
func testUsers(t testing.TB) (users *auth.Manager, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "users.acl")
	writeUsers(t, path, [][2]string{
		{"root", authtest.Admin}, {"viewer", authtest.Reader("")}, {"shop", authtest.Writer("shop:")}, {"default", authtest.Writer("")},
	})
	users, err := auth.NewManager(types.Table(), vfs.OS(), &config.Server{UsersFile: path, InMemory: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return users, path
}

// hashes has the hash of each password, because hundreds of tests need the same few.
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

// writeUsers writes a users file from names and what is to be said of them.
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

// rewriteUsers leaves one user in the users file and has it read again.
func (h *harness) rewriteUsers(name, rest string) {
	h.t.Helper()
	writeUsers(h.t, h.users, [][2]string{{name, rest}})
	if err := h.srv.Shared.UserManager.Reload(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
}

func guarded(t *testing.T, o harnessOptions) *harness {
	users, path := testUsers(t)
	o.server = func(so *Options) { so.UserManager = users }
	h := newHarness(t, o)
	h.users = path
	return h
}

func TestAuth_OnlyAuthenticationIsServedBeforeAuthentication(t *testing.T) {
	h := guarded(t, harnessOptions{})
	for _, command := range []string{"GET a", "SET a 1", "INFO", "CONFIG GET *", "CLIENT LIST", "COMMAND", "KEYS *", "SHUTDOWN", "PING", "CLUSTER SLOTS", "FLUSHALL", "HELLO 3"} {
		if got := h.connect().send(command + "\r\n"); !strings.HasPrefix(got, "-NOAUTH ") {
			t.Errorf("%s before authentication: %.80q", command, got)
		}
	}
	if got := h.connect().send("QUIT\r\n"); got != "+OK\r\n" {
		t.Errorf("QUIT: %q", got)
	}
}

func TestAuth_LimitsBeforeAuthenticationAreTight(t *testing.T) {
	h := guarded(t, harnessOptions{})
	for name, input := range map[string]string{
		"11 arguments":      "*11\r\n",
		"an argument 16 K":  "*2\r\n$4\r\nAUTH\r\n$16385\r\n",
		"a huge argument":   "*2\r\n$4\r\nAUTH\r\n$18446744073709551615\r\n",
		"a negative count":  "*-5\r\n$4\r\nAUTH\r\n$-2\r\n",
		"an endless line":   strings.Repeat("A", 1<<20),
		"endless questions": strings.Repeat("GET a\r\n", 1000),
	} {
		c := h.connect()
		c.ses.Input([]byte(input))
		if name == "a negative count" { // no arguments: Redis ignores it as well
			continue
		}
		if !c.ses.Closing {
			t.Errorf("%s: the connection stays open, output %.80q", name, c.take())
		}
		if out := c.take(); len(out) > 2*redis.UnauthenticatedOutput {
			t.Errorf("%s: %d bytes of output", name, len(out))
		}
	}
}

func TestAuth_OpensWhatTheRoleAllows(t *testing.T) {
	for name, o := range policies() {
		t.Run(name, func(t *testing.T) {
			h := guarded(t, o)
			as := func(user string) *testConn {
				c := h.connect()
				// Sent in one write: the command behind AUTH waits for its outcome.
				if got := c.send("AUTH " + user + " " + user + "\r\nPING\r\n"); got != "+OK\r\n+PONG\r\n" {
					t.Fatalf("AUTH as %s: %q", user, got)
				}
				return c
			}
			root := as("root")
			shop := as("shop")
			viewer := as("viewer")
			expect := func(c *testConn, command, prefix string) {
				t.Helper()
				if got := c.send(command + "\r\n"); !strings.HasPrefix(got, prefix) {
					t.Errorf("%s: %.80q, want %s…", command, got, prefix)
				}
			}
			expect(root, "SET other 1", "+OK")
			expect(root, "CONFIG GET maxmemory", "*2")
			expect(shop, "SET shop:1 x", "+OK")
			expect(shop, "SET other 2", "-NOPERM")
			expect(shop, "MSET shop:1 a other b", "-NOPERM")
			expect(shop, "MGET shop:1 other", "-NOPERM")
			expect(shop, "FLUSHALL", "-NOPERM")
			expect(shop, "KEYS *", "*1\r\n$6\r\nshop:1")
			expect(shop, "CONFIG GET *", "-NOPERM")
			expect(shop, "SHUTDOWN", "-NOPERM")
			expect(viewer, "GET other", "$1\r\n1")
			expect(viewer, "SET other 3", "-NOPERM")
			expect(viewer, "DEL other", "-NOPERM")
			expect(viewer, "BGSAVE", "-NOPERM")
			expect(viewer, "RESET", "+RESET")
			expect(viewer, "GET other", "-NOAUTH")
		})
	}
}

func TestAuth_WrongPasswordsAreRefusedAndLimited(t *testing.T) {
	h := guarded(t, harnessOptions{settings: func(c *config.Server) { c.AuthFailuresPerMinute = 5 }})
	limited := 0
	for i := range 10 {
		switch got := h.connect().send(fmt.Sprintf("AUTH root wrong-%d\r\n", i)); {
		case strings.HasPrefix(got, "-ERR too many failed logins"):
			limited++
		case got != "-WRONGPASS invalid username-password pair or user is disabled.\r\n":
			t.Errorf("a wrong password: %q", got)
		}
	}
	if limited != 5 {
		t.Errorf("%d of 10 wrong passwords were turned away unheard, want 5", limited)
	}
	h.clock.Advance(time.Minute)
	if got := h.connect().send("AUTH root root\r\n"); got != "+OK\r\n" {
		t.Errorf("the right password a minute later: %q", got)
	}
	if st := h.srv.Stats(); st.AuthFailures != 10 {
		t.Errorf("%d failures counted, want 10", st.AuthFailures)
	}
}

func TestAuth_StalePasswordLocksNobodyOutAndALockoutIsReported(t *testing.T) {
	var log strings.Builder
	users, _ := testUsers(t)
	h := newHarness(t, harnessOptions{
		settings: func(c *config.Server) { c.AuthFailuresPerMinute = 2 },
		server: func(o *Options) {
			o.UserManager = users
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		},
	})
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: "root", Password: "stale"}
	for range 5 {
		for _, input := range []string{"AUTH root stale\r\n", "HELLO 3 AUTH root stale\r\n", string(hello.Append(nil))} {
			h.connect().send(input)
		}
	}
	if got := h.connect().send("AUTH root root\r\n"); got != "+OK\r\n" {
		t.Errorf("beside one stale password, the right one gets %q, want OK", got)
	}
	for _, password := range []string{"guess", "another-guess", "root"} {
		h.connect().send("AUTH root " + password + "\r\n")
	}
	lockouts := h.srv.Stats().AuthLockouts
	lines := strings.Count(log.String(), "is locked out")
	if lockouts != 2 || lines != 1 || strings.Contains(log.String(), "guess") {
		t.Errorf("%d refusals are counted, want 2, and one line without a password in the log:\n%s", lockouts, &log)
	}
}

func TestAuth_NativeHandshakeChecksCredentials(t *testing.T) {
	h := guarded(t, harnessOptions{})
	for password, want := range map[string]wire.Status{"root": wire.OK, "wrong": wire.Unauthenticated} {
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: "root", Password: password}
		c := h.connect()
		reply := parseServerHello(t, c.send(string(hello.Append(nil))))
		if reply.Status != want || c.ses.Closing != (want != wire.OK) {
			t.Errorf("password %q: status %v, closing %v", password, reply.Status, c.ses.Closing)
		}
	}
	anonymous := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	if reply := parseServerHello(t, h.connect().send(string(anonymous.Append(nil)))); reply.Status != wire.Unauthenticated {
		t.Errorf("without credentials: %v", reply.Status)
	}
	future := wire.ClientHello{MinVersion: 7, MaxVersion: 9}
	if reply := parseServerHello(t, h.connect().send(string(future.Append(nil)))); reply.Status != wire.UnsupportedVersion {
		t.Errorf("a future version: %v", reply.Status)
	}
}

func parseServerHello(t *testing.T, out string) (reply wire.ServerHello) {
	t.Helper()
	payload, n, err := wire.ParseHello([]byte(out))
	if err != nil || n == 0 {
		t.Fatalf("no hello in %q: %v", out, err)
	}
	if err := reply.Decode(payload); err != nil {
		t.Fatal(err)
	}
	return reply
}

// reaped advances the clock and says why the session was cut off, if it was.
func (h *harness) reaped(c *testConn, after time.Duration) string {
	before := h.srv.Stats().Closed
	h.clock.Advance(after)
	h.srv.Shared.Reap(c.ses, h.srv.Shared.NowMs())
	for reason, n := range h.srv.Stats().Closed {
		if n > before[reason] {
			return reason
		}
	}
	return ""
}

func TestHandshakeTimeout_StandsStillWhileThePasswordIsChecked(t *testing.T) {
	h := guarded(t, harnessOptions{})
	checking := make(chan struct{})
	goOn := make(chan struct{})
	hold := sync.OnceFunc(func() { close(checking); <-goOn })
	var armed atomic.Bool
	h.srv.Shared.LoginLimiter = auth.NewLimiter(10, func() time.Time { // each check asks for the time
		if armed.Load() {
			hold()
		}
		return time.Now()
	}, nil)
	armed.Store(true)
	c := h.connect()
	c.input("AUTH root wrong\r\n")
	<-checking
	if got := h.reaped(c, 20*time.Second); got != "" {
		t.Errorf("cut off during the check: %s", got)
	}
	close(goOn)
	c.settle()
	if got := h.reaped(c, 4*time.Second); got != "" {
		t.Errorf("cut off 4 s after the check: %s", got)
	}
	if got := h.reaped(c, 2*time.Second); got != "handshake_timeout" {
		t.Errorf("6 s after the check: %q", got)
	}
}

func TestLimits_SlowPeersAreCutOff(t *testing.T) {
	h := guarded(t, harnessOptions{settings: func(c *config.Server) { c.IdleTimeout = time.Hour }})
	silent := h.connect()
	if got := h.reaped(silent, 4*time.Second); got != "" {
		t.Errorf("cut off after 4 s: %s", got)
	}
	if got := h.reaped(silent, 2*time.Second); got != "handshake_timeout" {
		t.Errorf("not authenticated after 6 s: %q", got)
	}

	dripping := h.connect()
	dripping.send("AUTH root root\r\n")
	for range 10 { // a byte now and then does not buy more time: the deadline is for the whole frame
		dripping.send("*")
		h.clock.Advance(2 * time.Second)
	}
	if got := h.reaped(dripping, 11*time.Second); got != "frame_timeout" && !dripping.ses.Closing {
		t.Errorf("a command incomplete for 31 s: %q", got)
	}

	idle := h.connect()
	idle.send("AUTH root root\r\n")
	if got := h.reaped(idle, 59*time.Minute); got != "" {
		t.Errorf("idle for 59 minutes: %q", got)
	}
	if got := h.reaped(idle, 2*time.Minute); got != "idle_timeout" {
		t.Errorf("idle for 61 minutes: %q", got)
	}
}

func TestLimits_RepliesThatNobodyReadsAreBounded(t *testing.T) {
	const mib = 1 << 20
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.OutputLimit, c.BufferLimit = 10*mib, 15*mib }})
	a := h.connect()
	b := h.connect()
	small := h.connect()
	var heldA, heldB, heldSmall int
	a.ses.ChargeOutput(&heldA, 7*mib)
	if a.ses.CheckOutput(heldA, false); a.ses.Closing {
		t.Error("closed below the limit")
	}
	b.ses.ChargeOutput(&heldB, 9*mib)
	small.ses.ChargeOutput(&heldSmall, 100)
	if small.ses.CheckOutput(heldSmall, false); small.ses.Closing {
		t.Error("closed for the replies of others")
	}
	if b.ses.CheckOutput(heldB, false); !b.ses.Closing {
		t.Error("16 MiB in all are within a total of 15")
	}
	b.ses.ChargeOutput(&heldB, 0)
	a.ses.ChargeOutput(&heldA, 10*mib+1)
	if a.ses.CheckOutput(heldA, true); !a.ses.Closing {
		t.Error("one byte more is within output-limit")
	}
	a.ses.ChargeOutput(&heldA, 0)

	slow := h.connect()
	slow.ses.CheckOutput(10, false)
	h.clock.Advance(29 * time.Second)
	slow.ses.CheckOutput(10, true) // the client has read some output, which restarts the deadline
	if got := h.reaped(slow, 29*time.Second); got != "" {
		t.Errorf("cut off although it reads: %s", got)
	}
	if got := h.reaped(slow, 2*time.Second); got != "write_timeout" {
		t.Errorf("nothing read for 31 s: %q", got)
	}
}

func TestLimits_ConnectionsAreLimitedInAllAndPerAddress(t *testing.T) {
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.MaxConnections, c.MaxConnectionsPerAddress = 5, 3 }})
	var open []*testConn
	for range 3 {
		open = append(open, h.connect())
	}
	addr := open[0].ses.RemoteAddr
	if ses, why := h.srv.Shared.Admit(addr, addr, open[0]); ses != nil || why != metrics.ClosedTooManyFromAddress {
		t.Errorf("a fourth connection of one address: %v", why.String())
	}
	h.srv.Shared.Remove(open[0].ses)
	if ses, _ := h.srv.Shared.Admit(addr, addr, open[0]); ses == nil {
		t.Error("a closed connection still counts")
	}
}

func TestLimits_NativeFramesPastTheLimitEndTheConnection(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	c.send(string(hello.Append(nil)))
	out := c.send("\xff\xff\xff\xff")
	var reply wire.Response
	frame, n, err := wire.ParseFrame([]byte(out), 1<<20)
	if err != nil || n == 0 {
		t.Fatalf("no last words in %q", out)
	}
	if err := reply.Decode(frame); err != nil || reply.ID != 0 || reply.Status != wire.TooLarge {
		t.Errorf("last words: %+v, %v", reply, err)
	}
	if !c.ses.Closing {
		t.Error("the connection stays open")
	}
}

func TestKeys_DoesNotHoldUpOtherClients(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	busy := h.connect()
	other := h.connect()
	for i := range 5000 {
		busy.send(fmt.Sprintf("SET key-%d x\r\n", i))
	}
	busy.ses.Input([]byte("KEYS *\r\nPING\r\n"))
	if got := busy.take(); got != "" {
		t.Errorf("KEYS was answered on the session's own goroutine: %.40q", got)
	}
	if got := other.send("PING\r\n"); got != "+PONG\r\n" {
		t.Errorf("meanwhile: %q", got)
	}
	busy.settle()
	if got := busy.take(); !strings.HasPrefix(got, "*5000\r\n") || !strings.HasSuffix(got, "+PONG\r\n") {
		t.Errorf("KEYS: %.40q … %q", got, got[max(0, len(got)-20):])
	}
}

func TestValueLimit_AdmitsValuesUpToItAndNoLarger(t *testing.T) {
	h := newHarness(t, harnessOptions{dir: "data", fs: vfs.NewMem(), policy: wal.Always, settings: func(c *config.Server) { c.MaxValueBytes = 256 << 10 }})
	for _, size := range []int{0, 1, 256<<10 - 1, 256 << 10} {
		c := h.connect()
		value := strings.Repeat("v", size)
		got := c.send(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\nSTRLEN k\r\n", size, value))
		if want := fmt.Sprintf("+OK\r\n:%d\r\n", size); got != want {
			t.Errorf("%d bytes: %.80q", size, got)
		}
	}
	c := h.connect()
	if got := c.send(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n", 256<<10+1)); !strings.HasPrefix(got, "-ERR Protocol error: invalid bulk length") {
		t.Errorf("one byte too many: %.80q", got)
	}
	if got := h.connect().send(fmt.Sprintf("APPEND k %s\r\nSTRLEN k\r\n", strings.Repeat("x", 1000))); !strings.Contains(got, "-ERR string exceeds maximum allowed size") || !strings.HasSuffix(got, ":262144\r\n") {
		t.Errorf("APPEND past the limit: %.80q", got)
	}
}
