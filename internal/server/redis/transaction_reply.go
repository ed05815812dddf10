package redis

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// finishExec makes the reply of EXEC from that of the backend, which begins at start in the output. here marks the
// commands that the front end executes, and is nil if there are none.
func finishExec(s *frontEnd, t *transaction, here []bool, start int) {
	reply := s.out.Buf[start:]
	if len(t.watched) > 0 && redirects(request.ErrorCode(reply)) {
		s.out.Truncate(start)
		s.out.NullArray()
		reply = s.out.Buf[start:]
	}
	if here == nil {
		return
	}
	if t.stateful {
		s.conn.Barrier = false
	} else {
		defer s.selectDatabase(s.Database) // later commands may have selected another one
	}
	replies, executed := request.Elements(bytes.Clone(reply), -1)
	if !executed {
		s.selectDatabase(t.database)
		return
	}
	s.out.Truncate(start)
	s.out.Array(len(t.queue))
	e := execReply{s: s, queue: t.queue, here: here, fromBackend: replies}
	e.proceed(start)
}

// execReply joins the backend's replies with those of the commands that the front end executes.
type execReply struct {
	s           *frontEnd
	queue       []request.Command
	here        []bool
	fromBackend [][]byte // the replies that are not used yet
	next        int      // index in queue
	// held is the beginning of the reply, if a command has worked in the background. It waits outside of the
	// output, so that no message gets into the middle of the array.
	held []byte
}

// proceed adds the replies of the remaining commands. The part after held begins at start in the output.
func (e *execReply) proceed(start int) {
	s := e.s
	for e.next < len(e.queue) {
		last := s.conn.Queue.Tail
		if e.here[e.next] {
			e.execute(e.queue[e.next])
		} else if len(e.fromBackend) > 0 {
			s.out.Raw(e.fromBackend[0])
			e.fromBackend = e.fromBackend[1:]
		}
		e.next++
		if s.conn.Queue.Tail != last {
			e.await(s.conn.Queue.Tail, start)
			return
		}
	}
	s.out.Buf = slices.Insert(s.out.Buf, start, e.held...)
}

// await proceeds when a command has its reply. Example: CLIENT LIST in a cluster.
func (e *execReply) await(w *session.PendingReply, start int) {
	s := e.s
	e.held = append(e.held, s.out.Buf[start:]...)
	s.out.Truncate(start)
	w.Charge(len(e.held))
	s.execContinues = w
	s.conn.Barrier = true
	s.programs++
	finishCommand := noteOf(w).finish
	noteOf(w).finish = func(start int) {
		s.execContinues = nil
		s.conn.Barrier = false
		s.programs--
		if finishCommand != nil {
			finishCommand(start)
		}
		e.proceed(start)
	}
}

// execute calls the handler of a command.
func (e *execReply) execute(c request.Command) {
	s := e.s
	if e.held != nil { // the rights may have changed during the wait
		if err := s.conn.Login.LoadUser().Authorize(c.Spec, c.Args, s.Database); err != nil {
			noteDenied(s, err, c.Spec)
			request.WriteError(s.out, err)
			return
		}
	}
	start := len(s.out.Buf)
	s.conn.Login.Audit(c.Spec, c.Args)
	s.conn.RequestReusable = false // the handler may change the settings that a Request has
	last := s.conn.Queue.Tail
	s.withinExec = true
	s.service.handlers[c.Spec.ID](s, call{c.Spec, c.Args})
	s.withinExec = false
	if s.conn.Queue.Tail == last { // otherwise it is counted with its reply
		counts := &s.conn.Meter.Counts.Commands[c.Spec.ID]
		failed := request.CountError(s.out.Buf[start:]) > 0
		counts.Observe(0, failed)
		if failed {
			counts.NoteError(s.out.Buf[start:])
		}
	}
}
