package server

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// COMMAND: a Redis command in the native protocol, with sessions, consistency levels and receipts. The
// reply's body holds the RESP reply of the command, including its errors. If the command was not executed,
// the reply has an error status, as for any other request.

// redisCommand is a command that was checked.
type redisCommand struct {
	spec  *command.Spec
	args  [][]byte
	proto int
	// partition is the number of its partition. p is the partition itself if this node has it.
	partition int
	p         *node.Partition
	apart     bool // on a single node: its keys are in several partitions
}

// Errors of COMMAND. They are shared, so never change them.
var (
	errNotKeyed     = &wire.Error{Status: wire.Unsupported, Text: "only commands with keys can be sent this way"}
	errNotRead      = &wire.Error{Status: wire.InvalidArgument, Text: "the command can write, but the request says that it only reads"}
	errOnePartition = &wire.Error{Status: wire.InvalidArgument, Text: "the keys are in several partitions of the cluster: use a common {tag}, or send a command for each key"}
)

// decodeCommand decodes and checks the body of a COMMAND. An error of type *resp.Error is the command's own
// reply.
func (s *nativeSession) decodeCommand(req *wire.Request) (c redisCommand, err error) {
	var in wire.CommandArgs
	if err := in.Decode(req.Body); err != nil {
		return c, err
	}
	c.proto, c.args = int(in.RESPVersion), s.resp.args[:0]
	for {
		arg, ok, err := in.Next()
		if err != nil {
			return c, err
		}
		if !ok {
			break
		}
		c.args = append(c.args, arg)
	}
	s.resp.args = c.args
	if c.spec, err = s.srv.table.Resolve(c.args); err != nil {
		return c, err
	}
	if err := c.spec.Validate(c.args, s.srv.live.Current().MaxValueBytes); err != nil {
		return c, err
	}
	return c, c.check(s, req)
}

// check checks whether a command may be sent as a COMMAND, and finds its partition.
func (c *redisCommand) check(s *nativeSession, req *wire.Request) error {
	if err := s.permitCommand(c.spec, c.args); err != nil {
		return err
	}
	keys := c.spec.KeysOf(c.args)
	switch {
	case c.spec.Name == "swapdb" && req.OpFlags == 0:
		s.audit(c.spec, c.args)
		return c.checkSwap(s)
	case broadcastOf(c.spec) != nil && req.OpFlags == 0:
		s.audit(c.spec, c.args)
		return nil
	case c.spec.Kind == command.KindServer, keys.Len() == 0 && c.spec.Kind != command.KindScript:
		return errNotKeyed
	case req.OpFlags&(wire.CommandReads|wire.CommandAwait) == wire.CommandReads && c.spec.Kind != command.KindRead:
		return errNotRead
	}
	s.audit(c.spec, c.args)
	slots := s.slots()
	for i := range keys.Len() {
		key := keys.At(i)
		if err := wire.CheckKey(key, &s.srv.limits); err != nil {
			return err
		}
		switch p := slots.Of(key); {
		case i == 0:
			c.partition = p
		case p != c.partition:
			if s.forwards != nil || s.clustered {
				return errOnePartition
			}
			c.apart = true
		}
	}
	if s.forwards == nil {
		c.p = s.srv.partitions[c.partition]
	}
	return s.srv.patternsWithin(c.partition, slots, c.spec, c.args)
}

// command executes a COMMAND.
func (s *nativeSession) command(req *wire.Request) error {
	err := s.serveCommand(req)
	s.resp.dropArgs()
	if err == nil {
		return nil
	}
	var says *resp.Error
	switch {
	case !errors.As(err, &says):
		return err
	case req.Flags&wire.FlagSession != 0:
		var reply resp.Writer
		reply.Error(says)
		s.w.Buf = attemptReply(s.w.Buf, req.ID, reply.Buf)
	default:
		s.answerCommand(req, 0, func(w *resp.Writer) { w.Error(says) })
	}
	return nil
}

// attemptReply appends the reply to a COMMAND that its session has not stored. The field "retry
// after" tells the client that the reply is true of this attempt only: another one may have written.
func attemptReply(dst []byte, id uint32, body []byte) []byte {
	reply := wire.Response{ID: id, Flags: wire.ReplyRetryAfter, Body: body}
	return reply.Append(dst)
}

func (s *nativeSession) serveCommand(req *wire.Request) error {
	if s.forwards != nil {
		return s.forwards.commandRequest(req)
	}
	if req.OpFlags&(wire.CommandReads|wire.CommandAwait) == wire.CommandReads {
		return s.read(req)
	}
	c, err := s.decodeCommand(req)
	switch {
	case err != nil:
		return err
	case c.spec.Name == "swapdb":
		swap := c // the others need no memory
		return s.swapDatabases(req, &swap)
	case c.spec.Kind == command.KindServer:
		s.broadcast(&c)
		return nil
	case req.OpFlags&wire.CommandAwait != 0:
		return s.await(req, &c)
	case c.spec.Kind == command.KindRead:
		return s.read(req)
	case c.spec.Kind == command.KindScript, c.apart:
		return s.runScript(req, &c)
	}
	return s.writeCommand(req, &c)
}

// runScript executes a command of KindScript.
func (s *nativeSession) runScript(req *wire.Request, c *redisCommand) error {
	if managesFunctions(c.spec) {
		s.manageFunctions(req, c)
		return nil
	}
	if c.spec.Name == "migrate" {
		return s.migrate(req, c)
	}
	if c.spec.Name == "exec" && c.spec.Parent != nil {
		if done, err := s.execWrites(req, c); done {
			return err
		}
	}
	j, err := s.newJob(c.spec, cloneArgs(c.args), s.scriptUser())
	if err != nil {
		return err
	}
	if req.Flags&wire.FlagSession != 0 {
		j.remember(sessionOf(req))
	}
	w := s.waitFor(req)
	w.asyncFn = func() { s.depend(j.until) }
	if req.Flags&wire.FlagDeadline != 0 {
		j.deadline = time.Now().Add(time.Duration(req.DeadlineMs) * time.Millisecond)
	}
	j.w = &resp.Writer{Proto: c.proto}
	j.done = func() {
		if j.decided() {
			w.answer(j.w.Buf, j.err)
		} else {
			w.answerAttempt(j.w.Buf, j.err)
		}
		j.w.Buf = nil // only the copy in the wait counts for buffer-limit
		w.bound()
		w.Done()
	}
	s.srv.scripts.start(j)
	return nil
}

// migrate executes MIGRATE on a goroutine.
func (s *nativeSession) migrate(req *wire.Request, c *redisCommand) error {
	m, keys, err := s.newMigration(cloneArgs(c.args))
	if err != nil {
		return err
	}
	proto := c.proto
	s.async(func(ctx context.Context, w *wait) {
		reply := resp.Writer{Proto: proto}
		m.run(ctx, keys, &reply)
		w.answerAttempt(reply.Buf, nil)
	}, func() { s.depend(m.until) })
	return nil
}

// manageFunctions executes a subcommand of FUNCTION on a goroutine.
func (s *nativeSession) manageFunctions(req *wire.Request, c *redisCommand) {
	spec, args, user, reply, w := c.spec, cloneArgs(c.args), s.scriptUser(), &resp.Writer{Proto: c.proto}, s.waitFor(req)
	var session *command.Session
	if req.Flags&wire.FlagSession != 0 {
		own := sessionOf(req)
		session = &own
	}
	s.srv.background.Add(1)
	go func() {
		defer s.srv.background.Done()
		s.srv.runFunctionCommand(s.srv.ctx, reply, spec, args, user, session)
		if bytes.HasPrefix(reply.Buf, []byte("-")) {
			w.answerAttempt(reply.Buf, nil)
		} else {
			w.answer(reply.Buf, nil)
		}
		w.Done()
	}()
}

// findCommandPart finds the partition of a COMMAND.
func (s *nativeSession) findCommandPart(w *wait, req *wire.Request) error {
	c, err := s.decodeCommand(req)
	w.read.forPartitions(1)
	w.read.parts[0] = readPart{p: c.p}
	return err
}

// answerCommand sends a reply of the command itself. version is that of its key, 0 if there is none.
func (s *nativeSession) answerCommand(req *wire.Request, version uint64, write func(w *resp.Writer)) {
	start := len(s.w.Buf)
	s.w.Buf = s.begin(s.w.Buf, req, wire.OK, version)
	s.w.Proto = int(req.Body[0])
	write(&s.w)
	wire.FinishFrame(s.w.Buf, start)
}

// readCommand executes a COMMAND that reads. w holds the permission to read; on a single node it is nil.
func (s *nativeSession) readCommand(req *wire.Request, w *wait) error {
	c, err := s.decodeCommand(req)
	if err != nil {
		return err
	}
	s.startTiming(req)
	start := len(s.w.Buf)
	var version uint64
	switch {
	case c.spec.IsCall():
		if keys := c.spec.KeysOf(c.args); keys.Len() == 1 { // looked up before the read, so it is never newer than the reply
			version = s.resp.versionOf(keys.At(0))
		}
		s.answerCommand(req, version, func(*resp.Writer) { s.resp.readCall(c.spec, c.args) })
	case c.spec.Merge == command.MergeNone:
		version = s.readCommandKey(req, &c)
	default:
		s.answerCommand(req, 0, func(*resp.Writer) { s.resp.readKeys(c.spec, c.args) })
	}
	if len(s.w.Buf)-start > int(s.srv.limits.MaxFrame) {
		s.w.Buf = s.w.Buf[:start]
		return errReplyFrame
	}
	return s.showReply(start, req, wire.OK, version, c.p, w)
}

// readCommandKey reads one key and replies with its version.
func (s *nativeSession) readCommandKey(req *wire.Request, c *redisCommand) (version uint64) {
	start := len(s.w.Buf)
	key := c.args[c.spec.FirstKey]
	stripe, found := s.find(place{c.p, c.p.Table.Hash(key)}, key)
	var entry *store.Entry
	if found {
		entry, version = &s.entry, s.entry.Version
	}
	s.w.Buf = s.begin(s.w.Buf, req, wire.OK, version)
	s.w.Proto = c.proto
	s.resp.readEntry(c.spec, c.args, entry)
	stripe.Unlock()
	wire.FinishFrame(s.w.Buf, start)
	return version
}

// writeCommand executes a COMMAND that writes. All its keys are in one entry.
func (s *nativeSession) writeCommand(req *wire.Request, c *redisCommand) error {
	keys := c.spec.KeysOf(c.args)
	if err := s.mayWrite(keys.At(0), c.spec.Flags&command.FlagDenyOOM != 0); err != nil {
		return err
	}
	entry := beginEntry(s.enc[:0], req)
	command.SetValueLimit(entry, s.srv.live.Current().MaxValueBytes)
	if c.spec.IsCall() {
		command.SetProto(entry, c.proto)
	}
	entry, err := c.encode(entry, s.now)
	entry = s.srv.limitCommand(entry, c.spec, c.args)
	s.keepEncoded(entry)
	if err != nil {
		return err
	}
	reply := commandReply{spec: c.spec, proto: c.proto}
	if c.spec.Mode != nil {
		reply.mode = c.spec.Mode(c.args)
	}
	return s.submit(req, c.p, entry, reply)
}

// encode appends the operations of a write command to its entry.
func (c *redisCommand) encode(entry []byte, now int64) ([]byte, error) {
	if c.spec.Merge == command.MergeNone {
		return c.spec.Encode(entry, c.args, now)
	}
	keys := c.spec.KeysOf(c.args)
	command.SetCount(entry, keys.Len())
	for i := range keys.Len() {
		var err error
		at := keys.Place(i)
		if entry, err = c.spec.Encode(entry, c.args[at:at+c.spec.KeyStep], now); err != nil {
			return entry, err
		}
	}
	return entry, nil
}
