package router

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
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestPipeline_WritesToOneKeyShareRequests(t *testing.T) {
	const n = 3000
	f := newFakeCluster(t)
	f.before = func(context.Context, int, *wire.Request, *wire.Response) (bool, error) {
		time.Sleep(time.Millisecond) // the disk
		return false, nil
	}
	c := startRouter(t, f).dial()
	c.send(slices.Repeat([]string{"INCR k"}, n)...)
	for i := range n {
		if got := c.reply(); got != fmt.Sprint(i+1) {
			t.Fatalf("reply %d is %q", i+1, got)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.requests) > n/30 {
		t.Errorf("%d writes took %d requests", n, len(f.requests))
	}
}

// The pipeline is longer than the number of requests that a connection may have in progress.
func TestPipeline_HasNoHolesAfterAFailure(t *testing.T) {
	const n = 200
	for _, status := range []wire.Status{wire.UnknownOutcome, wire.Unavailable, wire.Timeout} {
		f := newFakeCluster(t)
		var requests atomic.Int64
		f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
			if args, _ := commandArgs(t, req); args[1] == "other" || requests.Add(1) != 2 {
				return false, nil
			}
			reply.Status = status
			return true, nil
		}
		c := startRouter(t, f).dial()
		c.send(append(slices.Repeat([]string{"INCR k"}, n), "INCR other")...)
		for i := range n {
			if got := c.reply(); strings.HasPrefix(got, "-") != (i > 0) {
				t.Fatalf("%v: reply %d is %q", status, i+1, got)
			}
		}
		if got := c.reply(); got != "1" {
			t.Errorf("%v: another key: %q", status, got)
		}
		c.ask("INCR k", "2")
	}
}

func TestPipeline_WritesThatAreRefusedTogetherAreSentApart(t *testing.T) {
	f := newFakeCluster(t)
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		args, _ := commandArgs(t, req)
		if slices.Contains(args, "APPEND") {
			reply.Status, reply.Body = wire.MemoryLimit, []byte("full")
		}
		return reply.Status != wire.OK, nil
	}
	c := startRouter(t, f).dial()
	c.send("INCR k", "INCR k", "APPEND k 0", "DEL k")
	for _, want := range []string{"1", "2", "-OOM full", "1"} {
		if got := c.reply(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// Reads and writes take turns, so none are joined. Together they need more than request-timeout.
func TestPipeline_WaitingBehindOwnCommandsUsesNoDeadline(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t)
	f.before = func(context.Context, int, *wire.Request, *wire.Response) (bool, error) {
		time.Sleep(50 * time.Millisecond) // the disk
		return false, nil
	}
	c := startRouter(t, f, func(c *config.Router) { c.RequestTimeout = 500 * time.Millisecond }).dial()
	c.send(slices.Repeat([]string{"INCR k", "STRLEN k"}, 7)...)
	for range 14 {
		if got := c.reply(); strings.HasPrefix(got, "-") {
			t.Fatal(got)
		}
	}
}

func TestExec_AnswersNilIfAWatchedPartitionHasNoLeader(t *testing.T) {
	f := newFakeCluster(t)
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		if args, _ := commandArgs(t, req); args[1] == "version" {
			reply.Body = []byte("*1\r\n$1\r\n7\r\n")
		} else {
			reply.Status = wire.Unavailable
		}
		return true, nil
	}
	c := startRouter(t, f).dial()
	c.ask("WATCH k", "OK")
	c.ask("MULTI", "OK")
	c.ask("INCR k", "QUEUED")
	c.send("EXEC")
	if got := string(c.verbatim()); got != "*-1\r\n" {
		t.Errorf("%q", got)
	}
}

// The node needs longer than request-timeout for all joined scripts, but not for each of them.
func TestPipeline_JoinedScriptsGetTimeForEachOther(t *testing.T) {
	const scripts, each = 12, 100 * time.Millisecond
	f := newFakeCluster(t)
	f.before = func(ctx context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		args, _ := commandArgs(t, req)
		n := strings.Count(strings.Join(args, " "), "EVAL")
		if deadline, _ := ctx.Deadline(); time.Until(deadline) < time.Duration(n)*each {
			return true, context.DeadlineExceeded
		}
		reply.Body = []byte(strings.Repeat(":1\r\n", n))
		if n > 1 {
			reply.Body = append(fmt.Appendf(nil, "*%d\r\n", n), reply.Body...)
		} else {
			time.Sleep(each)
		}
		return true, nil
	}
	c := startRouter(t, f, func(c *config.Router) { c.RequestTimeout = 10 * each }).dial()
	c.send(slices.Repeat([]string{"EVAL return(1) 1 k"}, scripts)...)
	for range scripts {
		if got := c.reply(); got != "1" {
			t.Errorf("%q", got)
		}
	}
}

func TestPipeline_HasNoHolesBetweenScriptsAndWrites(t *testing.T) {
	const script = "EVAL return(1) 1 k"
	for _, pipeline := range [][]string{
		{"INCR k", script},
		{script, "INCR k"},
		{"EVAL return(1) 1 a", "EVAL return(1) 1 b", script, "INCR k"},
	} {
		f := newFakeCluster(t)
		var requests atomic.Int64
		f.before = func(_ context.Context, _ int, _ *wire.Request, reply *wire.Response) (bool, error) {
			if requests.Add(1) == 1 {
				reply.Status = wire.UnknownOutcome
			} else {
				reply.Body = []byte(":1\r\n")
			}
			return true, nil
		}
		c := startRouter(t, f).dial()
		c.send(pipeline...)
		for _, command := range pipeline {
			if got := c.reply(); !strings.HasPrefix(got, "-") {
				t.Errorf("%q: %s was executed", pipeline, command)
			}
		}
	}
}

func TestPipeline_WritesBeyondTheSharedWorkLimitAreSentAgain(t *testing.T) {
	const n = 20
	f := newFakeCluster(t)
	var executed, refused atomic.Int64
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		args, _ := commandArgs(t, req)
		var w resp.Writer
		writes := strings.Count(strings.Join(args, " "), "INCR")
		if writes > 1 {
			w.Array(writes)
		}
		w.Int(executed.Add(1))
		for range writes - 1 {
			refused.Add(1)
			w.Error(command.ErrWorkLimit)
		}
		reply.Body = w.Buf
		return true, nil
	}
	c := startRouter(t, f).dial()
	c.send(slices.Repeat([]string{"INCR k"}, n)...)
	for i := range n {
		if got := c.reply(); got != fmt.Sprint(i+1) {
			t.Fatalf("reply %d is %q", i+1, got)
		}
	}
	if refused.Load() == 0 {
		t.Error("no writes were joined")
	}
}
