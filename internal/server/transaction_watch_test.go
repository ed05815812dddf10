//go:build integration || long

package server_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests transactions whose partition (a shard of the keyspace with its own Raft group)
// changes its leader after WATCH. The tests run one server, in which a fake, harness.Peer, replaces
// Raft so that they can move the leadership and inject errors.
//
// h.KeyIn(n) returns a key in partition n. c.Try and c.TryRaw send commands and return the raw RESP
// replies that are ready, without waiting for the rest. In the commands, "@" is a placeholder for
// the watched key.

// If leadership moves after WATCH, EXEC must return nil as if a watched key had changed, so that
// the client restarts the transaction from WATCH.
func TestExec_ReturnsNilInsteadOfARedirection(t *testing.T) {
	// These are the replies to MULTI, the queued command and EXEC. The 0 passed to SetLeader,
	// RemoveLeader and KeyIn is a partition number.
	aborted := []any{"+OK", "+QUEUED", resptest.NilArray}
	for name, moveLeader := range map[string]func(*harness.Peer){
		"another leader":         func(p *harness.Peer) { p.SetLeader("10.0.0.2:7000", 0) },
		"leader address unknown": func(p *harness.Peer) { p.SetLeader("", 0) },
		"no leader":              func(p *harness.Peer) { p.RemoveLeader(0) },
	} {
		for _, command := range []string{"SET @ 1", "GET @", "EVAL return(1) 1 @"} {
			h, p := harness.NewWithPeer(t, harness.Options{})
			c := h.Connect()
			key := h.KeyIn(0)
			transaction := resptest.Inline("MULTI", strings.ReplaceAll(command, "@", key), "EXEC")
			c.Try("WATCH " + key)
			moveLeader(p)
			if got := c.TryRaw(transaction); !resptest.Match(got, aborted...) {
				t.Errorf("%s, %s: the transaction returned %q, want %q", name, command, got, aborted)
			}
			// The first EXEC cleared the watch. Without a watch, the command is rejected while it
			// is being queued, which aborts the transaction with an error.
			if got := c.TryRaw(transaction); !strings.Contains(got, "-EXECABORT") {
				t.Errorf("%s, %s: without WATCH, the transaction returned %q, want EXECABORT", name, command, got)
			}
		}
	}
}

// A nil reply ("*-1") tells the client that it is safe to run the transaction again. If the outcome
// is unknown, EXEC must therefore return an error instead.
func TestExec_ReturnsNilOnlyIfNothingWasExecuted(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	key := h.KeyIn(0)
	for fault, want := range map[error]string{
		&partition.NotLeaderError{Addr: "10.0.0.2:7000", RedisClusterAddr: "10.0.0.2:7000"}: "*-1\r\n",
		partition.ErrNoLeader:       "*-1\r\n",
		partition.ErrUnknownOutcome: "-ERR the leader has changed or stalled, and the write may or may not have taken effect\r\n",
	} {
		c.Try("WATCH "+key, "MULTI", "SET "+key+" 1", "EXEC")
		// The fake cluster layer is holding the write. Complete it with the injected error, and
		// read the reply to EXEC.
		p.Fail(fault)
		if got := c.Ready(); got != want {
			t.Errorf("with the injected error %v, the transaction returned %q, want %q", fault, got, want)
		}
	}
}

// After the leader changes, the first command on the watched key's partition fails with a plain
// error rather than MOVED, because a client would follow MOVED to a connection on which nothing is
// watched. Later commands, and commands on other partitions, are redirected as usual. The
// transaction is aborted.
func TestWatch_ARedirectionBeforeMultiIsAnErrorOnce(t *testing.T) {
	for _, command := range []string{"GET", "INCR", "WATCH"} {
		h, p := harness.NewWithPeer(t, harness.Options{})
		c := h.Connect()
		key := h.KeyIn(0)
		unwatchedKey := h.KeyIn(1)
		c.Try("WATCH " + key)
		// Move partitions 0 and 1 to another node. Each step is a key and the expected reply
		// prefix.
		p.SetLeader("10.0.0.2:7000", 0, 1)
		for _, step := range [][2]string{{unwatchedKey, "-MOVED "}, {key, "-ERR the leader"}, {key, "-MOVED "}} {
			if got := c.Try(command + " " + step[0]); !strings.HasPrefix(got, step[1]) {
				t.Errorf("%s %s = %q, want the prefix %q", command, step[0], got, step[1])
			}
		}
		resptest.Check(t, c.Try("MULTI", "SET "+unwatchedKey+" 1", "EXEC"), "+OK", "+QUEUED", resptest.NilArray)
	}
}
