package server

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A proxy sends the pipelined writes to one key as one VEGA EXEC (forward_join.go). A job could
// execute it, but would have to start again whenever another client writes that key, as the workers
// of a queue do all the time. So a VEGA EXEC with nothing but writes becomes one log entry with an
// operation for each command, like a MULTI at the data port.

// execWrites executes a VEGA EXEC as one entry. If done is false, a job must execute it.
func (s *nativeSession) execWrites(req *wire.Request, c *redisCommand) (done bool, err error) {
	var t transaction
	if c.apart || req.Flags&wire.FlagSession == 0 || !s.srv.node.KeepsReplies() {
		return false, nil // the session limits the size of all replies together
	}
	if t.decode(s.srv.table, c.args[2:]) != nil || len(t.watched) > 0 || len(t.queue) < 2 {
		return false, nil
	}
	entry := beginEntry(nil, req)
	command.SetValueLimit(entry, s.srv.live.Current().MaxValueBytes)
	command.SetProto(entry, c.proto)
	command.SetCount(entry, len(t.queue))
	replies := &execReplies{commands: make([]commandReply, len(t.queue))}
	needsLimits := false
	for i, queued := range t.queue {
		spec, args := queued.spec, queued.args
		if !s.isPlainWrite(c, spec, args) {
			return false, nil
		}
		needsLimits = needsLimits || spec.NeedsLimits(args)
		if spec.Merge != command.MergeNone {
			args = args[spec.FirstKey:]
		}
		if entry, err = spec.Encode(entry, args, s.now); err != nil {
			return false, nil // the job lets only this command fail
		}
		replies.commands[i] = commandReply{spec: spec, proto: c.proto}
		if spec.Mode != nil {
			replies.commands[i].mode = spec.Mode(args)
		}
	}
	if needsLimits {
		entry = command.AppendLimits(entry, s.srv.writeLimits())
	}
	if s.clustered {
		if err := s.srv.node.Leader(c.p); err != nil {
			return true, err
		}
	}
	return true, s.submit(req, c.p, entry, commandReply{spec: c.spec, proto: c.proto, exec: replies})
}

// isPlainWrite reports whether a command of the transaction exec writes one key of its partition,
// and passes all checks.
func (s *nativeSession) isPlainWrite(exec *redisCommand, spec *command.Spec, args [][]byte) bool {
	keys := spec.KeysOf(args)
	switch {
	case spec.Kind != command.KindWrite, keys.Len() != 1, len(spec.PatternsOf(args)) > 0:
		return false
	case spec.Validate(args, s.srv.live.Current().MaxValueBytes) != nil:
		return false
	case s.srv.partition(keys.At(0)) != exec.p, wire.CheckKey(keys.At(0), &s.srv.limits) != nil:
		return false
	case spec.Flags&command.FlagDenyOOM != 0 && s.srv.node.OverMemoryLimitIn(exec.p):
		return false
	}
	return !s.login.required || Permit(s.login.user, spec, args) == nil
}

var errRepliesTooLarge = &resp.Error{
	Code: "ERR",
	Text: "the replies of the transaction would exceed max-value-bytes, and nothing was executed",
}

// execReplies collects the replies of the commands in execWrites.
type execReplies struct {
	commands []commandReply
	results  int
	buf      []byte
	tooLarge bool // nothing was executed
}

// add appends the reply of the next command.
func (e *execReplies) add(r *command.Result) {
	e.results++
	if e.results > len(e.commands) {
		return
	}
	c := &e.commands[e.results-1]
	if c.merges() {
		c.add(r)
	}
	e.buf = c.append(e.buf, r)
}

// complete reports whether each command has got one result. That is not so if a job has executed
// the first attempt of the request.
func (e *execReplies) complete() bool { return e.results == len(e.commands) || e.tooLarge }

// write writes the reply of EXEC.
func (e *execReplies) write(w *resp.Writer) {
	if e.tooLarge {
		w.Error(errRepliesTooLarge)
		return
	}
	w.Array(len(e.commands))
	w.Buf = append(w.Buf, e.buf...)
}
