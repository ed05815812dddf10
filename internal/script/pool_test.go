package script

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

func TestPool_ChargesMachinesUntilTheyAreUnused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var charged atomic.Int64
		e := New(Options{CacheChanged: func(n int) { charged.Add(int64(n)) }})
		s := load(t, e, "return redis.call('PING')")
		cached := charged.Load()
		run := func(call func([]byte, int, [][]byte) []byte) {
			e.Run(&resp.Writer{Proto: 2}, s, Input{Call: call})
		}
		// A run within a run needs a second machine.
		run(func(dst []byte, version int, args [][]byte) []byte {
			run(echo)
			return echo(dst, version, args)
		})
		two := charged.Load() - cached
		for range 3 * idleTime / time.Second {
			time.Sleep(time.Second)
			run(echo)
		}
		one := charged.Load() - cached
		time.Sleep(3 * idleTime)
		if none := charged.Load() - cached; one < 200<<10 || two != 2*one || none != 0 {
			t.Errorf("two, one and no machines in use are charged %d, %d and %d bytes", two, one, none)
		}
	})
}

// The charge must cover an idle machine even after a run with a deep stack and many values.
func TestPool_ChargeCoversAnIdleMachine(t *testing.T) {
	const machines = 16
	for _, cacheBytes := range []int{2 << 20, 64 << 20} {
		var charged atomic.Int64
		e := New(Options{
			IdleVMs: machines, CacheBytes: func() int { return cacheBytes },
			CacheChanged: func(n int) { charged.Add(int64(n)) },
		})
		s := load(t, e, "local function f(n) return n > 0 and {f(n - 1), 's' .. n} end f(5000) redis.call('PING')")
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		var run func(depth int)
		run = func(depth int) {
			e.Run(&resp.Writer{Proto: 2}, s, Input{Call: func(dst []byte, version int, args [][]byte) []byte {
				if depth > 1 {
					run(depth - 1)
				}
				return echo(dst, version, args)
			}})
		}
		run(machines)
		runtime.GC()
		runtime.ReadMemStats(&after)
		if used := int64(after.HeapAlloc - before.HeapAlloc); used > charged.Load() || used > int64(cacheBytes) {
			t.Errorf("the machines use %d bytes, want at most the charge of %d and the cache size of %d",
				used, charged.Load(), cacheBytes)
		}
		e.Flush()
		if charged.Load() != 0 {
			t.Errorf("%d bytes are charged after Flush, want 0", charged.Load())
		}
	}
}
