package server

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// slowAfter is the duration from which on a command is traced, and logged if the setting is not changed.
const slowAfter = config.DefaultSlowAfter * time.Microsecond

// slowLimit returns the duration from which on a command is logged.
func (s *Server) slowLimit() time.Duration {
	if limit := s.live.Current().SlowAfter; limit >= 0 {
		return time.Duration(limit) * time.Microsecond
	}
	return math.MaxInt64
}

// timesEach reports whether each command is timed by itself.
func timesEach(c *config.Server) bool {
	return c.SlowAfter >= 0 && c.SlowAfter < config.DefaultSlowAfter
}

// slowLog logs commands that take long, once a second at most: a slow disk must not fill itself with log lines.
// Arguments are left out there, since they may be secret. It also remembers the last commands for SLOWLOG.
type slowLog struct {
	last   atomic.Int64 // unix ms of the last line
	passed atomic.Int64 // commands since then that were not logged
	// forgotten is the last command that LATENCY does not show.
	forgotten atomic.Int64

	mu   sync.Mutex
	id   int64         // of the last command; guarded by mu
	kept []SlowCommand // guarded by mu; the newest is the last
	// account holds the memory of kept, which is at most a sixteenth of buffer-limit.
	account budget.Account
}

// SlowCommand is a command that has taken long.
type SlowCommand struct {
	ID      int64    `json:"id"`      // from 1
	At      int64    `json:"t"`       // unix ms at which it ended
	Command string   `json:"command"` // its name, or the names of a pipelined batch
	Args    []string `json:"-"`       // all words of the request, shortened; nil: not known
	Seconds float64  `json:"seconds"`
	Client  uint64   `json:"client"` // as in CLIENT LIST
	Remote  string   `json:"remote"` // address of the client
	Name    string   `json:"name"`   // that the client has given itself
}

// size returns the memory of the command in bytes, roughly.
func (c *SlowCommand) size() int {
	n := itemBytes + len(c.Command) + len(c.Name)
	for _, arg := range c.Args {
		n += argOverhead + len(arg)
	}
	return n
}

// keep remembers a command. It forgets the oldest ones above most commands or mostBytes.
func (l *slowLog) keep(c SlowCommand, most int, mostBytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.id++
	c.ID = l.id
	l.kept = append(l.kept, c)
	l.account.Add(c.size())
	for len(l.kept) > most || l.account.Held() > mostBytes {
		l.account.Give(l.kept[0].size())
		l.kept[0] = SlowCommand{}
		l.kept = l.kept[1:]
	}
}

// count returns the number of slow commands since the start.
func (l *slowLog) count() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return uint64(l.id)
}

// reset forgets all commands.
func (l *slowLog) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kept = nil
	l.account.Give(int(l.account.Held()))
}

// SlowCommands returns the last slow commands, the newest first.
func (s *Server) SlowCommands() []SlowCommand {
	l := &s.slow
	l.mu.Lock()
	defer l.mu.Unlock()
	all := append([]SlowCommand{}, l.kept...)
	slices.Reverse(all)
	return all
}

// noteSlow logs a command of a session. args may be nil.
func (s *Server) noteSlow(ses *Session, command string, args []string, took time.Duration) {
	now, last := s.nowMs(), s.slow.last.Load()
	s.slow.keep(SlowCommand{
		At: now, Command: command, Args: args, Seconds: took.Seconds(), Client: ses.id, Remote: shownAddr(ses.remote), Name: ses.meta.info.Load().Name,
	}, s.live.Current().SlowKept, s.buffers.Limit()/16)
	if took < slowAfter {
		return // only SLOWLOG has it
	}
	if now-last < time.Second.Milliseconds() || !s.slow.last.CompareAndSwap(last, now) {
		s.slow.passed.Add(1)
		return
	}
	s.logger.Warn("slow command", "command", command, "took", took.Round(time.Millisecond), "client", ses.id, "remote", ses.remote,
		"others_not_logged", s.slow.passed.Swap(0))
}

// timesEach reports whether each command of the session is timed by itself: those of the native protocol are not.
func (s *Session) timesEach() bool { return s.proto == ProtocolRESP && timesEach(s.srv.live.Current()) }

// serveTimed is serve with a clock.
func (s *respSession) serveTimed(spec *command.Spec, args [][]byte) {
	began, last := time.Now(), s.queue.tail
	s.serve(spec, args)
	switch w := s.queue.tail; {
	case w != nil && w != last: // the reply comes later: see emit
		w.words, w.began = slowWords(spec, args), began
	case time.Since(began) >= s.srv.slowLimit():
		s.srv.noteSlow(s.Session, spec.FullName(), slowWords(spec, args), time.Since(began))
	}
}

// SLOWLOG has this many words of a request, and this many bytes of each, as in Redis.
const (
	slowWordsMost = 32
	slowWordBytes = 128
)

// slowWords returns a request for SLOWLOG. Administrators' commands and logins can have passwords, so only their names are shown.
func slowWords(spec *command.Spec, args [][]byte) []string {
	secret := len(args)
	if spec.Flags&(command.FlagAdmin|command.FlagNoAuth) != 0 {
		secret = len(strings.Fields(strings.ReplaceAll(spec.FullName(), "|", " ")))
	}
	keys := spec.KeysOf(args)
	place := 0
	words := make([]string, 0, min(len(args), slowWordsMost))
	for i, arg := range args {
		if i == slowWordsMost-1 && len(args) > slowWordsMost {
			return append(words, fmt.Sprintf("... (%d more arguments)", len(args)-i))
		}
		if place < keys.Len() && keys.Place(place) == i {
			_, arg = database.Split(arg)
			place++
		}
		switch more := len(arg) - slowWordBytes; {
		case i >= secret:
			words = append(words, "(redacted)")
		case more > 0:
			words = append(words, fmt.Sprintf("%s... (%d more bytes)", arg[:slowWordBytes], more))
		default:
			words = append(words, string(arg))
		}
	}
	return words
}

// nameOf finds the command that counters belong to.
func (st *stats) nameOf(calls *callStats) string {
	for id := range st.commands {
		if calls == &st.commands[id] {
			return command.ByID(uint16(id)).FullName()
		}
	}
	for op := range st.native {
		if calls == &st.native[op] {
			return "native." + wire.Op(op).Name()
		}
	}
	return "unknown"
}

// noteBatch logs commands that were executed together, if they were slow, and traces them. They are not timed one by one.
func (s *Session) noteBatch(runs []batchRun, took time.Duration) {
	var names []string
	calls, errors := uint64(0), uint64(0)
	for i := range runs {
		name := s.counts.nameOf(runs[i].stats)
		if runs[i].calls == 0 || name == "vega|trace" { // late, or no work
			continue
		}
		names = append(names, name)
		calls, errors = calls+runs[i].calls, errors+runs[i].errors
	}
	if len(names) == 0 {
		return
	}
	if took > s.srv.slowLimit() && !s.timesEach() {
		s.srv.noteSlow(s, strings.Join(names, " "), nil, took)
	}
	if s.srv.tracer.wants(s.parent, calls, took) {
		s.trace(traced{name: strings.Join(names, " "), calls: calls, took: took, failed: errors > 0, parent: s.parent})
	}
}
