package redis

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/redis/hotkeys"
	"github.com/prakashpandey/vegadb/internal/server/session"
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

// Monitored reports whether a client has sent MONITOR.
func (x *commandHooks) Monitored() bool {
	if !x.Active.Load() {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.monitors) > 0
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
	writes := spec.Flags&command.FlagWrite != 0 || spec.Kind == command.KindEngine &&
		spec.Flags&command.FlagReadOnly == 0 || spec.Name == "exec" || spec.Name == "publish" || spec.Name == "spublish"
	return writes || x.all && (spec.Parent == nil || spec.Parent.Name != "client")
}

// pauseStep is how often a paused client looks whether it may go on.
const pauseStep = 10 * time.Millisecond

// monitor is a client that sees the commands of all others.
type monitor struct {
	s       *frontEnd
	arrived session.PendingReply // passes lines to the session's goroutine
	mu      sync.Mutex
	lines   []byte // guarded by mu
}

func handleMonitor(s *frontEnd, _ *command.Spec, _ [][]byte) {
	if s.monitor == nil {
		m := &monitor{s: s}
		m.arrived = s.conn.NewSignal(m.deliver)
		s.monitor = m
		s.monitoring.Store(true)
		x := &s.service.Hooks
		x.mu.Lock()
		x.monitors = append(slices.Clone(x.monitors), m)
		x.update()
		x.mu.Unlock()
	}
	s.out.OK()
}

// stopMonitor ends MONITOR.
func stopMonitor(s *frontEnd) {
	if s.monitor == nil {
		return
	}
	x := &s.service.Hooks
	x.mu.Lock()
	x.monitors = slices.DeleteFunc(slices.Clone(x.monitors), func(m *monitor) bool { return m == s.monitor })
	x.update()
	x.mu.Unlock()
	s.monitor = nil
	s.monitoring.Store(false)
}

// show sends a command to all monitors. They do not see commands of administrators and passwords.
func (x *commandHooks) show(s *frontEnd, spec *command.Spec, args [][]byte) {
	x.showFrom(s.Database, session.FormatAddr(s.conn.RemoteAddr), spec, args)
}

// showFrom is show for a command from anywhere, such as a script.
func (x *commandHooks) showFrom(db int, from string, spec *command.Spec, args [][]byte) {
	x.mu.Lock()
	monitors := x.monitors
	x.mu.Unlock()
	if len(monitors) == 0 || spec.Flags&(command.FlagAdmin|command.FlagNoAuth) != 0 {
		return
	}
	shown := slices.Clone(args)
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		_, shown[keys.Place(i)] = database.Split(keys.At(i))
	}
	now := time.Now()
	var line strings.Builder
	fmt.Fprintf(&line, "+%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, db, from)
	for _, arg := range metrics.WithoutLogin(spec, shown) {
		line.WriteByte(' ')
		line.WriteString(resp.Quote(arg))
	}
	line.WriteString("\r\n")
	for _, m := range monitors {
		m.receive(line.String())
	}
}

func (m *monitor) receive(line string) {
	if !m.s.conn.Messages.Queue(len(line)) {
		return
	}
	m.mu.Lock()
	first := len(m.lines) == 0
	m.lines = append(m.lines, line...)
	m.mu.Unlock()
	if first {
		m.arrived.Deliver()
	}
}

// deliver writes the lines to the output. It ends MONITOR if the user has lost the right to it.
func (m *monitor) deliver() {
	m.mu.Lock()
	lines := m.lines
	m.lines = nil
	m.mu.Unlock()
	s := m.s
	written := 0
	switch {
	case s.conn.Closing || s.monitor != m:
	case !s.conn.Login.LoadUser().May(auth.Monitor):
		stopMonitor(s)
	default:
		s.out.Buf = append(s.out.Buf, lines...)
		written = len(lines)
	}
	s.conn.Messages.Dequeue(len(lines))
	s.conn.Messages.Wrote(written)
}
