package redis

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file implements MONITOR. Most commands are shown as soon as they arrive. A script, however,
// may run on another node and may be attempted more than once. The commands of its final attempt
// are therefore returned with its reply and shown at that point, directly after the EVAL.
// Transactions are also shown when their reply arrives, and so are any later commands in the same
// pipeline, which keeps them in order.

// A monitor is a client that has sent MONITOR and receives a line for every command.
type monitor struct {
	s     *frontEnd
	wake  session.PendingReply // runs deliver on the session's goroutine
	mu    sync.Mutex
	lines []byte // guarded by mu
}

func handleMonitor(s *frontEnd, _ call) {
	if s.monitor == nil {
		m := &monitor{s: s}
		m.wake = s.conn.NewSignal(m.deliver)
		s.monitor = m
		s.monitoring.Store(true)
		x := &s.service.Hooks
		x.modify(func() { x.monitors = append(slices.Clone(x.monitors), m) })
	}
	s.out.OK()
}

// stopMonitor takes the client out of MONITOR mode, if it is in it.
func stopMonitor(s *frontEnd) {
	if s.monitor == nil {
		return
	}
	x := &s.service.Hooks
	x.modify(func() {
		x.monitors = slices.DeleteFunc(slices.Clone(x.monitors), func(m *monitor) bool { return m == s.monitor })
	})
	s.monitor = nil
	s.monitoring.Store(false)
}

// A shownCommand is a command formatted for monitors. Its fields use the format of
// request.MonitorLines.
type shownCommand struct {
	// command is the line for the command itself.
	command string
	queued  string // the commands run by EXEC, with request.EndOfScript after each script
	calls   string // see request.Caller.ScriptCalls
}

// monitorCommand shows a command that is about to run to the monitors. If it must not be shown
// until its reply is ready, monitorCommand stores it in s.unshown instead.
func (s *frontEnd) monitorCommand(spec *command.Spec, args [][]byte) {
	if len(s.service.Hooks.currentMonitors()) == 0 {
		return
	}
	from := session.FormatAddr(s.conn.RemoteAddr)
	lines := request.MonitorLines{Database: s.Database}
	lines.Add(from, request.Command{Spec: spec, Args: metrics.RedactCredentials(spec, args)}, math.MaxInt)
	shown := &shownCommand{command: string(lines.Text)}
	if spec.Tag == command.TagExec {
		queued := request.MonitorLines{Database: s.transaction.database}
		for _, c := range s.transaction.queue {
			queued.Add(from, c, math.MaxInt)
			if c.Spec.IsScript() {
				queued.Text = append(queued.Text, request.EndOfScript...)
			}
		}
		shown.queued = string(queued.Text)
	}
	earlier := s.conn.Queue.Tail
	behindUnshown := earlier != nil && noteOf(earlier).shown != nil
	if spec.IsScript() || spec.Tag == command.TagExec || behindUnshown {
		s.unshown = shown
		return
	}
	s.service.Hooks.show(shown, nil)
}

// show sends a command to all monitors. For EXEC, reply determines whether the queued commands ran
// and should be shown too.
func (x *commandHooks) show(c *shownCommand, reply []byte) {
	text := c.command
	calls := c.calls
	// An error or a nil reply means that EXEC did not run its queued commands. For other commands,
	// c.queued is empty.
	if request.CountError(reply) == 0 && !request.IsNull(reply) {
		text = c.queued + c.command
	}
	now := time.Now()
	var lines []byte
	// Insert the commands that each script called directly after that script's line.
	for upToScript := range strings.SplitSeq(text, request.EndOfScript) {
		var scriptCalls string
		scriptCalls, calls, _ = strings.Cut(calls, request.EndOfScript)
		for line := range strings.Lines(upToScript + scriptCalls) {
			lines = fmt.Appendf(lines, "+%d.%06d %s", now.Unix(), now.Nanosecond()/1000, line)
		}
	}
	for _, m := range x.currentMonitors() {
		m.receive(lines)
	}
}

// receive queues lines for the monitor and wakes its session. It is safe for concurrent use.
func (m *monitor) receive(lines []byte) {
	// Queue counts the lines against the client's limit on unread messages. It returns false if the
	// client is being disconnected.
	if len(lines) == 0 || !m.s.conn.Messages.Queue(len(lines), len(lines)) {
		return
	}
	m.mu.Lock()
	first := len(m.lines) == 0
	m.lines = append(m.lines, lines...)
	m.mu.Unlock()
	// If lines were already queued, a wakeup is already on its way.
	if first {
		m.wake.Deliver()
	}
}

// deliver writes the queued lines to the monitor's output. If the user no longer has permission to
// run MONITOR, it discards them and stops monitoring.
func (m *monitor) deliver() {
	m.mu.Lock()
	lines := m.lines
	m.lines = nil
	m.mu.Unlock()
	s := m.s
	written := 0
	switch {
	case s.conn.Closing() || s.monitor != m:
	case !s.conn.Login.LoadUser().May(auth.Monitor):
		stopMonitor(s)
	default:
		s.out.Raw(lines)
		written = len(lines)
	}
	s.conn.Messages.Dequeue(len(lines), len(lines))
	s.conn.Messages.Wrote(written)
}
