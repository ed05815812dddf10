//go:build integration || long

package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests cover the commands that act on other connections: CLIENT KILL, CLIENT PAUSE and
// MONITOR.
//
// harness.New runs a server in the test process, and Connect returns a client that drives a session
// (the server-side state of one connection) directly, without a socket. Other tests use real
// sockets. onDrivers runs a test once for each network driver, "loops" (event loops) and "streams"
// (goroutines per connection), and listen opens the TCP port of the server with that driver.
// dialRESP then connects a client, and pipeline sends several commands in one write on a new
// connection.
//
// c.Want(reply, command) sends a command and checks its reply, in which a trailing "..." matches
// any suffix. h.AwaitBlocked(n) waits until exactly n clients are blocked.

// The expected error messages are taken from Redis 7.4.
func TestClientControl_RepliesMatchRedis(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("-ERR No such client", "CLIENT KILL 1.1.1.1:1")
	c.Want(0, "CLIENT KILL ID 99999")
	c.Want("-ERR client-id should be greater than 0", "CLIENT KILL ID x")
	c.Want("-ERR syntax error", "CLIENT KILL ID 1 x")
	c.Want("-ERR Server is not in import mode", "CLIENT IMPORT-SOURCE ON")
	c.Want("-ERR Unknown client type 'x'", "CLIENT KILL TYPE x")
	c.Want("-ERR No such user 'nosuch'", "CLIENT KILL USER nosuch")
	c.Want("-ERR syntax error", "CLIENT KILL SKIPME x")
	c.Want("-ERR maxage is not an integer or out of range", "CLIENT KILL MAXAGE x")
	c.Want(0, "CLIENT KILL USER default") // the caller is skipped by default
	c.Want("-ERR timeout is not an integer or out of range", "CLIENT PAUSE x")
	c.Want("-ERR timeout is negative", "CLIENT PAUSE -1")
	c.Want("-ERR CLIENT PAUSE mode must be WRITE or ALL", "CLIENT PAUSE 1 x")
	c.Want("+OK", "CLIENT NO-EVICT ON")
	c.Want("-ERR syntax error", "CLIENT NO-TOUCH x")
	c.Want(-1, "CLIENT GETREDIR")
	c.Want("", "CLIENT LIST TYPE pubsub")
	c.Exchange(resptest.Inline("CLIENT KILL SKIPME no TYPE normal"))
	if !c.Session.Closing() {
		t.Error("the session is not closing after the client killed itself")
	}
}

func TestClientKill_DisconnectsTheClient(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		victim := dialRESP(h)
		dialRESP(h).Want(1, "CLIENT KILL ID", victim.Int("CLIENT ID"))
		if n, err := victim.Read(make([]byte, 10)); err == nil {
			t.Errorf("read %d bytes after CLIENT KILL, want a closed connection", n)
		}
		victim.WantClosed()
	})
}

// MONITOR must omit AUTH, CONFIG, and commands that were queued in a transaction but never
// executed. These connections have no network driver, so the test performs the driver's steps
// itself: Complete hands the session the output that arrived on Delivered, Collect sends it, and
// Take returns what was sent.
func TestMonitor_ShowsCommandsFromOtherClients(t *testing.T) {
	h := harness.New(t, harness.Options{})
	monitor := h.Connect()
	other := h.Connect()
	monitor.Want("+OK", "MONITOR")
	other.DoAll("SELECT 2", "SET k \"a\\r\\n\"", "AUTH secret", "CONFIG GET save", "MULTI", "GET k", "DISCARD")
	monitor.Session.Complete(<-monitor.Delivered)
	monitor.Collect()
	lines := strings.Split(strings.TrimSuffix(monitor.Take(), "\r\n"), "\r\n")
	// Each line must end with the database and the client's address, followed by the command.
	want := []string{`"SELECT" "2"`, `"SET" "k" "a\r\n"`, `"MULTI"`, `"DISCARD"`}
	if len(lines) != len(want) {
		t.Fatalf("MONITOR showed %q, want %q", lines, want)
	}
	for i := range want {
		if !strings.HasSuffix(lines[i], fmt.Sprintf(" [2 127.0.0.1:4000] %s", want[i])) || lines[i][0] != '+' {
			t.Errorf("MONITOR line = %q, want it to end with %s", lines[i], want[i])
		}
	}
	other.Do(`EVAL "return redis.call('GET', KEYS[1])" 1 k`)
	monitor.Session.Complete(<-monitor.Delivered)
	monitor.Collect()
	if text := monitor.Take(); !strings.Contains(text, ` [2 lua] "GET" "k"`) {
		t.Errorf("MONITOR showed %q, want the GET issued by the script", text)
	}
	monitor.Do("RESET")
	if other.Do("GET k"); h.Server.Redis().Hooks.Active.Load() {
		t.Error("the MONITOR hook is still active after RESET")
	}
}

// A write that is held by CLIENT PAUSE counts as a blocked client until CLIENT UNPAUSE releases it.
// A graceful shutdown (stop) must not wait for the pause to end, and must fail the write instead.
func TestClientPause_PausedClientsCountAsBlocked(t *testing.T) {
	t.Parallel()
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		admin := dialRESP(h)
		writer := dialRESP(h)
		admin.Want("+OK", "CLIENT PAUSE 10000000000000 WRITE")
		writer.Send("SET a 1")
		h.AwaitBlocked(1)
		admin.Want("+OK", "CLIENT UNPAUSE")
		writer.WantNext("+OK")
		h.AwaitBlocked(0)

		admin.Want("+OK", "CLIENT PAUSE 10000000000000 WRITE")
		writer.Send("SET a 2")
		h.AwaitBlocked(1)
		if took := stop(h, harness.Timeout); took > harness.Timeout/2 {
			t.Errorf("shutdown with a paused client took %v, want at most %v", took, harness.Timeout/2)
		}
		writer.WantNext("-...")
	})
}

func TestClientPause_MakesClientsWait(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)

		start := time.Now()
		pipeline(h, func(p *resptest.Pipeline) {
			p.Want("+OK", "CLIENT PAUSE 100 WRITE")
			p.Want(nil, "GET a")
			p.Want("+OK", "SET a 1")
			p.Want("1", "GET a")
		})
		if took := time.Since(start); took < 100*time.Millisecond {
			t.Errorf("the paused write took %v, want at least 100ms", took)
		}
		start = time.Now()
		pipeline(h, func(p *resptest.Pipeline) {
			p.Want("+OK", "CLIENT PAUSE 100000")
			p.Want("+OK", "CLIENT UNPAUSE")
			p.Want("1", "GET a")
		})
		// The pause was for 100 seconds, so this generous bound still shows that UNPAUSE ended it.
		if took := time.Since(start); took > 50*time.Second {
			t.Errorf("a read after CLIENT UNPAUSE took %v, want no delay", took)
		}
	})
}
