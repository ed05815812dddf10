//go:build integration || long

package app_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file tests the two ways in which a router speeds up a pipeline, and how they behave after
// failures. A router is a proxy that stores no data and forwards each request to the partition
// (shard) that owns its key. With streaming, the router sends requests to a partition without
// waiting for earlier replies. With bundling, it combines several short commands into one request.
// In both cases, each write must be executed at most once and in order, and the executed writes
// must have no holes: after a write fails with an uncertain outcome, later writes to its key must
// not run.
//
// The tests use these helpers:
//   - startRouter(t, f, changes...) starts a router, with optional changes to its settings, in
//     front of f, an in-memory fake cluster with 16 partitions. f.attempts counts the requests that
//     it receives, and f.dropReply decides whether to lose a reply. The hook f.before sees each
//     forwarded request first, and returns true if it has supplied the reply itself.
//   - A blocker b simulates a slow cluster. After b.install(f, match), the fake holds matching
//     requests until b.release is closed.
//   - On a connection from dial, c.Want(reply, command) sends a command and checks its reply, where
//     "+" marks a status and "-" an error. c.Send and c.SendAll send commands without waiting, and
//     c.Next returns the next reply as text, such as "OK", "(nil)" or "[a b]".
//
// A connection's request window is the number of requests that the router forwards for it at a
// time.

// The router streams a connection's writes to a partition without waiting for earlier replies. Each
// request names its predecessor, so that the node can execute them in order.
func TestStream_WritesAndScriptsAreSentBeforeTheFirstReply(t *testing.T) {
	const n = 8 // within even the smallest request window
	// Neither command can be bundled, so each one is a separate request.
	for _, line := range []string{"GETSET k v", "EVAL return(1) 1 k"} {
		f := newFakeProxyClient(t)
		b := newBlocker()
		b.install(f, func([]string) bool { return true })
		r := startRouter(t, f)
		c := r.dial()
		c.SendAll(slices.Repeat([]string{line}, n)...)
		r.eventually("all requests have been sent", func() bool {
			f.mu.Lock()
			defer f.mu.Unlock()
			return len(f.sent) == n
		})
		close(b.release)
		for range n {
			c.Next()
		}
		f.mu.Lock()
		for i, req := range f.requests[1:] {
			if req.Flags&wire.FlagAfter == 0 || req.After != f.requests[i].Sequence {
				t.Errorf("%s: request %d has predecessor %d, want %d",
					line, req.Sequence, req.After, f.requests[i].Sequence)
			}
		}
		f.mu.Unlock()
	}
}

func TestStream_WritesWhoseRepliesAreLostTakeEffectOnce(t *testing.T) {
	const n = 300
	f := newFakeProxyClient(t)
	var replies atomic.Int64
	// Lose three of every seven replies. If a retry were executed again, the counter would skip a
	// number.
	f.dropReply = func() bool { return replies.Add(1)%7 < 3 }
	c := startRouter(t, f).dial()
	c.SendAll(slices.Repeat([]string{"INCR k"}, n)...)
	for i := range n {
		if got := c.Next(); got != fmt.Sprint(i+1) {
			t.Errorf("reply %d = %q, want %d", i+1, got, i+1)
		}
	}
}

func TestBundle_ShortCommandsOfOnePartitionShareRequests(t *testing.T) {
	const n = 3000
	f := newFakeProxyClient(t)
	c := startRouter(t, f).dial()
	c.SendAll(slices.Repeat([]string{"INCR k"}, n)...)
	c.SendAll(slices.Repeat([]string{"GET k", "STRLEN k"}, n/2)...)
	for i := range 2 * n {
		// The increments count up to n, and every GET after them returns n.
		want := fmt.Sprint(min(i+1, n))
		if i >= n && i%2 == 1 {
			// STRLEN of the final value, "3000".
			want = "4"
		}
		if got := c.Next(); got != want {
			t.Fatalf("reply %d = %q, want %q", i+1, got, want)
		}
	}
	if requests := f.attempts.Load(); requests > n/10 {
		t.Errorf("%d commands took %d requests, want at most %d", 2*n, requests, n/10)
	}
}

func TestBundle_CombinesAlternatingReadsAndWrites(t *testing.T) {
	const n = 1000
	f := newFakeProxyClient(t)
	var replies atomic.Int64
	// Lose one reply, to check that a retried read does not see later writes.
	f.dropReply = func() bool { return replies.Add(1) == 3 }
	c := startRouter(t, f).dial()
	c.SendAll(slices.Repeat([]string{"INCR k", "GET k"}, n)...)
	for i := range 2 * n {
		// Each GET must return the result of the INCR just before it: 1, 1, 2, 2, and so on.
		if got, want := c.Next(), fmt.Sprint(i/2+1); got != want {
			t.Fatalf("reply %d = %q, want %q", i+1, got, want)
		}
	}
	if requests := f.attempts.Load(); requests > n/5 {
		t.Errorf("%d commands took %d requests, want at most %d", 2*n, requests, n/5)
	}
}

// The cluster rejects a bundle of two reads for one of several reasons. The router must then send
// the reads one by one, so that each gets its own reply.
func TestBundle_RejectedReadsAreResentSeparately(t *testing.T) {
	for reason, rejection := range map[string]wire.Response{
		"an invalid read": {Status: wire.InvalidArgument},
		"a split":         {Status: request.ErrOnePartition.Status, Result: wire.Result{Reason: wire.SeveralPartitions}},
		"a large reply":   {Status: wire.TooLarge},
		// In this reply the first read succeeds, and the second exceeds the size limit that the
		// bundle shares.
		"the output limit": {
			Result: wire.Result{Reason: wire.ReplyLimit},
			Body:   []byte("*2\r\n$1\r\nv\r\n-" + command.ErrReplyLimit.Error() + "\r\n"),
		},
	} {
		f := newFakeProxyClient(t)
		var rejected atomic.Int64
		f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
			_, _, bundled := decodeCommands(t, req)
			if bundled {
				rejected.Add(1)
				*reply = rejection
			}
			return bundled, nil
		}
		c := startRouter(t, f).dial()
		c.Want("+OK", "SET {t}a v")
		c.SendAll("GET {t}a", "GET {t}b")
		if a, b := c.Next(), c.Next(); a != "v" || b != "(nil)" || rejected.Load() != 1 {
			t.Errorf(`%s: replies = %q and %q after %d rejected bundles, want "v" and (nil) after 1`,
				reason, a, b, rejected.Load())
		}
	}
}

func TestStream_FailingWritesAreNotResentEndlessly(t *testing.T) {
	const n = 500
	f := newFakeProxyClient(t)
	f.before = func(_ context.Context, _ int, _ *wire.Request, reply *wire.Response) (bool, error) {
		reply.Status = wire.MemoryLimit
		return true, nil
	}
	c := startRouter(t, f).dial()
	c.SendAll(slices.Repeat([]string{"GETSET k v"}, n)...)
	for i := range n {
		if got := c.Next(); !strings.HasPrefix(got, "-OOM") {
			t.Fatalf("reply %d = %q, want an OOM error", i+1, got)
		}
	}
	if attempts := f.attempts.Load(); attempts > 6*n {
		t.Errorf("%d writes took %d attempts, want at most %d", n, attempts, 6*n)
	}
}

// After a write fails with an unknown outcome, a timeout or an unavailable partition, all later
// writes to the same key in that pipeline must fail too, so that the executed writes have no holes.
// The pipeline is longer than the connection's request window, so it also covers commands that had
// not been sent yet.
func TestPipeline_HasNoHolesAfterAFailure(t *testing.T) {
	const n = 200
	for _, status := range []wire.Status{wire.UnknownOutcome, wire.Unavailable, wire.Timeout} {
		f := newFakeProxyClient(t)
		f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
			if args := firstCommand(t, req); args[0] != "GETSET" {
				return false, nil
			}
			reply.Status = status
			return true, nil
		}
		c := startRouter(t, f, withShortTimeout).dial()
		pipeline := append(slices.Repeat([]string{"INCR k"}, n), "INCR other")
		// The second command is the one that fails.
		pipeline[1] = "GETSET k 0"
		c.SendAll(pipeline...)
		for i := range n {
			if got := c.Next(); strings.HasPrefix(got, "-") != (i > 0) {
				t.Fatalf("status %v: reply %d = %q, want only the first reply to succeed", status, i+1, got)
			}
		}
		if got := c.Next(); got != "1" {
			t.Errorf("status %v: INCR of another key = %q, want 1", status, got)
		}
		// Only the first increment was executed, and a new pipeline may write to the key again.
		c.Want(2, "INCR k")
	}
}

// The cluster rejects any request that contains APPEND. The writes that were bundled with it must
// still succeed.
func TestPipeline_RejectedWritesAreResentSeparately(t *testing.T) {
	f := newFakeProxyClient(t)
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		commands, _, _ := decodeCommands(t, req)
		if slices.Contains(slices.Concat(commands...), "APPEND") {
			reply.Status = wire.MemoryLimit
			reply.Body = []byte("full")
		}
		return reply.Status != wire.OK, nil
	}
	c := startRouter(t, f).dial()
	c.SendAll("INCR k", "INCR k", "APPEND k 0", "DEL k")
	for _, want := range []string{"1", "2", "-OOM full", "1"} {
		if got := c.Next(); got != want {
			t.Errorf("reply = %q, want %q", got, want)
		}
	}
}

// The pipeline alternates between large reads and writes, so each command waits for the previous
// one, and the total time exceeds request-timeout. No command may time out, because time spent
// behind the connection's own commands does not count.
func TestPipeline_QueueingDoesNotCountTowardTimeout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFakeProxyClient(t)
		f.before = func(context.Context, int, *wire.Request, *wire.Response) (bool, error) {
			time.Sleep(50 * time.Millisecond) // simulate disk latency
			return false, nil
		}
		c := startRouter(t, f, func(c *config.Router) { c.RequestTimeout = 500 * time.Millisecond }).dial()
		c.Want("+OK", "SET", "{k}large", strings.Repeat("v", 2*request.MaxStreamedReplyBytes))
		c.SendAll(slices.Repeat([]string{"GETRANGE {k}large 0 -1", "INCR k"}, 7)...)
		for range 14 {
			if got := c.Next(); strings.HasPrefix(got, "-") {
				t.Fatalf("reply = %q, want no error", got)
			}
		}
	})
}

func TestExec_ReturnsNilIfAWatchedPartitionHasNoLeader(t *testing.T) {
	f := newFakeProxyClient(t)
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		// WATCH reads the key's version, which succeeds with 7. The transaction itself finds the
		// partition unavailable, and the nil reply tells the client to retry as it would after a
		// conflict.
		if args := firstCommand(t, req); args[1] == "version" {
			reply.Body = []byte("*1\r\n$1\r\n7\r\n")
		} else {
			reply.Status = wire.Unavailable
		}
		return true, nil
	}
	c := startRouter(t, f).dial()
	c.Want("+OK", "WATCH k")
	c.Want("+OK", "MULTI")
	c.Want("+QUEUED", "INCR k")
	c.Send("EXEC")
	if got := c.Receive(); got != "*-1\r\n" {
		t.Errorf("EXEC = %q, want a nil array", got)
	}
}

// The attempts to run later scripts time out while they wait on the node for earlier scripts. The
// router must retry them instead of reporting the timeout.
func TestStream_QueuedScriptsDoNotTimeOut(t *testing.T) {
	const scripts = 12
	f := newFakeProxyClient(t)
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		// Time out every attempt that names a predecessor, that is, every script that would have to
		// wait on the node.
		if req.Flags&wire.FlagAfter != 0 && req.After != 0 {
			return true, context.DeadlineExceeded
		}
		reply.Body = []byte(":1\r\n")
		return true, nil
	}
	c := startRouter(t, f).dial()
	c.SendAll(slices.Repeat([]string{"EVAL return(1) 1 k"}, scripts)...)
	for range scripts {
		if got := c.Next(); got != "1" {
			t.Errorf("a script returned %q, want 1", got)
		}
	}
}

// If the first script or write in a pipeline has an unknown outcome, none of the scripts and writes
// after it may be executed.
func TestPipeline_HasNoHolesBetweenScriptsAndWrites(t *testing.T) {
	const script = "EVAL return(1) 1 k"
	for _, pipeline := range [][]string{
		{"INCR k", script},
		{script, "INCR k"},
		{"EVAL return(1) 1 a", "EVAL return(1) 1 b", script, "INCR k"},
	} {
		f := newFakeProxyClient(t)
		var requests atomic.Int64
		f.before = func(_ context.Context, _ int, _ *wire.Request, reply *wire.Response) (bool, error) {
			if requests.Add(1) == 1 {
				return true, wire.NewError(wire.UnknownOutcome, "the attempt timed out")
			}
			reply.Body = []byte(":1\r\n")
			return true, nil
		}
		c := startRouter(t, f).dial()
		c.SendAll(pipeline...)
		for _, command := range pipeline {
			if got := c.Next(); !strings.HasPrefix(got, "-") {
				t.Errorf("pipeline %q: %s succeeded, want an error after the first command failed", pipeline, command)
			}
		}
	}
}

// The coordinator is the part of the cluster that executes requests that span partitions. The
// router may also send single-partition scripts by way of the coordinator. They do not need it, so
// if the coordinator is unavailable, they must fall back to their partitions' leaders instead of
// failing.
func TestStream_FailedDetourFallsBackToLeaders(t *testing.T) {
	f := newFakeProxyClient(t)
	// A detour is such a request to the coordinator, which the fake always rejects.
	var detours atomic.Int64
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		if req.OpFlags&wire.CommandAcross != 0 {
			detours.Add(1)
			reply.Status = wire.NotLeader
		} else {
			reply.Body = []byte(":1\r\n")
		}
		return true, nil
	}
	c := startRouter(t, f).dial()
	pipeline := slices.Repeat([]string{"EVAL return(1) 1 a", "EVAL return(1) 1 b"}, 10)
	c.SendAll(pipeline...)
	for i := range pipeline {
		if got := c.Next(); got != "1" {
			t.Fatalf("reply %d = %q, want 1", i+1, got)
		}
	}
	if detours.Load() == 0 {
		t.Error("no script was sent to the coordinator, want at least one")
	}
}

// A client may send its writes and disconnect without reading, in which case the first reply causes
// the connection to be closed. The router must therefore accept all the short writes before it has
// any reply.
func TestStream_NewConnectionSendsShortWritesWithoutWaiting(t *testing.T) {
	const n = 300
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func([]string) bool { return true })
	r := startRouter(t, f)
	c := r.dial()
	c.SendAll(slices.Repeat([]string{"INCR k"}, n)...)
	r.eventually("all writes are in flight", func() bool { return r.Server().Stats.Snapshot().InFlight == n })
	close(b.release)
	for range n {
		c.Next()
	}
}

// A read at the session consistency level must see its connection's earlier writes. The router
// ensures this by sending the highest Raft log index that the connection has seen, which the
// replica must reach first. A script's reply does not carry a log index, so only the leader is
// guaranteed to have the script's writes. The next session read must therefore be linearizable. The
// fake replies to each read with the consistency level that it was sent with.
func TestSessionRead_IncludesAnEarlierScriptOfItsConnection(t *testing.T) {
	f := newFakeProxyClient(t)
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		reply.Body = []byte(":1\r\n")
		if !req.Writes() {
			reply.Flags = wire.ReplyReceipt | wire.ReplyIndex
			reply.Index = 7
			reply.Body = fmt.Appendf(nil, "+%s\r\n", req.Consistency.Name())
		}
		return true, nil
	}
	c := startRouter(t, f).dial()
	// The connection has no log index yet, so its first read is linearizable. That read returns
	// index 7, which lets the second use session consistency until a script runs.
	c.Want("+OK", "VEGA CONSISTENCY session")
	c.Want("+linearizable", "GET k")
	c.Want("+session", "GET k")
	c.Want(1, "EVAL return(1) 1 k")
	c.Want("+linearizable", "GET k")
}
