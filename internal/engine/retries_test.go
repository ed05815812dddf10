package engine_test

import (
	"crypto/sha1"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests that a retried write is executed at most once. A client of the native (binary)
// protocol tags each write with an idempotency key, which consists of a session ID and a sequence
// number. The partition stores the reply under that key until the client acknowledges it, and
// returns the stored reply to any retry.
//
// The first argument of nativeClient.do and of Numbered is the sequence number, so a call that
// repeats a number is a retry. harness.Command(0, 2, ...) builds a request without one, with no
// flags and a RESP2 reply. ledKey returns a key in a partition that the node leads, and the bubble
// functions run a test with a fake clock and a simulated network.

// This test checks that a retry with the same idempotency key returns the original reply and does
// not execute the write again. The steps share one cluster, but each uses its own client sessions.
func TestSessions_ExecuteRetriedWritesOnceInARealCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.Cluster(t, harness.Options{
			Policy:   wal.EverySec,
			Settings: func(c *config.Server) { c.MaxValueBytes = 1 << 20 },
		}, nil)[0]
		plain := s.Connect()
		key, _ := ledKey(t, s)
		sessions := byte(0)
		connect := func() *nativeClient {
			plain.Want(resptest.AnyInt, "DEL", key)
			c := newNativeClient(s)
			sessions++
			// The first 8 bytes of the ID hold the creation time. Changing the next byte makes the
			// ID unique.
			c.session[8] = sessions
			return c
		}
		const pop = "return redis.call('LPOP', KEYS[1])"
		pops := map[string][]string{
			"command": {"LPOP", key, "1"},
			"script":  {"EVAL", pop, "1", key},
			"script that stores the element": {"EVAL",
				"local j = redis.call('LPOP', KEYS[1]) redis.call('SET', '{'..KEYS[1]..'}', j) return j", "1", key},
			// VEGA EXEC takes the number of watched keys, each key with its version ("*" matches
			// any), and then each command preceded by its word count.
			"transaction": {"VEGA", "EXEC", "1", key, "*", "2", "LPOP", key, "2", "LLEN", key},
			"writes":      {"VEGA", "EXEC", "1", key, "*", "2", "LPOP", key, "2", "PERSIST", key},
		}
		for name, request := range pops {
			bubble.Step(t, "a large reply is stored or the write is rejected: "+name, func(t *testing.T) {
				c := connect()
				// Pop large elements without acknowledging the replies, until there is no space
				// left to store another reply and the write is rejected with BUSY.
				element := strings.Repeat("j", 900<<10)
				for sequence := uint64(1); ; sequence++ {
					plain.Want(resptest.AnyInt, "RPUSH", key, element)
					first := c.do(sequence, request...)
					if strings.HasPrefix(first, "BUSY") && sequence > 1 {
						break
					}
					if retry := c.do(sequence, request...); !strings.Contains(first, element) || retry != first ||
						sequence > 30 {
						t.Fatalf("write %d returned %.80q and its retry %.80q, want the same element "+
							"twice, and BUSY by write 30", sequence, first, retry)
					}
				}
				if n := plain.Int("LLEN", key); n != 1 {
					t.Errorf("after the rejected pop, the queue has %d elements, want 1", n)
				}
				// A small reply can still be stored. The sequence number 40 is higher than any used
				// above.
				plain.Want(2, "LPUSH", key, "small")
				if got := c.do(40, request...); !strings.Contains(got, "small") {
					t.Errorf("popping a small element returned %.80q, want the element", got)
				}
				// Acknowledging the replies frees their space, so the large element can now be
				// popped.
				c.acknowledged = 40
				if got := c.do(41, request...); !strings.Contains(got, element) {
					t.Errorf("after earlier replies were acknowledged, the pop returned %.80q, want "+
						"the large element", got)
				}
				c.acknowledged = 41
				c.do(42, "DEL", key)
			})
		}

		bubble.Step(t, "writes with an oversized combined reply are not executed", func(t *testing.T) {
			c := connect()
			request := []string{"VEGA", "EXEC", "1", key, "*"}
			for range 7 {
				plain.Want(resptest.AnyInt, "RPUSH", key, strings.Repeat("j", 900<<10))
				request = append(request, "2", "LPOP", key)
			}
			got := c.do(1, request...)
			left := plain.Int("LLEN", key)
			if !strings.HasPrefix(got, "-EXECABORT") || left != 7 {
				t.Errorf("the transaction returned %.80q and left %d elements, want EXECABORT and 7", got, left)
			}
		})

		// Each of the following requests fails because its function or script is not loaded. Even
		// after repair has loaded it, a retry must return the original error.
		const set = "return redis.call('SET', KEYS[1], 1)"
		load := func(name string) func() {
			return func() { plain.Want(name, "FUNCTION LOAD", library(name, name, set)) }
		}
		for name, c := range map[string]struct {
			request []string
			repair  func()
		}{
			"FCALL":          {[]string{"FCALL", "a", "1", key}, load("a")},
			"FCALL in MULTI": {[]string{"VEGA", "EXEC", "1", key, "*", "4", "FCALL", "b", "1", key}, load("b")},
			"VEGA COMMIT":    {[]string{"VEGA", "COMMIT", "1", key, "*", "4", "FCALL", "c", "1", key}, load("c")},
			"EVALSHA": {
				[]string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(set))), "1", key},
				func() { plain.Want(resptest.Any, "SCRIPT LOAD", set) },
			},
		} {
			bubble.Step(t, "a retry does not write after an error: "+name, func(t *testing.T) {
				client := connect()
				first := client.do(1, c.request...)
				c.repair()
				late := client.do(1, c.request...)
				if late != first || plain.Int("EXISTS", key) != 0 {
					t.Errorf("the first attempt returned %q and the retry %q, want the same "+
						"error and no write", first, late)
				}
				if got := client.do(2, c.request...); !strings.Contains(got, "+OK") {
					t.Errorf("a new request returned %q, want OK", got)
				}
			})
		}

		bubble.Step(t, "the reply indicates whether an error was stored", func(t *testing.T) {
			c := connect()
			for i, step := range []struct {
				request []string
				stored  bool
			}{
				{[]string{"FCALL", "none", "1", key}, true},
				{[]string{"LSET", key, "0", "x"}, true},
				{[]string{"FCALL", "none", "0"}, false},
				{[]string{"FUNCTION", "DELETE", "none"}, false},
			} {
				got := c.do(uint64(i+1), step.request...)
				// On an error reply, ReplyRetryAfter means that the reply was not stored for
				// retries.
				if stored := c.flags&wire.ReplyRetryAfter == 0; got[0] != '-' || stored != step.stored {
					t.Errorf("%q returned %q with stored = %v, want an error with stored = %v",
						step.request, got, stored, step.stored)
				}
			}
		})
	})
}

// A client may retry a script after a standalone node has been restarted with a peer address. The
// two modes store the reply in different places: a standalone node uses the partition of the first
// declared key, or partition 0, whereas a cluster uses the first key that the script accesses. The
// script must still not run twice.
func TestScript_RetryAfterARestartWithAPeerAddressIsNotExecutedAgain(t *testing.T) {
	for _, declaresKey := range []bool{false, true} {
		disk := vfs.NewMem()
		h := harness.New(t, harness.Options{Dir: "data", FS: disk, Policy: wal.Always})
		used := h.KeyIn(3)
		args := []string{"EVAL", fmt.Sprintf("return redis.call('INCR', '%s')", used), "0"}
		if declaresKey {
			args = append(args[:2], "1", h.KeyIn(2))
		}
		c := h.ConnectNative()
		script := c.Numbered(1, args...)
		harness.WantReply(t, "the first attempt", c.RoundTrip(script), wire.OK, ":1\r\n")

		// Restart from the same data as a cluster node, and send the same request again.
		h, p := harness.NewWithPeer(t, harness.Options{Dir: "data", FS: disk.CrashClone(nil), Policy: wal.Always})
		h.RedisCluster = false
		p.AutoComplete(t, rand.New(rand.NewPCG(1, 2)))
		script.OpFlags |= wire.CommandRetry
		retry := h.ConnectNative().RoundTrip(script)
		if string(retry.Body) != ":1\r\n" && retry.Status != wire.NeedsCoordinator {
			t.Errorf("declaresKey = %v: the retry returned %v %q, want the original reply or a redirect to "+
				"the coordinator",
				declaresKey, retry.Status, retry.Body)
		}
		if len(p.Entries) > 0 {
			t.Errorf("declaresKey = %v: the retry wrote %d log entries, want 0", declaresKey, len(p.Entries))
		}
	}
}

// After the leader is killed, a native client retries its BLPOP on the new leader. The list is
// empty by then, because the first attempt removed the element, so the retry must return the stored
// reply.
func TestNative_RetriedPopReturnsTheSameElement(t *testing.T) {
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		harness.WantReply(t, "push", c.RoundTrip(harness.Command(0, 2, "RPUSH", "jobs", "a")), wire.OK, ":1\r\n")
		for _, attempt := range []string{"first", "repeated"} {
			harness.WantReply(t, attempt, c.RoundTrip(c.Numbered(1, "BLPOP", "jobs", "0")), wire.OK,
				resptest.Array(resptest.Bulk("jobs"), resptest.Bulk("a")))
		}
		harness.WantReply(t, "another", c.RoundTrip(c.Numbered(2, "BLPOP", "jobs", "0")), wire.OK, "*-1\r\n")
	})
}

// A node that takes over from a killed leader does not have that leader's script cache. If a
// retried EVALSHA has already been executed, it must return the stored reply rather than NOSCRIPT,
// because the client would react to NOSCRIPT by running the script again with EVAL.
func TestNative_RetryOfAnUncachedScriptIsNotExecutedAgain(t *testing.T) {
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		scripts := c.Harness.Connect()
		sha := scripts.Words("SCRIPT LOAD", "return redis.call('INCR', KEYS[1])")
		first := c.Numbered(1, "EVALSHA", sha, "1", "n")
		harness.WantReply(t, "first", c.RoundTrip(first), wire.OK, ":1\r\n")
		scripts.Do("SCRIPT FLUSH")
		harness.WantReply(t, "repeated", c.RoundTrip(first), wire.OK, ":1\r\n")
		harness.WantReply(t, "another", c.RoundTrip(c.Numbered(2, "EVALSHA", sha, "1", "n")), wire.OK,
			"-NOSCRIPT No matching script. Please use EVAL.\r\n")
		harness.WantReply(t, "value", c.Call(wire.OpGet, 0, []byte("n")), wire.OK, "1")
	})
}

func TestJob_RejectedDuringShutdownIsRetryable(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.ConnectNative()
	h.Engine.Cancel()
	if r := c.RoundTrip(harness.Command(0, 2, "EVAL", "while true do end", "0")); r.Status != wire.ShuttingDown {
		t.Errorf("EVAL on a stopping node returned %q with status %v, want SHUTTING_DOWN", r.Body, r.Status)
	}
}
