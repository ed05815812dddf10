//go:build integration || long

package client_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// An operationLog is an Observer that records the name of each request.
type operationLog []string

func (l *operationLog) Begin(_ context.Context, operation, _ string) func(Outcome) {
	*l = append(*l, operation)
	return nil
}

// The scripts in this test increment a counter and then return an error that imitates the server.
// Each call must run its script exactly once, and its error must admit that the script ran.
func TestScript_RunsOnceAndReportsThatItRan(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		current := startCluster(t, 3).Addrs()
		for name, address := range map[string]string{
			"node": vegadbtest.Start(t).Addr(), "cluster": current[0], "router": inprocess.StartRouter(t, current).Addr(),
		} {
			bubble.Step(t, name, func(t *testing.T) { checkScripts(t, address) })
		}
	})
}

func checkScripts(t *testing.T, address string) {
	ctx := t.Context()
	var log operationLog
	c := inprocess.Open(t, Options{Addresses: []string{address}, Database: 3, Observer: &log})
	wantReply(t, c, "OK", "SET", "n", 0)
	runs := 0
	for _, keys := range [][]string{{"n"}, {"n", "other"}, nil} {
		// The comment makes the script new to the server.
		script := NewScript(fmt.Sprint("redis.call('INCR', 'n') return redis.error_reply(ARGV[1]) -- ", address, keys))
		for _, text := range []string{"NOSCRIPT No matching script. Please use EVAL.", "NOSCRIPT x", "BUSY x", "OOM x"} {
			log = nil
			_, err := script.Run(ctx, c, keys, text)
			if e, ok := err.(*Error); !ok || e.Message != text || e.Effect() != Executed {
				t.Fatalf("Run() with keys %q returned %v, want the error %q from a script that ran", keys, err, text)
			}
			wantErr(t, err, ErrScript)
			runs++
		}
		if !slices.Equal(log, []string{"EVALSHA"}) {
			t.Errorf("the last call with keys %q sent %q, want only EVALSHA", keys, log)
		}
		wantReply(t, c, fmt.Sprint(runs), "GET", "n")
	}
	if reply, err := NewScript("return redis.call('GET', KEYS[1])").RunRO(ctx, c, []string{"n"}); reply != fmt.Sprint(runs) {
		t.Errorf("RunRO() = %v, %v, want %d", reply, err, runs)
	}
	for _, command := range []string{"EVAL", "EVAL_RO"} {
		_, err := c.Do(ctx, command, "error({err = 'BUSY x'})", 1, "n")
		wantErr(t, err, ErrScript)
		_, err = c.Do(ctx, command, "return redis.call('LLEN', KEYS[1])", 1, "n")
		wantErr(t, wantErr(t, err, ErrScript).CommandError(), ErrWrongType)
		reply, err := c.Do(ctx, command, "return {{redis.error_reply('OOM x')}}", 1, "n")
		must(t, err)
		wantErr(t, reply.([]any)[0].([]any)[0].(error), ErrScript)
	}
	_, err := c.Do(ctx, "EVALSHA", NewScript("never sent").Hash(), 1, "n")
	if e := wantErr(t, err, ErrInvalidArgument); e.Effect() != NotExecuted {
		t.Errorf("a missing script was %v, want not executed", e.Effect())
	}
	_, err = c.Do(ctx, "LPUSH", "n", "x")
	if e := wantErr(t, err, ErrWrongType); e.Effect() != NotExecuted {
		t.Errorf("LPUSH on a string was %v, want not executed", e.Effect())
	}
}

// The retry receives the script's stored reply, which must not be mistaken for a rejection.
func TestScript_ReportsItsErrorAfterALostReply(t *testing.T) {
	dropper := new(replyDropper)
	c, err := Open(t.Context(), Options{Addresses: []string{vegadbtest.Start(t).Addr()}, Dial: dropper.dial})
	must(t, err)
	defer c.Close()
	script := NewScript("redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1])")
	_, _ = script.Run(t.Context(), c, []string{"other"}, "ERR this call loads the script")
	for _, text := range []string{"BUSY x", "NOSCRIPT No matching script. Please use EVAL."} {
		dropper.text.Store(&text)
		_, err := script.Run(t.Context(), c, []string{"n"}, text)
		if e, ok := err.(*Error); !ok || e.Message != text || e.Effect() != Executed {
			t.Errorf("Run() returned %v, want the error %q from a script that ran", err, text)
		}
		wantErr(t, err, ErrScript)
	}
	wantReply(t, c, "2", "GET", "n")
}
