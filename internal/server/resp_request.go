package server

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// respWait is the part of a wait that a RESP command needs.
type respWait struct {
	spec *command.Spec
	// finish changes the reply, which begins at start in the output. It may be nil.
	finish  func(start int)
	tracked *pubsub.Request // of a client with a cache; nil: none
}

// newRequest returns a Request with the connection's settings.
func (s *respSession) newRequest(form request.Form) *request.Request {
	r := s.Session.newRequest(form)
	r.Database = s.Database
	r.Level, r.LevelArg = s.reads.Level, s.reads.MaxAgeMs
	r.FromReplicas = s.fromReplicas
	return r
}

// admitCommand makes the Request of one command, and lets the backend admit it.
func (s *respSession) admitCommand(spec *command.Spec, args [][]byte) error {
	if !s.samePipeline {
		s.newRequest(request.Single).Commands = s.command[:]
		s.samePipeline = true
	}
	c := &s.command[0]
	c.Spec, c.Args = spec, args
	c.Hint = s.hint
	if spec.Kind == command.KindScript && request.IsEnvelope(spec) {
		s.samePipeline = false
		if err := s.request.Unwrap(s.srv.table); err != nil {
			return err
		}
	}
	return s.backend.Admit(&s.request)
}

// submit executes the Request that the backend has just admitted. spec and args are the client's
// command, which is repeated if the backend is busy. For finish, see respWait.
func (s *respSession) submit(spec *command.Spec, args [][]byte, finish func(start int)) {
	r, out := &s.request, &s.w
	if s.tracked != nil {
		r.Tracker = s.tracked
		s.samePipeline = false
	}
	if s.queue.head != nil {
		s.scratch = resp.Writer{Proto: s.w.Proto}
		out = &s.scratch
	}
	start := len(out.Buf)
	if w := s.Session.execute(r, out); w != nil {
		s.enqueue(w, spec)
		w.resp.finish = finish
		s.programs += BoolInt(runsProgram(spec))
		return
	}
	switch err := s.reply.Err; {
	case err == request.ErrBusy:
		s.retrySoon(args)
		return
	case err != nil:
		request.WriteError(out, err)
	}
	if out == &s.scratch {
		w := s.newWait()
		w.buf.Buf = out.Buf
		s.enqueue(w, spec)
		w.resp.finish = finish
		w.done = true
		s.programs += BoolInt(runsProgram(spec))
	} else if finish != nil {
		finish(start)
	}
}

// runsProgram reports whether a command runs a script or a transaction.
func runsProgram(spec *command.Spec) bool {
	return spec.Kind == command.KindScript || spec.Kind == command.KindServer && spec.Name == "exec"
}

// enqueue puts the wait of a command into the queue.
func (s *respSession) enqueue(w *wait, spec *command.Spec) {
	w.resp.spec = spec
	w.counts = &s.counts.Commands[spec.ID]
	w.resp.tracked = s.tracked
	s.tracked = nil
	s.queue.push(w)
}

// handleOnBackend is the handler of commands that are about data, but have no keys. Example: SCAN.
func handleOnBackend(s *respSession, spec *command.Spec, args [][]byte) {
	if err := s.admitCommand(spec, args); err != nil {
		request.WriteError(&s.w, err)
		return
	}
	s.submit(spec, args, nil)
}

// finishWait completes a deferred reply that begins at start in the output. It reports whether the reply
// is an error.
func (s *respSession) finishWait(w *wait, start int) (failed bool) {
	if w.reply.Err != nil {
		request.WriteError(&s.w, w.reply.Err)
	}
	if w.resp.finish != nil {
		w.resp.finish(start)
	}
	failed = request.CountError(s.w.Buf[start:]) > 0
	if failed && w.counts != nil {
		s.counts.ErrorCodes.Count(s.w.Buf[start:])
	}
	if w.muted {
		s.w.Buf = s.w.Buf[:start]
	}
	if w.resp.tracked != nil {
		w.resp.tracked.Finish(&s.w, start)
	}
	if w.resp.spec != nil && runsProgram(w.resp.spec) && s.programs > 0 {
		s.programs--
	}
	if u := s.meta.subscriber.Load(); u != nil {
		u.writeMessages() // those that have arrived while a script was running
	}
	return failed
}

// dropReply ends a wait of a closed connection.
func (s *respSession) dropReply(w *wait) {
	if w.resp.tracked != nil {
		w.resp.tracked.Finish(nil, 0)
	}
}

// async runs work on its own goroutine. This connection executes nothing else until it is done. then may
// be nil. It is called on the session's goroutine before the reply is sent.
func (s *respSession) async(spec *command.Spec, work func(ctx context.Context, w *resp.Writer), then func()) *wait {
	w := s.inBackground(func(ctx context.Context, w *resp.Writer) error {
		work(ctx, w)
		return nil
	})
	s.enqueue(w, spec)
	s.stopUntil(w, then)
	return w
}

// stopUntil lets the connection read no further command until a wait is done. then may be nil.
func (s *respSession) stopUntil(w *wait, then func()) {
	s.barrier = true
	w.then = func() {
		s.barrier = false
		if then != nil {
			then()
		}
	}
}

// retrySoon stores a command until the earlier requests are answered, or for a moment if there are none.
func (s *respSession) retrySoon(args [][]byte) {
	s.hold(args)
	if s.queue.head == nil {
		s.resumeAfter(retryDelay)
	}
}
