package redis

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file builds the reply to EXEC. The queued commands that access data are executed atomically
// by the backend, which is the local engine or a proxy to other nodes. Once it has replied, the
// front end (the connection's RESP handler) executes the others, and interleaves the two sets of
// replies in the order in which the commands were queued. For example:
//
//	queued command     inFrontEnd   reply
//	SET k 1            false        OK, the backend's first
//	CLIENT GETNAME     true         written by the front end
//	INCR k             false        2, the backend's second
//
// The backend's array of two replies is removed from the output and replaced with an array of
// three.

// finishExec turns the backend's reply, which begins at offset start in the output, into the reply
// to EXEC. inFrontEnd marks the commands that the front end must execute, and is nil if there are
// none.
func finishExec(s *frontEnd, t *transaction, inFrontEnd []bool, start int) {
	reply := s.out.Buf[start:]
	// A client that followed a redirection would lose its WATCH, so report a conflict instead.
	if len(t.watched) > 0 && redirects(request.ErrorCode(reply)) {
		s.out.Truncate(start)
		s.out.NullArray()
		reply = s.out.Buf[start:]
	}
	if inFrontEnd == nil {
		return
	}
	// If the transaction uses the connection's state, later commands were held back by the barrier
	// and may now continue. Otherwise, they may already have run.
	if t.stateful {
		s.conn.LowerBarrier()
	} else {
		defer s.selectDatabase(s.Database) // later pipelined commands may have changed the database
	}
	// Any reply other than an array means that the transaction did not execute. In that case, leave
	// the reply as it is and undo any queued SELECT.
	replies, executed := request.Elements(bytes.Clone(reply), -1)
	if !executed {
		s.selectDatabase(t.database)
		return
	}
	s.out.Truncate(start)
	s.out.Array(len(t.queue))
	e := execReply{s: s, queue: t.queue, inFrontEnd: inFrontEnd, fromBackend: replies}
	e.proceed(start)
}

// An execReply builds the reply to EXEC by merging the backend's replies with the replies to the
// commands that the front end executes.
type execReply struct {
	s           *frontEnd
	queue       []request.Command
	inFrontEnd  []bool
	fromBackend [][]byte // backend replies that have not been merged yet
	next        int      // index in queue
	// prefix is the part of the reply that was built before a command went into the background. It
	// is kept out of the output so that a pushed message cannot end up in the middle of the array.
	prefix []byte
}

// proceed appends the replies to the remaining commands, stopping early if one of them goes into
// the background. The part of the reply that follows e.prefix begins at offset start in the output.
func (e *execReply) proceed(start int) {
	s := e.s
	for e.next < len(e.queue) {
		last := s.conn.Queue.Tail
		if e.inFrontEnd[e.next] {
			if short := e.execute(e.queue[e.next], start); short != nil {
				e.awaitMemory(short, start)
				return
			}
		} else if len(e.fromBackend) > 0 {
			s.out.Raw(e.fromBackend[0])
			e.fromBackend = e.fromBackend[1:]
		}
		e.next++
		// A new pending reply means that the command went into the background.
		if s.conn.Queue.Tail != last {
			s.conn.Memory.EndAttempt(nil)
			e.await(s.conn.Queue.Tail, start)
			return
		}
	}
	s.conn.Memory.EndAttempt(nil) // only now, so that the commands share one turn in the queue
	s.out.Reserve(len(e.prefix))
	s.out.Buf = slices.Insert(s.out.Buf, start, e.prefix...)
}

// awaitMemory suspends the EXEC reply until there is memory for the reply to its next command.
func (e *execReply) awaitMemory(short error, start int) {
	conn := e.s.conn
	conn.Memory.EndAttempt(short)
	placeholder := conn.NewPendingReply()
	conn.Queue.Push(placeholder)
	e.await(placeholder, start)
	conn.Memory.WhenRetryable(placeholder.Deliver)
}

// await suspends the EXEC reply until w is done, and then resumes with proceed. This is needed for
// asynchronous commands, such as CLIENT LIST in a cluster. During the wait, the barrier holds back
// the connection's later commands, and a nonzero s.programs holds back its Pub/Sub messages.
func (e *execReply) await(w *session.PendingReply, start int) {
	s := e.s
	e.prefix = append(e.prefix, s.out.Buf[start:]...)
	s.out.Truncate(start)
	w.Charge(len(e.prefix))
	s.execContinues = w
	s.conn.RaiseBarrier()
	s.programs++
	finishCommand := noteOf(w).finish
	noteOf(w).finish = func(start int) {
		s.execContinues = nil
		s.conn.LowerBarrier()
		s.programs--
		if finishCommand != nil {
			finishCommand(start)
		}
		e.proceed(start)
	}
}

// execute runs the handler of one queued command, and returns a budget.Short if it must run again.
// The reply to EXEC continues at offset execStart in the output.
func (e *execReply) execute(c request.Command, execStart int) (short error) {
	s := e.s
	if e.prefix != nil { // the permissions may have changed during the wait
		if err := s.conn.Login.LoadUser().Authorize(c.Spec, c.Args, s.Database); err != nil {
			recordDenial(s, err, c.Spec)
			request.WriteError(s.out, err)
			s.conn.Memory.TakeRetry().Abandon()
			return nil
		}
	}
	start := len(s.out.Buf)
	s.conn.Login.Audit(c.Spec, c.Args)
	s.conn.InvalidateRequest() // the handler may change state that the Request has copied
	last := s.conn.Queue.Tail
	s.withinExec = true
	short = s.runHandler(call{c.Spec, c.Args})
	s.withinExec = false
	if short != nil {
		// The earlier replies stay in memory during the wait, so their total has to be limited.
		if int64(len(e.prefix)+start-execStart) <= s.shared.Buffers.MaxLease()/4 {
			return short
		}
		s.conn.Memory.EndAttempt(nil)
		request.WriteError(s.out, budget.ErrTooLarge)
	}
	if s.conn.Queue.Tail == last { // an asynchronous command is counted when its reply arrives
		counts := &s.conn.Meter.Counts.Commands[c.Spec.ID]
		failed := request.CountError(s.out.Buf[start:]) > 0
		counts.Observe(0, failed)
		s.conn.Meter.Usage().Count(counts, 1, uint64(boolToInt(failed)), 0)
		if failed {
			counts.RecordError(s.out.Buf[start:])
		}
	}
	return nil
}
