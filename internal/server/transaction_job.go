package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/remote"
)

// Transactions that are executed as a job: those of other nodes' clients (VEGA EXEC), and those with scripts, with commands about all keys, or
// with commands whose keys are in several partitions.

// run executes the commands and writes the reply of EXEC.
func (t *transaction) run(ctx context.Context, d *scriptData, j *job) error {
	d.database = t.database
	writes := slices.ContainsFunc(t.queue, func(c queuedCommand) bool { return mayWrite(c.spec) })
	d.decides = d.decides || writes && d.mayWrite()
	for _, c := range t.queue {
		if !t.whole && c.spec.Flags&command.FlagDenyOOM != 0 && d.overMemoryLimit(c.spec, c.args) {
			return resp.Errorf("EXECABORT", "Transaction discarded because of: %s", errOOM)
		}
	}
	unchanged, err := d.unchanged(t.watched)
	switch {
	case err != nil:
		return err
	case !unchanged:
		j.w.NullArray()
		return nil
	}
	j.w.Array(len(t.queue))
	for _, c := range t.queue {
		began := len(j.w.Buf)
		if err := t.runCommand(ctx, d, j, c); err != nil {
			return err
		}
		if err := cmp.Or(d.broken, d.reserveReply(j)); err != nil {
			return err
		}
		if t.whole && j.w.Buf[began] == '-' {
			j.w.Buf = append(j.w.Buf[:0], j.w.Buf[began:]...)
			return errRolledBack
		}
	}
	return nil
}

// runCommand appends the reply of one command, which may be an error.
func (t *transaction) runCommand(ctx context.Context, d *scriptData, j *job, c queuedCommand) error {
	if c.spec.Kind != command.KindScript {
		return d.into(j.w, c.args)
	}
	inner := &job{client: j.client, deadline: j.deadline, outer: j, lane: j.lane, w: &resp.Writer{Proto: j.w.Proto}, user: j.user, slot: j.slot, session: j.session, home: j.home}
	run, err := d.srv.scripts.parseEval(c.spec, c.args)
	if err == nil {
		err = run(ctx, d, inner)
	}
	if errors.Is(err, errShutdown) || lacksBuffers(err) {
		return err
	}
	if errors.Is(err, errEnded) { // a killed script has changed nothing, so the transaction has not either
		j.w.Buf = append(j.w.Buf[:0], inner.w.Buf...)
		return err
	}
	if err != nil {
		inner.fail(err)
	}
	j.w.Buf = append(j.w.Buf, inner.w.Buf...)
	return nil
}

// detachTransaction ends the session's transaction, and returns the part that a job can execute. finish makes the reply of EXEC from the job's reply: it
// executes the commands that need the session, such as CLIENT SETNAME.
func (s *respSession) detachTransaction() (t *transaction, finish func(reply []byte) []byte) {
	all, part := s.transaction.queue, s.transaction
	s.transaction.reset()
	added, proto := 0, s.w.Proto
	if slices.ContainsFunc(all, func(c queuedCommand) bool { return c.spec.Kind == command.KindServer }) {
		// A command without keys does not tell another node its database.
		first := queuedCommand{s.srv.table.Find("select"), [][]byte{[]byte("select"), []byte(strconv.Itoa(part.database))}}
		part.queue, added = slices.DeleteFunc(append([]queuedCommand{first}, all...), func(c queuedCommand) bool { return isPersonal(c.spec) }), 1
	}
	return &part, func(reply []byte) []byte {
		reply = execReply(reply, len(part.watched) > 0, proto)
		if s.executed(part.database, reply); added == 0 || s.closed.Load() {
			return reply
		}
		theirs, ok := remote.Elements(reply, len(part.queue))
		if !ok {
			return reply // nothing was executed
		}
		replies := make([][]byte, len(all))
		theirs = theirs[added:]
		for i, c := range all {
			if isPersonal(c.spec) {
				replies[i] = s.answerNow(c.spec, c.args)
			} else {
				replies[i], theirs = theirs[0], theirs[1:]
			}
		}
		return remote.Array(replies)
	}
}

// exec lets the leader of the keys execute the session's transaction. It sends the sources of scripts, because a NOSCRIPT could not be repaired
// afterwards.
func (s *forwarding) exec(args [][]byte) {
	if !s.admit(args) {
		if !s.resp.held.full { // otherwise EXEC is repeated
			s.resp.dropTransaction()
		}
		return
	}
	t, finish := s.resp.detachTransaction()
	for _, c := range t.queue {
		s.audit(c.spec, c.args)
	}
	sent := map[string]bool{}
	for _, c := range t.queue {
		if isScript(c.spec) && !sent[string(c.args[1])] {
			if source := s.scriptSource(c.spec, c.args); source != nil {
				sent[string(c.args[1])] = true
				useSource(c.args, source)
			}
		}
	}
	s.divided(s.srv.table.Find("vega|exec"), t.encode(), func(f *forward) []byte { return finish(f.parts[0].replyRESP(f.w.reply.Proto)) })
}

// encode returns the arguments of VEGA EXEC for the transaction:
//
//	VEGA EXEC numkeys [key version]... [count argument...]...
//
// The version of a key that is not watched is *.
func (t *transaction) encode() [][]byte {
	number := func(n uint64) []byte { return strconv.AppendUint(nil, n, 10) }
	args := [][]byte{[]byte("vega"), []byte("exec"), nil}
	for _, w := range t.watched {
		args = append(args, w.key, number(w.version))
	}
	for _, c := range t.queue {
		keys := c.spec.KeysOf(c.args)
		for i := range keys.Len() {
			args = append(args, keys.At(i), anyVersion)
		}
	}
	args[2] = number(uint64(len(args)-3) / 2)
	for _, c := range t.queue {
		args = append(append(args, number(uint64(len(c.args)))), c.args...)
	}
	return args
}

// watch asks for the versions of keys, and watches them when they arrive. EXEC waits for that.
func (s *forwarding) watch(args [][]byte) {
	if !s.admit(args) {
		return
	}
	keys := cloneArgs(args[1:])
	s.divided(s.srv.table.Find("vega|version"), append([][]byte{[]byte("vega"), []byte("version")}, keys...), func(f *forward) []byte {
		reply := f.parts[0].replyRESP(f.w.reply.Proto)
		if versions := bytes.Split(reply, []byte("\r\n")); reply[0] == '*' && len(versions) > 2*len(keys) {
			for i, key := range keys { // *2, $1, 7, $2, 14
				version, _ := strconv.ParseUint(string(versions[2+2*i]), 10, 64)
				s.resp.transaction.bytes += len(key) + argOverhead
				s.resp.transaction.watched = append(s.resp.transaction.watched, watchedKey{key, version})
			}
			return []byte("+OK\r\n")
		}
		return reply
	})
}

// notQueued reports whether a command of KindScript cannot be part of a transaction, because it contains others, as VEGA EXEC does, or does not work on
// data, as FUNCTION.
func notQueued(spec *command.Spec) bool {
	return spec.Kind == command.KindScript && (spec.Group != "scripting" || managesFunctions(spec))
}

var (
	anyVersion        = []byte("*")
	errNotTransaction = &resp.Error{Code: "ERR", Text: "a transaction needs the number of keys, each with its version or *, and commands, each after the number of its arguments"}
)

// decode reads the arguments after VEGA EXEC or VEGA COMMIT.
func (t *transaction) decode(table *command.Table, args [][]byte) error {
	keys, ok := resp.ParseInt(args[0])
	if args = args[1:]; !ok || keys < 0 || keys > int64(len(args)/2) {
		return errNotTransaction
	}
	for ; keys > 0; keys, args = keys-1, args[2:] {
		if string(args[1]) == string(anyVersion) {
			continue
		}
		version, err := strconv.ParseUint(string(args[1]), 10, 64)
		if err != nil {
			return errNotTransaction
		}
		t.watched = append(t.watched, watchedKey{args[0], version})
	}
	for len(args) > 0 {
		n, ok := resp.ParseInt(args[0])
		if args = args[1:]; !ok || n < 1 || n > int64(len(args)) {
			return errNotTransaction
		}
		spec, err := table.Resolve(args[:n])
		if err != nil {
			return err
		}
		if spec.Kind == command.KindServer && !instant[spec.Name] && !needsJob(spec) || notQueued(spec) {
			return errNotInMulti
		}
		t.queue, args = append(t.queue, queuedCommand{spec, args[:n:n]}), args[n:]
	}
	return nil
}
