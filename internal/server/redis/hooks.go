package redis

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/redis/hotkeys"
)

// commandHooks run before each RESP command: MONITOR, CLIENT PAUSE, and the measuring for HOTKEYS or
// a low limit of COMMANDLOG. While none is in use, they cost a command one atomic load.
type commandHooks struct {
	Active atomic.Bool

	mu       sync.Mutex
	monitors []*monitor // guarded by mu; replaced, never changed
	timed    bool       // guarded by mu; each command is timed
	profiled bool       // guarded by mu; HOTKEYS is collecting
	until    time.Time  // guarded by mu; end of the pause
	all      bool       // guarded by mu; the pause is for reads, too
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
	x.Active.Store(len(x.monitors) > 0 || x.timed || x.profiled || time.Now().Before(x.until))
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

// pause executes CLIENT PAUSE. It never shortens a pause in progress, and never limits one to writes.
func (x *commandHooks) pause(d time.Duration, all bool) {
	x.change(func() {
		now := time.Now()
		x.all = all || (x.all && now.Before(x.until))
		if until := now.Add(d); until.After(x.until) {
			x.until = until
		}
	})
}

func (x *commandHooks) unpause() { x.change(func() { x.until = time.Time{} }) }

// pausing reports whether CLIENT PAUSE is in effect, and whether it stops reads too.
func (x *commandHooks) pausing() (active, all bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !time.Now().Before(x.until) {
		x.update()
		return false, false
	}
	return true, x.all
}
