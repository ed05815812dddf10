package redis

import (
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file handles the small commands of a pipeline in groups, for two reasons. When the data is
// larger than the CPU cache, a command spends most of its time waiting for memory, and prefetching
// lets the cache misses of a group overlap. A standalone node also executes many commands in one
// call (see request.Runner), so that they share the checks of the connection's state, the locks and
// the log append.

// A group holds commands that have been parsed ahead.
type group struct {
	args     [][]byte
	commands [request.PipelineCommands]request.Command // Spec is nil for an invalid command
	errs     [request.PipelineCommands]error
	ends     [request.PipelineCommands]int // end offset of each command in the input
}

// groupPool holds the groups that sessions borrow for the duration of consumeGroup.
var groupPool = sync.Pool{New: func() any { return new(group) }}

// worthGrouping reports whether parsing ahead is both possible and useful. The session must be
// executing its commands synchronously, one after another.
func (s *frontEnd) worthGrouping() bool {
	_, runs := s.conn.Backend.(request.Runner)
	return s.conn.Login.User != nil && !s.hasPending() &&
		(runs || (s.replyMode == replyOn && s.conn.Backend.WantsPrefetch()))
}

// consumeGroup executes a group of commands from the start of data, and returns the number of bytes
// that it consumed. It returns 0 if data does not begin with a small, complete command.
func (s *frontEnd) consumeGroup(data []byte) (consumed int) {
	g := groupPool.Get().(*group)
	n, parsed := s.parseGroup(g, data)
	if n > 1 && s.conn.Backend.WantsPrefetch() {
		s.conn.Backend.Prefetch(g.commands[:n], nil)
	}
	consumed = s.executeGroup(g, n)
	s.Release()
	if consumed == 0 || consumed < parsed {
		s.parser.Reset() // the parser is ahead of what was executed
	}
	clear(g.args)
	g.args = g.args[:0]
	groupPool.Put(g)
	return consumed
}

// parseGroup parses and resolves commands from the start of data. It returns the number to execute,
// and the number of bytes that it has parsed. It stops at invalid input, at a large command, which may
// have to wait for memory, and at an inline command because parsing one modifies the input.
func (s *frontEnd) parseGroup(g *group, data []byte) (n, parsed int) {
	openMulti := 0 // position of a MULTI whose EXEC has not been seen
	for ; n < len(g.commands) && parsed < len(data) && data[parsed] == '*'; n++ {
		start := len(g.args)
		args, size, err := s.parser.Next(data[parsed:], g.args)
		if err != nil || size == 0 || size > budget.Prompt || len(args) == start {
			break
		}
		g.args = args
		parsed += size
		g.ends[n] = parsed
		c := &g.commands[n]
		c.Args = args[start:]
		c.Hint = request.Hint{}
		c.Spec, g.errs[n] = s.shared.Commands.Resolve(c.Args)
		if g.errs[n] != nil {
			continue
		}
		// Convert the keys to their stored form, which includes the selected database. They remain
		// valid until Release.
		s.StoreKeys(c.Spec, c.Args)
		if c.Spec.Role == command.RoleControl {
			openMulti = n * boolToInt(isMulti(*c))
		}
	}
	// Only a complete transaction can be part of a run, so leave the last one to the next group.
	if openMulti > 0 && n == len(g.commands) {
		n = openMulti
	}
	return n, parsed
}

func isMulti(c request.Command) bool { return c.Spec.Tag == command.TagMulti }

// executeGroup executes the first n commands in order, and returns the number of input bytes that it
// consumed. It stops early if the session must wait, or if the database changes, since the remaining
// keys were prepared for the old database.
func (s *frontEnd) executeGroup(g *group, n int) (consumed int) {
	conn := s.conn
	database := s.Database
	valid := 0 // the commands from i up to here have been resolved
	for i := 0; i < n; {
		// An earlier command is running in the background, and later ones must wait for it.
		if conn.AtBarrier() {
			conn.Pause()
			break
		}
		valid = max(valid, i)
		for valid < n && g.errs[valid] == nil {
			valid++
		}
		ran := 0
		if valid > i && s.mayRun(g.commands[i].Spec) {
			ran = s.run(g.commands[i:valid], g.ends[valid-1]-consumed)
		}
		if ran == 0 {
			c := &g.commands[i]
			conn.Memory.SetRequest(conn.Memory.RequestCost(g.ends[i]-consumed, len(c.Args)))
			s.hint = c.Hint
			s.execute(c.Spec, c.Args, g.errs[i])
		}
		i += max(ran, 1)
		consumed = g.ends[i-1]
		if conn.Paused() || conn.Closing() || conn.PauseIfOutputFull() || s.Database != database {
			break
		}
	}
	s.hint = request.Hint{}
	return consumed
}

// mayRun reports whether a run may begin with the given command. That requires a state in which
// execute would do nothing but admit, submit and count each command. Otherwise, execute passes the
// commands to the backend one by one, and each small write becomes a run of its own.
func (s *frontEnd) mayRun(first *command.Spec) bool {
	if !first.FitsRun() && first.Tag != command.TagMulti {
		return false
	}
	isObserved := s.tracker != nil || s.unshown != nil || s.service.Hooks.Active.Load()
	mayWait := s.retrying || s.hasPending() || s.shared.Connections.Pause.Possible()
	isSpecial := s.replyMode == replySkip || s.dropsReplies || s.transaction.open
	return !isSpecial && !isObserved && !mayWait && !s.needsStateCheck()
}

// run lets the backend execute leading commands in one call, and returns their number. bytes is their
// size in the input.
func (s *frontEnd) run(commands []request.Command, bytes int) (n int) {
	if len(s.transaction.watched) > 0 { // the next transaction has checks
		if i := slices.IndexFunc(commands, isMulti); i >= 0 {
			commands = commands[:i]
		}
	}
	s.reuseRequest()
	first := len(s.out.Buf)
	start := first
	n = s.conn.Run(commands, bytes)
	queued := false
	for i := range commands[:n] {
		c := &commands[i]
		reply := s.out.Buf[start:c.ReplyEnd]
		start = c.ReplyEnd
		if queued && c.Spec.Tag != command.TagExec {
			continue // the backend counts the commands of a transaction
		}
		s.ranProgram = s.ranProgram || queued
		queued = isMulti(*c)
		s.lastCommand = c.Spec.ID + 1
		s.calls++
		s.effects += boolToInt(hasEffect(c.Spec))
		if len(reply) >= config.LargeBytes {
			logLarge(s, c.Spec, c.Args, len(reply))
		}
		s.count(c.Spec, reply)
	}
	if s.replyMode == replyOff {
		s.out.Truncate(first)
	}
	return n
}
