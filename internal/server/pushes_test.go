//go:build integration || long

package server_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/redis"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover the memory limits on push messages, which the server sends without a request:
// pub/sub messages, MONITOR output and client tracking invalidations. Server.Buffers counts the
// memory held for all clients, which the buffer-limit setting bounds.
//
// onDrivers runs a test once for each network driver, "loops" (event loops) and "streams"
// (goroutines per connection), and listen opens the TCP port of the server with that driver.
// dialRESP connects a client over TCP and runs any setup commands, whereas h.Connect returns a
// client without a socket. Want(reply, command) sends a command and checks its reply, and WantNext
// checks the next message. A trailing "..." matches any suffix.

// A client that never reads must be disconnected once its unread push messages reach
// MaxUnreadMessages. The limit has to hold for every kind of push, regardless of which queue or
// buffer the messages are waiting in. Until then, write-timeout must not apply.
func TestAbsentClient_IsDisconnectedAt32MiBOfUnreadMessages(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 60_000)
	onDrivers(t, func(t *testing.T, driver string) {
		// listen is what the non-reading client sends, and cause is a command that pushes about 60
		// KB to it.
		for name, test := range map[string]struct{ listen, cause string }{
			"channel":       {"SUBSCRIBE news", resptest.Command("PUBLISH", "news", large)},
			"shard channel": {"SSUBSCRIBE news", resptest.Command("SPUBLISH", "news", large)},
			"long pattern": {resptest.Command("PSUBSCRIBE", "n"+strings.Repeat("*", len(large))),
				"PUBLISH news x\r\n"},
			"monitor":      {"MONITOR", resptest.Command("EXISTS", large)},
			"tracking":     {"CLIENT TRACKING ON BCAST", resptest.Command("SET", large, "x")},
			"behind BLPOP": {"CLIENT TRACKING ON BCAST\r\nBLPOP q 0", resptest.Command("SET", large, "x")},
		} {
			t.Run(name, func(t *testing.T) {
				h := harness.New(t, harness.Options{})
				listen(h, driver)
				nonReader := dialRESP(h)
				sender := h.Connect()
				nonReader.Conn.(*net.TCPConn).SetReadBuffer(64 << 10)
				nonReader.SendAll("HELLO 3", test.listen)
				var ses *session.Session
				suite.Eventually(t, "the client is listening", func() bool {
					for _, ses = range h.Server.Connections.Open() {
						if c := redis.Describe(ses); c.Subscribed || c.Monitor || c.Tracking {
							return c.Blocked || !strings.Contains(test.listen, "BLPOP")
						}
					}
					return false
				})
				const kernelBytes = 8 << 20 // upper bound for the buffers of both sockets
				sent := 0
				for ; !ses.Disconnecting.Load() && sent <= session.MaxUnreadMessages+kernelBytes; sent += len(large) {
					sender.Exchange(test.cause)
					h.Server.Connections.Reap(ses, h.Server.NowMs()+time.Hour.Milliseconds())
					// Let the queue drain, because a full queue of invalidations would be collapsed
					// into a single message.
					if driver == "loops" && strings.Contains(test.listen, "TRACKING") {
						suite.Eventually(t, "the queue is empty", func() bool {
							return ses.Messages.Queued.Load() == 0 || ses.Disconnecting.Load()
						})
					}
				}
				// Invalidations that queue up behind a blocked writer are collapsed into one
				// message that invalidates all keys, so the client may stay connected.
				mayCollapse := strings.Contains(test.listen, "TRACKING") && driver == "streams"
				disconnected := ses.Disconnecting.Load()
				used := h.Server.Buffers.Used()
				// Fail if the client is still connected (unless collapsing kept its memory within
				// the limit), or if it was disconnected well before the limit.
				if (!disconnected && (!mayCollapse || used > session.MaxUnreadMessages+1<<20)) ||
					sent < session.MaxUnreadMessages*9/10 {
					t.Fatalf("after sending %d MiB: disconnected = %v with %d bytes in buffers, want the "+
						"limit enforced at about 32 MiB", sent>>20, disconnected, used)
				}
				nonReader.Close()
				h.Server.Connections.Disconnect(ses, metrics.ClosedKilled, "the test is over")
				suite.Eventually(t, "the memory is released", func() bool { return h.Server.Buffers.Used() < 1<<20 })
			})
		}
	})
}

// The 32 MiB limit applies to the unread backlog, not to the total. A subscriber whose backlog
// stays at 8 MiB must remain connected while 48 MiB are published.
func TestSubscriber_ThatKeepsReadingReceivesMoreThan32MiB(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		c := dialRESP(h)
		sender := h.Connect()
		c.Want([]any{"subscribe", "news", 1}, "SUBSCRIBE news")
		publish := resptest.Command("PUBLISH", "news", strings.Repeat("x", 1<<20))
		for i := range 48 { // the subscriber lags 8 MiB behind
			if sender.Exchange(publish); i >= 8 {
				c.WantNext([]any{"message", "news", "x..."})
			}
		}
	})
}

// The subscribers read one after another, so all but one of them have a full socket at any time. If
// each had its own copy of the messages, the total would be many times buffer-limit.
func TestBroadcast_IsStoredOnceForAllSubscribers(t *testing.T) {
	const limit = 32 << 20
	for _, test := range []struct{ subscribers, messages, size int }{
		{16, 1, 6 << 20}, {24, 40, 100_000}, {16, 5000, 1000}, {400, 1, 100_000},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			onDrivers(t, func(t *testing.T, driver string) {
				h := withBufferLimit(t, limit)
				listen(h, driver)
				var subscribers []*resptest.Client
				pattern := func(i int) string { return "n" + strings.Repeat("*", 1+i%12) }
				for i := range test.subscribers {
					subscribers = append(subscribers, dialRESP(h, "PSUBSCRIBE "+pattern(i)))
				}
				before := h.Server.Buffers.Used()
				sender := h.Connect()
				filler := strings.Repeat("0123456789", test.size/10)
				for n := range test.messages {
					sender.Want(test.subscribers, "PUBLISH news", fmt.Sprint(n, filler))
				}
				for i, c := range subscribers {
					if used := h.Server.Buffers.Used() - before; used > limit/2 {
						t.Fatalf("the messages use %d bytes, want at most %d", used, limit/2)
					}
					c.Send("PUNSUBSCRIBE") // the reply must come after all messages
					for n := range test.messages {
						if c.Receive() != resptest.Command("pmessage", pattern(i), "news", fmt.Sprint(n, filler)) {
							t.Fatalf("subscriber %d: message %d is missing or corrupt", i, n)
						}
					}
					c.WantNext([]any{"punsubscribe", pattern(i), 0})
				}
				suite.Eventually(t, "the memory is released",
					func() bool { return h.Server.Buffers.Used() <= before })
			})
		})
	}
}

// A subscriber that stops reading is disconnected when it exhausts buffer-limit. The messages that
// it does receive must be consecutive, and the other subscriber must be unaffected.
func TestSubscriber_ThatExhaustsSmallBuffersIsClosedWithoutAGap(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := withBufferLimit(t, 8<<20)
		listen(h, driver)
		stalled := dialRESP(h, "SUBSCRIBE news")
		reader := dialRESP(h, "SUBSCRIBE news")
		sender := h.Connect()
		message := func(n int) string { return fmt.Sprint(n, strings.Repeat("x", 200_000)) }
		const messages = 120 // in total, less than MaxUnreadMessages
		for n := range messages {
			sender.Want(resptest.AnyInt, "PUBLISH news", message(n))
			reader.WantNext([]any{"message", "news", message(n)})
		}
		for n := range messages {
			got, err := stalled.TryReceive()
			if err != nil {
				return
			}
			resptest.Check(t, got, []any{"message", "news", message(n)})
		}
		t.Error("the stalled subscriber received every message, want it to be disconnected")
	})
}

func withBufferLimit(t *testing.T, limit int64) *harness.Harness {
	return harness.New(t, harness.Options{Settings: func(c *config.Server) {
		c.OutputLimit = 1 << 20
		c.BufferLimit = limit
	}})
}

// A client adds large subscriptions of each kind until one is rejected. They must count toward
// buffer-limit, leave enough memory for another client to subscribe, and be released by RESET.
func TestSubscriptions_AreLimitedInBytes(t *testing.T) {
	const limit = 4 << 20
	long := strings.Repeat("x", 100_000)
	for name, request := range map[string]func(i int) string{
		"channels":       func(i int) string { return resptest.Command("SUBSCRIBE", fmt.Sprint(i, long)) },
		"shard channels": func(i int) string { return resptest.Command("SSUBSCRIBE", fmt.Sprint(i, long)) },
		"patterns":       func(i int) string { return resptest.Command("PSUBSCRIBE", fmt.Sprint(i, long)) },
		"costly patterns": func(i int) string {
			return resptest.Command("PSUBSCRIBE", fmt.Sprint(i, strings.Repeat("*?", 20), "*"))
		},
		"prefixes": func(i int) string {
			return resptest.Command("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", fmt.Sprint(i, long))
		},
	} {
		h := withBufferLimit(t, limit)
		c := h.Connect()
		accepted := 0
		for accepted < 100 && c.Exchange(request(accepted))[0] != '-' {
			accepted++
		}
		used := h.Server.Buffers.Used()
		if accepted == 0 || accepted*len(long) > limit/4*3 || used < int64(accepted*len(long)) {
			t.Errorf("%s: %d subscriptions accepted and %d bytes charged, want some accepted, all charged "+
				"and at most 3/4 of the limit", name, accepted, used)
		}
		h.Connect().Want([]any{"subscribe", "news", 1}, "SUBSCRIBE news")
		if c.Do("RESET"); h.Server.Buffers.Used() >= int64(len(long)) {
			t.Errorf("%s: %d bytes are still charged after RESET", name, h.Server.Buffers.Used())
		}
	}
	c := harness.New(t, harness.Options{}).Connect()
	got := c.Do("PSUBSCRIBE", strings.Repeat("[a]", 1<<20/3))
	if !strings.HasPrefix(got, "-ERR too many subscriptions") {
		t.Errorf("PSUBSCRIBE with a 1 MiB pattern that compiles to over 13 MiB = %.80q, want a too many "+
			"subscriptions error", got)
	}
}

// With CLIENT TRACKING, the server records the keys that a client has read, so that it can send an
// invalidation when one changes. When that table is full, it must send invalidations early instead
// of silently forgetting keys.
func TestTrackingTable_InvalidatesOtherKeysWhenFull(t *testing.T) {
	const limit = 4 << 20
	h := withBufferLimit(t, limit)
	c := h.Connect()
	// Read 5 MB of key names. The table must stay within 3/8 of the limit by invalidating keys
	// early.
	invalidated := 0
	c.DoAll("HELLO 3", "CLIENT TRACKING ON")
	const keys, keyBytes = 100, 50_000
	for i := range keys {
		reply := c.Exchange(resptest.Command("GET", fmt.Sprint(i, strings.Repeat("x", keyBytes))))
		invalidated += strings.Count(reply+c.Pushed(), "invalidate")
	}
	tracked := keys - invalidated
	if tracked == 0 || tracked*keyBytes > limit/8*3 ||
		h.Server.Buffers.Used() < int64(tracked*keyBytes) {
		t.Errorf("%d keys tracked, %d invalidated and %d bytes charged; want some tracked, all charged and "+
			"at most 3/8 of the limit", tracked, invalidated, h.Server.Buffers.Used())
	}
	for i := range keys {
		reply := c.Exchange(resptest.Command("SET", fmt.Sprint(i, strings.Repeat("x", keyBytes)), "x"))
		invalidated += strings.Count(reply+c.Pushed(), "invalidate")
	}
	// After all the keys have been written, each must have been invalidated exactly once, either
	// early or by its write.
	if invalidated != keys {
		t.Errorf("%d keys were invalidated, want %d", invalidated, keys)
	}
	c.Exchange(resptest.Command("GET", strings.Repeat("x", keyBytes)))
	if c.Do("CLIENT TRACKING OFF"); h.Server.Buffers.Used() >= keyBytes {
		t.Errorf("%d bytes are still charged after CLIENT TRACKING OFF", h.Server.Buffers.Used())
	}
}
