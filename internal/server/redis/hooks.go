package redis

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/server/redis/hotkeys"
)

// commandHooks tracks the features that must observe every RESP command: MONITOR, HOTKEYS
// profiling, and the per-command timing that low COMMANDLOG thresholds require. While none of them
// is in use, the overhead is one atomic load of Active per command.
type commandHooks struct {
	Active atomic.Bool

	mu       sync.Mutex
	monitors []*monitor // guarded by mu; copy-on-write
	timed    bool       // guarded by mu; whether every command is timed
	profiled bool       // guarded by mu; whether HOTKEYS is collecting
}

// modify calls edit with mu held, and then updates Active.
func (x *commandHooks) modify(edit func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	edit()
	x.update()
}

// update recomputes Active. x.mu must be held.
func (x *commandHooks) update() {
	x.Active.Store(len(x.monitors) > 0 || x.timed || x.profiled)
}

// currentMonitors returns the clients that are running MONITOR. The caller must not modify the
// slice.
func (x *commandHooks) currentMonitors() []*monitor {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.monitors
}

// timeEach sets whether commands are timed individually instead of in batches.
func (x *commandHooks) timeEach(each bool) { x.modify(func() { x.timed = each }) }

// followProfiler enables or disables the HOTKEYS hook, depending on whether p is collecting.
func (x *commandHooks) followProfiler(p *hotkeys.Profiler) {
	x.modify(func() { x.profiled = p.Active() })
}
