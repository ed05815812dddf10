//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/redis"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

func encoded(args ...string) string {
	var w resp.Writer
	w.Array(len(args))
	for _, arg := range args {
		w.BulkString(arg)
	}
	return string(w.Buf)
}

func TestAbsentClient_IsDisconnectedAt32MiBWhereverItsMessagesWait(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 60_000)
	onDrivers(t, func(t *testing.T, driver string) {
		for name, test := range map[string]struct{ listen, cause string }{
			"channel":       {"SUBSCRIBE news", encoded("PUBLISH", "news", large)},
			"shard channel": {"SSUBSCRIBE news", encoded("SPUBLISH", "news", large)},
			"long pattern":  {encoded("PSUBSCRIBE", "n"+strings.Repeat("*", len(large))), "PUBLISH news x\r\n"},
			"monitor":       {"MONITOR", encoded("EXISTS", large)},
			"tracking":      {"CLIENT TRACKING ON BCAST", encoded("SET", large, "x")},
			"behind BLPOP":  {"CLIENT TRACKING ON BCAST\r\nBLPOP q 0", encoded("SET", large, "x")},
		} {
			t.Run(name, func(t *testing.T) {
				h := newHarness(t, harnessOptions{})
				h.listen(driver)
				absent := h.talker(t)
				sender := h.connect()
				absent.conn.SetReadBuffer(64 << 10)
				absent.say("HELLO 3\r\n" + test.listen + "\r\n")
				var ses *session.Session
				h.await("the client listens", func() bool {
					for _, ses = range h.srv.Shared.Sessions.Open() {
						if c := redis.Describe(ses); c.Listening || c.Monitor || c.Tracking {
							return c.Blocked || !strings.Contains(test.listen, "BLPOP")
						}
					}
					return false
				})
				const kernel = 8 << 20 // at most in the buffers of the two sockets
				sent := 0
				for ; !ses.Disconnecting.Load() && sent <= session.MaxUnreadMessages+kernel; sent += len(large) {
					sender.send(test.cause)
					if driver == "loops" { // a full queue of invalidations would shrink
						h.await("the queue is empty", func() bool {
							return ses.Messages.Queued.Load() == 0 || ses.Disconnecting.Load()
						})
					}
				}
				// Invalidations that wait for a blocked writer become one message about all keys.
				shrinks := strings.Contains(test.listen, "TRACKING") && driver == "streams"
				cut := ses.Disconnecting.Load()
				used := h.srv.Shared.Buffers.Used()
				if (!cut && (!shrinks || used > session.MaxUnreadMessages+1<<20)) || sent < session.MaxUnreadMessages*9/10 {
					t.Fatalf("after %d MiB: disconnected %v, %d bytes in buffers", sent>>20, cut, used)
				}
				absent.conn.Close()
				h.srv.Shared.Disconnect(ses, metrics.ClosedKilled, "the test is over")
				h.await("the memory is returned", func() bool { return h.srv.Shared.Buffers.Used() < 1<<20 })
			})
		}
	})
}

func TestSubscriber_ThatReadsGetsMoreThan32MiB(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		c := h.talker(t)
		sender := h.connect()
		c.asks("SUBSCRIBE news\r\n", "*3", "subscribe", "news", ":1")
		publish := encoded("PUBLISH", "news", strings.Repeat("x", 1<<20))
		for i := range 48 { // always 8 MiB behind
			if sender.send(publish); i >= 8 {
				c.hears("*3", "message", "news", "x")
			}
		}
	})
}

func withBufferLimit(t *testing.T, limit int64) *harness {
	return newHarness(t, harnessOptions{settings: func(c *config.Server) {
		c.OutputLimit = 1 << 20
		c.BufferLimit = limit
	}})
}

func TestSubscriptions_AreLimitedInBytes(t *testing.T) {
	const limit = 4 << 20
	long := strings.Repeat("x", 100_000)
	for name, request := range map[string]func(i int) string{
		"channels":       func(i int) string { return encoded("SUBSCRIBE", fmt.Sprint(i, long)) },
		"shard channels": func(i int) string { return encoded("SSUBSCRIBE", fmt.Sprint(i, long)) },
		"patterns":       func(i int) string { return encoded("PSUBSCRIBE", fmt.Sprint(i, long)) },
		"costly patterns": func(i int) string {
			return encoded("PSUBSCRIBE", fmt.Sprint(i, strings.Repeat("*?", 20), "*"))
		},
		"prefixes": func(i int) string {
			return encoded("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", fmt.Sprint(i, long))
		},
	} {
		h := withBufferLimit(t, limit)
		c := h.connect()
		accepted := 0
		for accepted < 100 && c.send(request(accepted))[0] != '-' {
			accepted++
		}
		used := h.srv.Shared.Buffers.Used()
		if accepted == 0 || accepted*len(long) > limit/4 || used < int64(accepted*len(long)) {
			t.Errorf("%s: %d accepted, %d bytes charged", name, accepted, used)
		}
		if got := words(h.connect().send("SUBSCRIBE news\r\n")); got != "*3 subscribe news :1" {
			t.Errorf("%s: another client gets %s", name, got)
		}
		if c.send("RESET\r\n"); h.srv.Shared.Buffers.Used() >= int64(len(long)) {
			t.Errorf("%s: %d bytes stay charged", name, h.srv.Shared.Buffers.Used())
		}
	}
	c := newHarness(t, harnessOptions{}).connect()
	got := c.send(encoded("PSUBSCRIBE", strings.Repeat("[a]", 1<<20/3)))
	if !strings.HasPrefix(got, "-ERR too many subscriptions") {
		t.Errorf("a pattern of 1 MiB that compiles to more than 13 MiB: %.80q", got)
	}
}

func TestTrackingTable_InvalidatesOtherKeysWhenItsBytesAreUsedUp(t *testing.T) {
	const limit = 4 << 20
	h := withBufferLimit(t, limit)
	c := h.connect()
	told := 0
	c.send("HELLO 3\r\nCLIENT TRACKING ON\r\n")
	const keys, keyBytes = 100, 50_000
	for i := range keys {
		reply := c.send(encoded("GET", fmt.Sprint(i, strings.Repeat("x", keyBytes))))
		told += strings.Count(reply+c.pushed(), "invalidate")
	}
	kept := keys - told
	if kept == 0 || kept*keyBytes > limit/8 ||
		h.srv.Shared.Buffers.Used() < int64(kept*keyBytes) {
		t.Errorf("%d keys are kept, %d invalidated, %d bytes charged", kept, told, h.srv.Shared.Buffers.Used())
	}
	for i := range keys {
		reply := c.send(encoded("SET", fmt.Sprint(i, strings.Repeat("x", keyBytes)), "x"))
		told += strings.Count(reply+c.pushed(), "invalidate")
	}
	if told != keys {
		t.Errorf("%d of %d keys were invalidated", told, keys)
	}
	c.send(encoded("GET", strings.Repeat("x", keyBytes)))
	if c.send("CLIENT TRACKING OFF\r\n"); h.srv.Shared.Buffers.Used() >= keyBytes {
		t.Errorf("%d bytes stay charged", h.srv.Shared.Buffers.Used())
	}
}

func TestWatch_RefusesLongKeys(t *testing.T) {
	const maxWatchedKeyBytes = 2 << 10
	c := newHarness(t, harnessOptions{}).connectNative()
	for size, want := range map[int]wire.Status{maxWatchedKeyBytes: wire.OK, maxWatchedKeyBytes + 1: wire.TooLarge} {
		body := wire.WatchBody{Key: []byte(strings.Repeat("k", size))}
		if r := c.do(wire.OpWatch, wire.WatchBegin, body.Append(nil)); r.Status != want {
			t.Errorf("%d bytes: %v", size, r.Status)
		}
	}
}
