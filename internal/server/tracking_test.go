//go:build integration || long

package server

import (
	"fmt"
	"testing"
	"time"
)

func TestClientTracking_ClientsAreToldWhichOfTheirKeysHaveChanged(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		c := h.talker(t)
		other := h.talker(t)
		c.asks("HELLO 3\r\nECHO ready\r\n", "%")
		for line := ""; line != "ready\r\n"; {
			line, _ = c.in.ReadString('\n')
		}
		invalidated := func(key string) { c.t.Helper(); c.hears(">2", "invalidate", "*1", key) }
		c.asks("CLIENT TRACKING on\r\nSET a 1\r\nGET a\r\nGET b\r\n", "+OK", "+OK", "1", "_")
		other.asks("SET a 2\r\n", "+OK")
		invalidated("a")
		other.asks("SET a 3\r\nRPUSH b x\r\n", "+OK", ":1") // a was told once, and not read since
		invalidated("b")

		// The reply to the client's own write comes first.
		c.asks("GET own\r\nSET own 1\r\n", "_", "+OK")
		invalidated("own")

		// A transaction's reads count, and changes between other keys come before a reply that could show them.
		c.asks("MULTI\r\nPTTL a\r\nGET a\r\nEXEC\r\n", "+OK", "+QUEUED", "+QUEUED", "*2", ":-1", "3")
		other.asks("DEL a\r\n", ":1")
		invalidated("a")

		c.asks("GET a\r\n", "_")
		other.asks("SET a 1 PX 1\r\n", "+OK")
		invalidated("a")
		c.asks("GET k\r\n", "_")
		other.asks("FLUSHALL\r\n", "+OK")
		c.hears(">2", "invalidate", "_")

		c.asks("CLIENT TRACKING off\r\nCLIENT TRACKING on optin\r\nGET a\r\nCLIENT CACHING yes\r\nGET b\r\nGET c\r\n", "+OK", "+OK", "_", "+OK", "_", "_")
		other.asks("MSET a 1 c 1\r\nSET b 1\r\n", "+OK", "+OK")
		invalidated("b")
		c.asks("CLIENT TRACKING off\r\nCLIENT TRACKING on optout\r\nCLIENT CACHING no\r\nGET skipped\r\nGET cached\r\n", "+OK", "+OK", "+OK", "_", "_")
		other.asks("SET skipped 1\r\nSET cached 1\r\n", "+OK", "+OK")
		invalidated("cached")
		c.asks("CLIENT TRACKING off\r\nCLIENT TRACKING on bcast prefix user: noloop\r\nSET user:1 x\r\n", "+OK", "+OK", "+OK")
		other.asks("MSET a 1 user:2 1\r\n", "+OK")
		invalidated("user:2")
		c.asks("CLIENT TRACKING on bcast prefix us\r\n", "-ERR Prefix 'us' overlaps with an existing prefix 'user:'")
		c.asks("RESET\r\nCLIENT GETREDIR\r\n", "+RESET", ":-1")
		if n := h.srv.Shared.Hub.TrackingClients(); n != 0 {
			t.Errorf("%d clients are tracked", n)
		}
	})
}

func TestClientTracking_RedirectedInvalidationPrecedesTheNextReplyOfItsTarget(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	target := h.connect()
	c := h.connect()
	target.send("HELLO 3\r\n")
	c.send(fmt.Sprintf("CLIENT TRACKING ON REDIRECT %d\r\nGET k\r\nSET k 1\r\n", target.ses.ID))
	target.ses.Input([]byte("PING\r\n")) // the driver has read this before it has delivered the signal
	target.collect()
	if got := target.take(); got != ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n+PONG\r\n" {
		t.Errorf("the target of the redirection received %q, want an invalidation of k and PONG", got)
	}
}

func TestClientTracking_InvalidationsOfARESP2ClientGoToAnother(t *testing.T) {
	onServers(t, func(t *testing.T, h *harness) {
		c := h.talker(t)
		listener := h.talker(t)
		other := h.talker(t)
		listener.asks("SUBSCRIBE __redis__:invalidate\r\n", "*3", "subscribe", "__redis__", ":1")
		id := uint64(0)
		for _, ses := range h.srv.Shared.Sessions.Open() {
			if ses.Status.Subscribed.Load() {
				id = ses.ID
			}
		}
		c.asks(fmt.Sprintf("CLIENT TRACKING on REDIRECT %d\r\nGET a\r\n", id), "+OK", "$-1")
		other.asks("SET a 1\r\n", "+OK")
		listener.hears("*3", "message", "__redis__:invalidate", "*1", "a")
		c.asks("CLIENT TRACKING on REDIRECT 123456\r\nCLIENT TRACKING on OPTIN OPTOUT\r\nCLIENT TRACKING on PREFIX a\r\nCLIENT CACHING yes\r\n", "-ERR The client ID", "-ERR You can't specify both", "-ERR PREFIX option", "-ERR CLIENT CACHING can be called")
	})
}

func TestKeyspaceEvents_ChangesOfKeysArePublished(t *testing.T) {
	t.Parallel()
	onServers(t, func(t *testing.T, h *harness) {
		c := h.talker(t)
		other := h.talker(t)
		other.asks("CONFIG SET notify-keyspace-events KEA\r\nCONFIG GET notify-keyspace-events\r\n", "+OK", "*2", "notify", "AKE")
		c.asks("PSUBSCRIBE __key*\r\n", "*3", "psubscribe", "__key", ":1")
		for _, test := range []struct {
			request string
			events  []string
		}{
			{"SET a 1 EX 100", []string{"set", "expire"}},
			{"INCR a", []string{"incrby"}},
			{"DEL a none", []string{"del"}},
			{"RPUSH l 1 2", []string{"rpush"}},
			{"BLPOP l 0", []string{"lpop"}},
			{"RPOP l", []string{"rpop", "del"}},
			{"PEXPIRE none 1", nil},
		} {
			other.say(test.request + "\r\nECHO end\r\n")
			for line := ""; line != "end\r\n"; {
				line, _ = other.in.ReadString('\n')
			}
			for _, event := range test.events {
				c.hears("*4", "pmessage", "__key", "__keyspace@0__:", event, "*4", "pmessage", "__key", "__keyevent@0__:"+event, "")
			}
		}
		other.asks("SET e 1 PX 5\r\n", "+OK")
		c.hears("*4", "pmessage", "__key", "__keyspace@0__:e", "set", "*4", "pmessage", "__key", "__keyevent@0__:set", "e")
		c.hears("*4", "pmessage", "__key", "__keyspace@0__:e", "expire", "*4", "pmessage", "__key", "__keyevent@0__:expire", "e")
		h.clock.Advance(time.Second)
		c.hears("*4", "pmessage", "__key", "__keyspace@0__:e", "expired", "*4", "pmessage", "__key", "__keyevent@0__:expired", "e")
	})
}
