package engine_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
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
