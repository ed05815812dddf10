//go:build integration || long

package server_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover the lifecycle of a client that is blocked in a command such as BLPOP, using
// real sockets. They rely on the following helpers:
//   - onDrivers runs a test once for each network driver, "loops" (event loops) and "streams"
//     (goroutines per connection), and listen opens the TCP port of the server with that driver.
//   - onServers runs a test against a listening server, for every combination of driver and
//     persistence policy.
//   - dialRESP connects a client. Its Want(reply, command) sends a command and checks the reply,
//     Send only sends, and WantNext only checks the next replies. A trailing "..." matches any
//     suffix.
//   - h.AwaitBlocked(n) waits until the server has exactly n blocked clients.
//   - stop shuts the server down gracefully and returns how long that took.

// A blocked client is released by its timeout or by CLIENT UNBLOCK. A command that is pipelined
// after BLPOP must wait for it, so the first timeout is still reported in RESP2 even though HELLO 3
// has already been sent.
func TestBLPop_BlockedClientIsReleased(t *testing.T) {
	var modules []any
	for _, name := range []string{"bf", "ReJSON", "search"} {
		modules = append(modules, []any{"name", name, "ver", resptest.AnyInt, "path", resptest.Any, "args", []any{}})
	}
	onServers(t, func(t *testing.T, h *harness.Harness) {
		other := dialRESP(h)
		c := dialRESP(h)
		id := c.Int("CLIENT ID")
		c.SendAll("BLPOP a 0.01", "HELLO 3")
		c.WantNext(resptest.NilArray, []any{
			"server", "redis", "version", "8...", "proto", 3, "id", id,
			"mode", resptest.Any, "role", resptest.Any, "modules", modules,
		})
		c.Want(nil, "BLPOP a 0.01")

		// By default, and with TIMEOUT, CLIENT UNBLOCK makes BLPOP reply as if it had timed out.
		for reason, want := range map[string]any{
			"":        nil,
			"TIMEOUT": nil,
			"ERROR":   "-UNBLOCKED client unblocked via CLIENT UNBLOCK",
		} {
			c.Send("BLPOP a 0")
			h.AwaitBlocked(1)
			other.Want(1, fmt.Sprintf("CLIENT UNBLOCK %d %s", id, reason))
			c.WantNext(want)
		}
		// The client is no longer blocked, so there is nothing to release.
		other.Want(0, "CLIENT UNBLOCK", id)
		other.Want("-ERR value is not an integer...", "CLIENT UNBLOCK x")
		other.Want("-ERR CLIENT UNBLOCK reason...", "CLIENT UNBLOCK 1 now")
	})
}

// A blocked client that has disconnected must not consume an element. The element goes to the next
// blocked client instead.
func TestBLPop_DisconnectedClientDoesNotConsumeAnElement(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness.Harness) {
		disconnected := dialRESP(h)
		next := dialRESP(h)
		producer := dialRESP(h)
		disconnected.Send("BLPOP a 0")
		h.AwaitBlocked(1)
		next.Send("BLPOP a 0")
		h.AwaitBlocked(2)
		disconnected.Close()
		h.AwaitBlocked(1)
		producer.Want(1, "RPUSH a 1")
		next.WantNext([]any{"a", "1"})
	})
}

// Several workers pop concurrently from two lists with different blocking commands. Each element
// must be delivered to exactly one of them.
func TestBLPop_EveryElementIsDeliveredOnce(t *testing.T) {
	t.Parallel()
	onServers(t, func(t *testing.T, h *harness.Harness) {
		pops := []string{"BLPOP q1 q2 0", "BRPOP q2 q1 0", "BLMPOP 0 2 q2 q1 LEFT", "BLPOP q2 0.001"}
		workers := 8
		// Use 500 elements normally, and 2,000 with the "long" build tag.
		jobs := suite.Size(500, 2000)
		done := make(chan string, jobs)
		for i := range workers {
			c := dialRESP(h)
			go func() {
				for {
					reply := c.Do(pops[i%len(pops)])
					if resptest.Lost(reply) {
						return
					}
					words := resptest.Strings(reply)
					// The element is the last word in the reply to each of these commands. A reply
					// to a timeout contains no job.
					if last := words[len(words)-1]; strings.HasPrefix(last, "job") {
						done <- last
					}
				}
			}()
		}
		producer := dialRESP(h)
		go func() {
			for i := range jobs {
				producer.Send(fmt.Sprintf("RPUSH q%d job%d", 1+i%2, i))
			}
		}()
		seen := map[string]bool{}
		expired := time.After(harness.Timeout)
		for len(seen) < jobs {
			select {
			case job := <-done:
				if seen[job] {
					t.Fatalf("%q was delivered twice", job)
				}
				seen[job] = true
			case <-expired:
				t.Fatalf("timed out after %d of %d jobs were delivered", len(seen), jobs)
			}
		}
		stop(h, harness.Timeout)
	})
}

func TestBLPop_ShutdownReleasesBlockedClients(t *testing.T) {
	t.Parallel()
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		c := dialRESP(h)
		c.Send("BLPOP a 0")
		h.AwaitBlocked(1)
		if took := stop(h, harness.Timeout); took > harness.Timeout/2 {
			t.Errorf("shutdown with a blocked client took %v, want at most %v", took, harness.Timeout/2)
		}
		c.WantNext("-UNBLOCKED...")
	})
}

// The log rejects the write five times, and the server retries it internally. MONITOR must show the
// command only once.
func TestRetry_AppearsOnlyOnceInMonitor(t *testing.T) {
	h := harness.New(t, harness.Options{})
	busy := h.InjectBusyLog()
	listen(h, "streams")
	monitor := dialRESP(h)
	c := dialRESP(h)
	monitor.Want("+OK", "MONITOR")

	busy.Rejections.Store(5)
	c.Want("+OK", "SET k v")
	c.Want("v", "GET k")
	monitor.WantNext(resptest.Contains(`"SET" "k" "v"`), resptest.Contains(`"GET" "k"`))
	if left := busy.Rejections.Load(); left > 0 {
		t.Errorf("%d injected rejections were not triggered, want 0", left)
	}
}

// busyEngine wraps the engine, which executes commands, and rejects a set number of requests, like
// a proxy whose queues are full. The server retries such requests internally. Each connection
// reaches the engine through its own backend, so the rejections are injected in busyBackend.
type busyEngine struct {
	request.Engine
	rejections atomic.Int32
}

func (e *busyEngine) Connect(c request.Client) request.LocalBackend {
	return &busyBackend{e.Engine.Connect(c), e}
}

type busyBackend struct {
	request.LocalBackend
	engine *busyEngine
}

func (b *busyBackend) Execute(r *request.Request, out *request.Reply) (pending bool) {
	if b.engine.rejections.Add(-1) >= 0 {
		out.Err = request.ErrKeyReserved
		return false
	}
	return b.LocalBackend.Execute(r, out)
}

func (b *busyBackend) Await(r *request.Request, wake func()) request.Waiter {
	return timedWaiter{b.LocalBackend.Await(r, wake)}
}

// timedWaiter starts the timeout at the first attempt, like the proxy's waiter.
type timedWaiter struct{ request.Waiter }

func (timedWaiter) Waits() bool { return true }

func (timedWaiter) Attempted() {}

// The list already has an element, so BLPOP must return it, even if its timeout expires while the
// backend is rejecting attempts.
func TestBLPop_DoesNotTimeOutWhileItsBackendIsBusy(t *testing.T) {
	busy := new(busyEngine)
	h := harness.New(t, harness.Options{Server: func(o *server.Options) {
		newEngine := o.NewEngine
		o.NewEngine = func(env request.Environment) request.Engine {
			busy.Engine = newEngine(env)
			return busy
		}
	}})
	listen(h, "streams")
	c := dialRESP(h)
	c.Want(1, "RPUSH q a")
	busy.rejections.Store(30) // stay busy for much longer than the timeout
	c.Want([]any{"q", "a"}, "BLPOP q 0.001")
	if left := busy.rejections.Load(); left > 0 {
		t.Errorf("%d injected rejections were not triggered, want 0", left)
	}
}
