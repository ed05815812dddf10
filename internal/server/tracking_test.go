//go:build integration || long

package server_test

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests the two ways in which clients are notified of changed keys: invalidation messages
// for client-side caching (CLIENT TRACKING), and keyspace events.
//
// onServers runs a test against a single-node server for every combination of network driver and
// fsync policy. dialRESP connects a client and runs any setup commands. A client's Want method
// takes the expected reply and then the command to send, where a trailing "..." matches by prefix.
// SendAll only sends, and WantNext only checks the next replies or push messages.

// invalidation returns the RESP3 push message that invalidates key.
func invalidation(key string) resptest.Push { return resptest.Push{"invalidate", []any{key}} }

// Each tracking mode has its own check function, in which c is the tracking client and writer is a
// second client that changes keys. The checks also catch unwanted invalidations, because such a
// message would arrive in place of the next expected one.
func TestClientTracking_InvalidatesChangedKeys(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness.Harness) {
		c := dialRESP(h, "HELLO 3")
		writer := dialRESP(h)
		for _, mode := range []struct {
			options string
			check   func(c, writer *resptest.Client)
		}{
			{"", checkDefaultTracking},
			{"optin", checkOptInTracking},
			{"optout", checkOptOutTracking},
			{"bcast prefix user: noloop", checkBroadcastTracking},
		} {
			c.Want("+OK", "CLIENT TRACKING off")
			c.Want("+OK", "CLIENT TRACKING on "+mode.options)
			mode.check(c, writer)
		}

		c.Want("+RESET", "RESET")
		// RESET turns tracking off, which GETREDIR reports as -1.
		c.Want(-1, "CLIENT GETREDIR")
		if n := h.Server.Messaging.Hub.TrackingClients(); n != 0 {
			t.Errorf("%d clients are tracked after RESET, want 0", n)
		}
	})
}

func checkDefaultTracking(c, writer *resptest.Client) {
	c.SendAll("SET a 1", "GET a", "GET b")
	c.WantNext("+OK", "1", nil)
	writer.Want("+OK", "SET a 2")
	c.WantNext(invalidation("a"))

	// A key is invalidated only once until the client reads it again.
	writer.Want("+OK", "SET a 3")
	writer.Want(1, "RPUSH b x")
	c.WantNext(invalidation("b"))

	// The reply to the client's own write precedes the invalidation.
	c.SendAll("GET own", "SET own 1")
	c.WantNext(nil, "+OK", invalidation("own"))

	// Reads inside a transaction are tracked.
	c.SendAll("MULTI", "PTTL a", "GET a", "EXEC")
	c.WantNext("+OK", "+QUEUED", "+QUEUED", []any{-1, "3"})
	writer.Want(1, "DEL a")
	c.WantNext(invalidation("a"))

	// Reads of missing keys are tracked too.
	c.Want(nil, "GET a")
	writer.Want("+OK", "SET a 1 PX 1")
	c.WantNext(invalidation("a"))

	// A flush invalidates all keys with one message.
	c.Want(nil, "GET k")
	writer.Want("+OK", "FLUSHALL")
	c.WantNext(resptest.Push{"invalidate", nil})
}

// checkOptInTracking checks that only the read directly after "CLIENT CACHING yes" is tracked.
func checkOptInTracking(c, writer *resptest.Client) {
	c.SendAll("GET before", "CLIENT CACHING yes", "GET chosen", "GET after")
	c.WantNext(nil, "+OK", nil, nil)
	writer.Want("+OK", "MSET before 1 after 1")
	writer.Want("+OK", "SET chosen 1")
	c.WantNext(invalidation("chosen"))
}

// checkOptOutTracking checks that the read directly after "CLIENT CACHING no" is not tracked.
func checkOptOutTracking(c, writer *resptest.Client) {
	c.SendAll("CLIENT CACHING no", "GET skipped", "GET cached")
	c.WantNext("+OK", nil, nil)
	writer.Want("+OK", "SET skipped 1")
	writer.Want("+OK", "SET cached 1")
	c.WantNext(invalidation("cached"))
}

// checkBroadcastTracking checks that all keys with the prefix "user:" are invalidated without
// having been read, except for the client's own writes (NOLOOP).
func checkBroadcastTracking(c, writer *resptest.Client) {
	c.Want("+OK", "SET user:own x")
	writer.Want("+OK", "MSET a 1 user:other 1")
	c.WantNext(invalidation("user:other"))
	c.Want("-ERR Prefix 'us' overlaps with an existing prefix 'user:'...", "CLIENT TRACKING on bcast prefix us")
}

func TestClientTracking_RedirectedInvalidationPrecedesTheNextReplyOfItsTarget(t *testing.T) {
	h := harness.New(t, harness.Options{})
	target := h.Connect()
	c := h.Connect()
	target.Want(resptest.Any, "HELLO 3")
	c.Want("+OK", "CLIENT TRACKING ON REDIRECT", target.Session.ID)
	c.Want(nil, "GET k")
	c.Want("+OK", "SET k 1")

	// The session receives this input before it is signaled that a message is waiting.
	target.Send("PING")
	resptest.Check(t, target.Take(), invalidation("k"), "+PONG")
}

func TestClientTracking_RedirectsInvalidationsInRESP2(t *testing.T) {
	const channel = "__redis__:invalidate"
	onServers(t, func(t *testing.T, h *harness.Harness) {
		// RESP2 has no push messages, so invalidations go to a second connection that subscribes to
		// a special channel.
		target := dialRESP(h)
		id := target.Int("CLIENT ID")
		target.Want([]any{"subscribe", channel, 1}, "SUBSCRIBE", channel)

		c := dialRESP(h)
		c.Want("+OK", "CLIENT TRACKING on REDIRECT", id)
		c.Want(nil, "GET a")
		dialRESP(h).Want("+OK", "SET a 1")
		target.WantNext([]any{"message", channel, []any{"a"}})

		// An unknown client ID and invalid combinations of options are rejected.
		c.Want("-ERR The client ID...", "CLIENT TRACKING on REDIRECT 123456")
		c.Want("-ERR You can't specify both...", "CLIENT TRACKING on OPTIN OPTOUT")
		c.Want("-ERR PREFIX option...", "CLIENT TRACKING on PREFIX a")
		c.Want("-ERR CLIENT CACHING can be called...", "CLIENT CACHING yes")
	})
}

func TestKeyspaceEvents_ChangesOfKeysArePublished(t *testing.T) {
	t.Parallel()
	const pattern = "__key*"
	onServers(t, func(t *testing.T, h *harness.Harness) {
		c := dialRESP(h)
		// K enables the keyspace channels, E the keyevent channels, and A all common event classes.
		// As in Redis, CONFIG GET returns the letters in a canonical order.
		c.Want("+OK", "CONFIG SET notify-keyspace-events KEA")
		c.Want([]any{"notify-keyspace-events", "AKE"}, "CONFIG GET notify-keyspace-events")
		subscriber := dialRESP(h)
		subscriber.Want([]any{"psubscribe", pattern, 1}, "PSUBSCRIBE", pattern)
		// Each event is published twice: on the key's channel and on the event's channel.
		wantEvents := func(key string, events ...string) {
			t.Helper()
			for _, event := range events {
				subscriber.WantNext([]any{"pmessage", pattern, "__keyspace@0__:" + key, event})
				subscriber.WantNext([]any{"pmessage", pattern, "__keyevent@0__:" + event, key})
			}
		}

		c.Want("+OK", "SET a 1 EX 100")
		wantEvents("a", "set", "expire")
		c.Want(2, "INCR a")
		wantEvents("a", "incrby")
		c.Want(1, "DEL a none")
		wantEvents("a", "del")

		c.Want(2, "RPUSH l 1 2")
		wantEvents("l", "rpush")
		c.Want([]any{"l", "1"}, "BLPOP l 0")
		wantEvents("l", "lpop")
		// Popping the last element also deletes the key.
		c.Want("2", "RPOP l")
		wantEvents("l", "rpop", "del")

		c.Want(0, "PEXPIRE none 1") // does not cause an event
		c.Want("+OK", "SET e 1 PX 5")
		wantEvents("e", "set", "expire")
		h.Clock.Advance(time.Second)
		wantEvents("e", "expired")
	})
}
