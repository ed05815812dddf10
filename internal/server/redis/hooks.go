package redis

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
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

// update sets active. mu is held.
func (x *commandHooks) update() {
	x.Active.Store(len(x.monitors) > 0 || x.timed || x.profiled || time.Now().Before(x.until))
}

// present returns the monitors.
func (x *commandHooks) present() []*monitor {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.monitors
}

// timeEach lets each command be timed, or not.
func (x *commandHooks) timeEach(each bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.timed = each
	x.update()
}

// followProfiler activates the hooks as long as HOTKEYS collects.
func (x *commandHooks) followProfiler(p *hotkeys.Profiler) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.profiled = p.Active()
	x.update()
}

// pause lets clients wait, as CLIENT PAUSE does. A longer pause stays, and so does one for all commands.
func (x *commandHooks) pause(d time.Duration, all bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	until := time.Now().Add(d)
	if time.Now().Before(x.until) {
		all = all || x.all
	}
	x.all = all
	if until.After(x.until) {
		x.until = until
	}
	x.update()
}

func (x *commandHooks) unpause() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.until = time.Time{}
	x.update()
}

// paused reports whether a command has to wait.
func (x *commandHooks) paused(spec *command.Spec) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !time.Now().Before(x.until) {
		x.update()
		return false
	}
	mayWrite := spec.Kind == command.KindEngine && spec.Flags&command.FlagReadOnly == 0
	publishes := spec.Name == "publish" || spec.Name == "spublish"
	writes := spec.Flags&command.FlagWrite != 0 || mayWrite || publishes || spec.Name == "exec"
	return writes || (x.all && (spec.Parent == nil || spec.Parent.Name != "client"))
}

// pauseStep is how often a paused client looks whether it may go on.
const pauseStep = 10 * time.Millisecond
