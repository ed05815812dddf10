package redis

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/server/redis/hotkeys"
)

// commandHooks run before each RESP command: MONITOR, and the measuring for HOTKEYS or
// a low limit of COMMANDLOG. While none is in use, they cost a command one atomic load.
type commandHooks struct {
	Active atomic.Bool

	mu       sync.Mutex
	monitors []*monitor // guarded by mu; replaced, never changed
	timed    bool       // guarded by mu; each command is timed
	profiled bool       // guarded by mu; HOTKEYS is collecting
}

// change calls edit with mu held, and then updates Active.
func (x *commandHooks) change(edit func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	edit()
	x.update()
}

// update sets Active. mu is held.
func (x *commandHooks) update() {
	x.Active.Store(len(x.monitors) > 0 || x.timed || x.profiled)
}

// present returns the monitors.
func (x *commandHooks) present() []*monitor {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.monitors
}

// timeEach sets whether each command is timed by itself.
func (x *commandHooks) timeEach(each bool) { x.change(func() { x.timed = each }) }

// followProfiler activates the hooks as long as HOTKEYS collects.
func (x *commandHooks) followProfiler(p *hotkeys.Profiler) {
	x.change(func() { x.profiled = p.Active() })
}
