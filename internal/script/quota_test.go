package script

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// These tests cover Quota, which limits the number of steps (roughly, Lua instructions) and the
// time that one run may use. A run that exceeds its quota is aborted with ErrQuota, and the script
// must not be able to catch the abort. Canceling a quota also aborts the run, and leaves
// Quota.Steps at or below the constant named canceled.
//
// The helper load compiles a script, and evaluate runs one and returns its raw RESP reply.
// Input.Call is the callback that executes redis.call, and echo is a fake for it that supports only
// ECHO and PING.

// checkQuotaAbort runs source and checks that it fails with ErrQuota, writes no reply, and leaves
// its Lua VM usable for the next script.
func checkQuotaAbort(t *testing.T, e *Engine, source string, in Input) {
	t.Helper()
	// Find out which VM the run will use, by borrowing one from the engine's pool (e.idle) and
	// returning it.
	vm := e.acquire()
	e.release(vm)
	w := resp.Writer{Proto: 2, Buf: []byte("before")}
	if err := e.Run(&w, load(t, e, source), in); err != ErrQuota || string(w.Buf) != "before" {
		t.Errorf("Run(%s) returned %v and left the output %.80q, want ErrQuota and no reply", source, err, w.Buf)
	}
	const next = `local n = 0 local function add() n = n + 1 end
		coroutine.wrap(add)() add() return {n, pcall(add)}`
	// The same VM must still handle closures, coroutines and pcall. n is 2 after two calls, and
	// pcall's true becomes 1.
	if got := evaluate(e, next); got != "*2\r\n:2\r\n:1\r\n" || e.idle[0].Load() != vm {
		t.Errorf("after %s, the next script replied %q, want [2 1] from the same VM", source, got)
	}
}

// The shared prefix fits in a quota of 3,000 steps, but each script that follows it does not. The
// scripts either loop forever or call library functions, which must be charged in proportion to
// their work.
func TestQuota_AbortsAnyLongRun(t *testing.T) {
	const prefix = "local s, t = ('a'):rep(2e4), {} for i = 1, 200 do t[i] = -i end "
	e := New(Options{})
	if err := e.Run(&resp.Writer{}, load(t, e, prefix), Input{Quota: &Quota{Steps: 3000}}); err != nil {
		t.Fatal(err)
	}
	for _, source := range []string{
		"while true do end",
		"pcall(function() while true do end end) return 1",
		"return pcall(pcall, function() while true do end end)",
		"return xpcall(function() while true do end end, function() return 1 end)",
		"return xpcall(error, function() while true do end end)",
		"return coroutine.resume(coroutine.create(function() while true do end end))",
		"return pcall(coroutine.wrap(function() pcall(function() while true do end end) end))",
		"return pcall(string.rep, 'x', 1e7)",
		"return #(s .. s .. s .. s .. s .. s .. s .. s)",
		"return s:find('^a*b')", "return s:find('%bab')", "return s:find('[' .. ('b'):rep(999) .. ']')",
		"for i = 1, 9 do s:find('b', 1, true) end",
		"for i = 1, 9 do table.sort(t) end",
		"for i = 1, 30 do unpack(t) end",
		"for i = 1, 30 do cjson.encode(t) end",
		"for i = 1, 30 do cmsgpack.pack(t) end",
		"for i = 1, 9 do redis.pcall('PING', s) end",
		"return loadstring(('f(function() end)'):rep(20))",
		"return s:find(s:sub(1e4) .. 'b', 1, true)",
		"return {s, s, s, s, s, s, s, s}",
	} {
		quota := &Quota{Steps: 3000}
		checkQuotaAbort(t, e, prefix+source, Input{Quota: quota, Call: echo})
		if quota.Steps <= canceled {
			t.Errorf("%s: the quota was canceled, want it exhausted", source)
		}
	}
	// The time limit must abort a run that has plenty of steps left.
	checkQuotaAbort(t, e, "while true do end", Input{Quota: &Quota{Steps: 1 << 30, Time: time.Microsecond}})
}

// If a command exhausts or cancels the quota, the script must not issue another command, even from
// an error handler or after pcall.
func TestQuota_CommandAbortsTheRunImmediately(t *testing.T) {
	e := New(Options{})
	for _, source := range []string{
		"return redis.call('A')",
		"redis.pcall('A') redis.pcall('B')",
		"pcall(redis.call, 'A') redis.call('B')",
		"xpcall(function() redis.call('A') end, redis.pcall)",
		"coroutine.resume(coroutine.create(function() redis.call('A') end)) redis.call('B')",
	} {
		for _, cancel := range []bool{false, true} {
			quota := &Quota{Steps: 1e6}
			calls := 0
			checkQuotaAbort(t, e, source, Input{Quota: quota, Call: func(dst []byte, _ int, _ [][]byte) []byte {
				calls++
				if cancel {
					quota.Cancel()
				} else if quota.Charge(2e6) {
					t.Error("Charge() = true for more steps than the quota has, want false")
				}
				return dst
			}})
			if calls != 1 || (quota.Steps <= canceled) != cancel {
				t.Errorf("%s: got %d calls and canceled = %v, want 1 and %v",
					source, calls, quota.Steps <= canceled, cancel)
			}
		}
	}
}

func TestQuota_IsChargedForEachRun(t *testing.T) {
	e := New(Options{})
	quota := &Quota{Steps: 1000}
	err := e.Run(&resp.Writer{}, load(t, e, "for i = 1, 100 do end"), Input{Quota: quota})
	// The empty loop costs one instruction per iteration, plus a few to start and return.
	if used := 1000 - quota.Steps; err != nil || used < 100 || used > 130 {
		t.Errorf("Run returned %v after %d steps, want nil after 100 to 130 steps", err, used)
	}
}

// Each return from the long function refunds nearly all of its code. The refunds must not add up to
// a time in which the script cannot be stopped.
func TestRun_RefundsDoNotPostponeAStop(t *testing.T) {
	e := New(Options{})
	s := load(t, e, `local function f(n)
			if n == 0 then redis.log(0, 'deepest') return end
			if f(n - 1) == nil then return end `+strings.Repeat("n = n + 1 ", 5000)+`end
		f(1000)
		for i = 1, 1e6 do end
		return 'finished'`)
	var cause error
	err := e.Run(&resp.Writer{Proto: 2}, s, Input{
		Log:     func(int, string) { cause = ErrKilled },
		Stopped: func() error { return cause },
	})
	if !errors.Is(err, ErrKilled) {
		t.Errorf("Run returned %v, want ErrKilled", err)
	}
}

func TestRun_AGoPanicAbortsTheScript(t *testing.T) {
	e := New(Options{})
	calls := 0
	err := e.Run(&resp.Writer{Proto: 2}, load(t, e, "xpcall(function() redis.call('A') end, redis.call) redis.call('B')"),
		Input{Call: func([]byte, int, [][]byte) []byte { calls++; panic("bug") }})
	if _, stopped := err.(*StopError); !stopped || calls != 1 || e.machines.Load() != 0 {
		t.Errorf("Run returned %v after %d calls and kept %d machines, want a StopError, 1 and 0",
			err, calls, e.machines.Load())
	}
}
