package redis

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file handles commands that cannot run yet. A command is postponed, for example, if it must
// see the effects of earlier pending commands, if the backend is busy, or if it is a read that
// needs a read barrier (the check that the replica is up to date). The front end copies the command
// and stops reading input. Once the wait is over, the session calls RunPostponed, which executes
// the command again from the start and may postpone it again. At most one command is postponed at a
// time.

// postpone saves a copy of a command that cannot run yet, and pauses the session. The session later
// calls RunPostponed to try again.
func (s *frontEnd) postpone(args [][]byte) {
	s.conn.Postpone()
	s.postponed.set(args)
}

// RunPostponed executes the postponed command, and reports whether the session can resume reading
// input.
func (s *frontEnd) RunPostponed() bool {
	conn := s.conn
	// The session may be paused for a snapshot download instead of a command. If so, continue the
	// download.
	if s.download.Active() {
		s.download.Continue(conn)
		return false
	}
	saved := &s.postponed
	conn.EndPostponement()
	args := saved.args
	saved.args = nil // the command may be postponed again
	conn.Meter.BeginBatch()
	if s.awaitsReadBarrier {
		s.awaitsReadBarrier = false
		conn.Meter.NoteBarrierWait(time.Since(s.waitingSince))
	}
	spec, err := s.shared.Commands.Resolve(args)
	s.execute(spec, args, err)
	if !conn.Postponed() {
		s.retrying = false
		if s.blocked.Load() == nil && s.execContinues == nil { // those repeat their own attempts
			conn.Memory.TakeRetry().Abandon()
		}
		s.pausedScripts = scriptsUnchecked
		s.conn.EndWaitForUnpause()
	}
	if s.awaitsReadBarrier {
		s.awaitReadBarriers(conn.RestOfInput())
	}
	conn.Meter.EndBatch()
	s.publishActivity()
	if !conn.Postponed() && len(args) <= session.KeepArgs {
		clear(args) // the slices would keep the buffer alive
		saved.args = args[:0]
	}
	if cap(saved.buf) > session.KeepBufferBytes && !conn.Postponed() {
		saved.buf = nil
	}
	return !conn.Paused() && !conn.Closing()
}

// maxLookAhead is the maximum number of upcoming commands for which awaitReadBarriers requests read
// barriers. Later commands usually read the same partitions. If they do not, the session simply
// waits again.
const maxLookAhead = 256

// awaitReadBarriers pauses the session until the postponed read's barrier has passed. It also
// requests barriers for the reads at the start of rest, the unparsed input, so that a pipeline of
// reads shares a single wait.
func (s *frontEnd) awaitReadBarriers(rest []byte) {
	conn := s.conn
	for i, more := 0, true; more && i < maxLookAhead && len(rest) > 0 && rest[0] == '*'; i++ { // see parseForPrefetch
		args, size, err := s.parser.Next(rest, conn.ArgSpace())
		if err != nil || len(args) == 0 {
			break
		}
		rest = rest[size:]
		conn.SetArgs(args)
		spec, err := s.shared.Commands.Resolve(args)
		// Stop at the first command that is not a read of a key.
		if err != nil || spec.Kind != command.KindRead || spec.FirstKey == 0 {
			break
		}
		s.StoreKeys(spec, args)
		more = conn.Engine.RequestReadBarrier(&conn.Request, args[spec.FirstKey])
	}
	// The commands above were only inspected. Discard the parser's state and the prepared keys,
	// because they will be parsed again when they run.
	s.parser.Reset()
	s.Release()
	conn.DropArgs()
	w := conn.NewPendingReply() // only a placeholder; it stays empty
	conn.Queue.Push(w)
	s.waitingSince = w.Began
	conn.Engine.AwaitReadBarriers(&w.Reply)
}

// argsCopy holds a copy of a command's arguments. A postponed command needs one because the session
// reuses its input buffer.
type argsCopy struct {
	buf  []byte
	args [][]byte
}

// set replaces the contents of c with a copy of args. The slices are created in a second pass,
// because appending may move the buffer.
func (c *argsCopy) set(args [][]byte) {
	c.buf = c.buf[:0]
	c.args = c.args[:0]
	for _, arg := range args {
		c.buf = append(c.buf, arg...)
	}
	rest := c.buf
	for _, arg := range args {
		c.args = append(c.args, rest[:len(arg):len(arg)])
		rest = rest[len(arg):]
	}
}
