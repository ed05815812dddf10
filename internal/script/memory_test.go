package script

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// These tests check the memory accounting of scripts against the real Go heap. Two limits apply:
// Options.MaxMemory bounds a single script, and a Budget is shared by all scripts. A script charges
// its memory to the Budget while it runs, and must release all of it when it finishes.

// testBudget is a Budget of limit bytes that records its current and peak usage. It denies all
// optional requests (TakeSpare).
type testBudget struct{ limit, used, peak int }

var errTestBudget = errors.New("the budget is used up")

func (b *testBudget) Take(n int) error {
	if b.used+n > b.limit {
		return errTestBudget
	}
	b.used += n
	b.peak = max(b.peak, b.used)
	return nil
}

func (b *testBudget) TakeSpare(int) bool { return false }
func (b *testBudget) Give(n int)         { b.used -= n }

func TestLoad_WaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		buffers := budget.New(func() int64 { return 16 << 20 })
		e := New(Options{Buffers: buffers})
		var other budget.Account
		other.Open(buffers)
		new(other.Lease()).Force(16 << 20)
		time.AfterFunc(time.Second, other.Close)
		began := time.Now()
		_, err := e.Load(strings.Repeat("f(function() end) ", 700))
		if took := time.Since(began); err != nil || took != time.Second || buffers.Used() != 0 {
			t.Errorf("Load returned %v after %v and left %d bytes charged, want nil after 1s", err, took, buffers.Used())
		}
		if _, err := e.Load(strings.Repeat("f(function() end) ", 7000)); !errors.Is(err, budget.ErrTooLarge) {
			t.Errorf("Load of a script that can never fit returned %v, want ErrTooLarge", err)
		}
	})
}

func TestLoadString_IsChargedInFullIfTheLimitWasRaised(t *testing.T) {
	e := New(Options{MaxMemory: 1 << 20})
	err := e.Run(&resp.Writer{Proto: 2}, load(t, e, "loadstring(('f() '):rep(1e5))"), Input{
		MemoryLimit: func(base int) int { return 8 * base },
	})
	if !errors.Is(err, ErrMemory) {
		t.Errorf("compiling 100,000 calls within 8 MiB returned %v, want ErrMemory", err)
	}
}

// MaxMemory also covers the script's arguments, and the caller can lower it during a run
// (MemoryLimit). A small script must run even when the shared budget is exhausted.
func TestRun_CountsTheCallersMemoryAndTheBudget(t *testing.T) {
	e := New(Options{MaxMemory: 4 << 20})
	run := func(source string, in Input) error { return e.Run(&resp.Writer{Proto: 2}, load(t, e, source), in) }
	// Each command adds 1 MiB of external memory, so the 4 MiB limit must stop the loop by the
	// fifth.
	queued := 0
	err := run("for i = 1, 100 do redis.pcall('PING') end", Input{
		Call: func(dst []byte, _ int, _ [][]byte) []byte {
			queued += 1 << 20
			return append(dst, ":1\r\n"...)
		},
		MemoryLimit: func(base int) int { return max(base-queued, 0) },
	})
	if !errors.Is(err, ErrMemory) || queued > 5<<20 {
		t.Errorf("with %d external bytes, Run returned %v, want ErrMemory by 5 MiB", queued, err)
	}
	if err := run("return 1", Input{Args: [][]byte{make([]byte, 5<<20)}}); !errors.Is(err, ErrMemory) {
		t.Errorf("with an oversized argument, Run returned %v, want ErrMemory", err)
	}
	if err := run("pcall(string.rep, 'x', 1e6)", Input{Budget: &testBudget{}}); !errors.Is(err, errTestBudget) {
		t.Errorf("with an empty budget, a large script returned %v, want errTestBudget", err)
	}
	if err := run("local s for i = 1, 1e5 do s = 'a' .. i end", Input{Budget: &testBudget{}}); err != nil {
		t.Errorf("with an empty budget, a small script returned %v, want nil", err)
	}
}
