package server

import (
	"bytes"
	"errors"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/remote"
)

// command sends a RESP command with keys to the partitions that hold them. If there are several, each gets a
// part of the command and the replies are joined.
func (s *forwarding) command(spec *command.Spec, args [][]byte) {
	if s.admit(args) {
		s.divided(spec, args, nil)
	}
}

// admit takes a slot for a client's command. If it returns false, it has refused the command, or holds it for a moment.
func (s *forwarding) admit(args [][]byte) bool {
	if !s.clusterKnown(args) {
		return false
	}
	ok := s.cluster.Acquire()
	if !ok {
		s.resp.retrySoon(args)
	}
	return ok
}

// divided is command after admit, with a render function of its own, if that is not nil.
func (s *forwarding) divided(spec *command.Spec, args [][]byte, render func(f *forward) []byte) {
	parts := remote.Divide(spec, args, s.slots())
	if runsCommands(spec) && len(parts) == 1 {
		parts[0].Args = s.forwardable(args)
	}
	if len(parts) > 1 && spec.Merge == command.MergeNone {
		s.cluster.Release()
		s.cluster.NoteCrossSlot()
		s.refuse(errCrossSlot)
		return
	}
	w := s.newWait()
	w.resp.spec = spec
	f := s.newForward(w, len(parts))
	for i := range parts {
		s.encodePart(&f.parts[i], spec, &parts[i])
		parts[i].Args = nil // they are views of the input
	}
	f.session = s.forwardedLevel() == wire.SessionReads
	f.keys = hashKeys(f.one[:0], spec, args)
	if f.render = render; render == nil {
		f.render = func(f *forward) []byte { return f.replyRESP(spec, parts) }
	}
	s.queue.push(w)
	if s.queue.kind = queuedForwards; spec.Kind == command.KindScript {
		s.queue.kind = queuedOthers // a script may use keys that it does not declare
		f.parts[0].source = s.scriptSource(spec, args)
		if len(f.keys) == 0 && runsCommands(spec) {
			f.parts[0].partition = remote.AnyPartition
		}
		f.ownDeadline = true // the node ends the script then
		if render == nil && isScript(spec) {
			s.queue.kind = queuedScripts
			f.declared = slices.Clone(f.keys)
			f.keys = append(f.keys[:0], scriptOrder)
			if len(f.declared) > 0 {
				f.joins = joinsScripts
			}
		}
	}
	if render == nil && len(f.keys) == 1 && joinsAsWrite(spec, args) {
		f.joins = joinsWrites
	}
	f.skipped = spec.Kind != command.KindRead && (s.failed.hasAny(f.keys) || s.failed.hasAny(f.declared))
	if s.joinTwin(spec, f) {
		return
	}
	s.track(f)
	if s.join(f) {
		return
	}
	if len(parts) > 1 {
		s.cluster.NoteDivided()
	}
	if s.order.add(f) {
		f.start()
	}
}

// scriptSource returns the source of an EVALSHA, for nodes that do not have the script; nil if it is not known here.
func (s *forwarding) scriptSource(spec *command.Spec, args [][]byte) []byte {
	if strings.HasPrefix(spec.Name, "evalsha") {
		if loaded := s.srv.scripts.engine.Find(string(args[1])); loaded != nil {
			return []byte(loaded.Source())
		}
	}
	return nil
}

// withSource changes the request of an EVALSHA into that of an EVAL.
func (p *forwardPart) withSource() error {
	args, err := requestArgs(&p.req)
	if err != nil {
		return err
	}
	useSource(args[restrictedBefore(args):], p.source)
	p.source = nil
	p.req.Body = appendCommandBody(make([]byte, 0, commandBytes(args)), p.f.r.w.Proto, args)
	return nil
}

// useSource changes an EVALSHA into an EVAL.
func useSource(script [][]byte, source []byte) {
	name := "eval"
	if len(script[0]) > len("evalsha") {
		name = "eval_ro"
	}
	script[0], script[1] = []byte(name), source
}

// refuse answers a command that is not sent anywhere.
func (s *forwarding) refuse(err error) {
	writeForwardError(s.resp.writer(), err)
	s.drain()
}

// encodePart makes the request for one part of a command.
func (s *forwarding) encodePart(p *forwardPart, spec *command.Spec, part *remote.Part) {
	p.partition = part.Partition
	p.req.Op = wire.OpCommand
	if spec.Kind == command.KindRead {
		p.req.OpFlags = wire.CommandReads
	}
	p.req.Body = appendCommandBody(make([]byte, 0, commandBytes(part.Args)), s.w.Proto, part.Args)
	s.askLevel(&p.req)
}

// hashKeys appends the hashes of a command's keys.
func hashKeys(keys []uint64, spec *command.Spec, args [][]byte) []uint64 {
	list := spec.KeysOf(args)
	for i := range list.Len() {
		keys = append(keys, maphash.Bytes(keySeed, list.At(i)))
	}
	return keys
}

// joinTwin lets an equal read that waits for the same key answer f too, if there is one. Both were asked before it is
// sent, so its reply is right for both. A key that everybody reads through one pipelined connection then costs two
// round trips and not one for each read.
func (s *forwarding) joinTwin(spec *command.Spec, f *forward) bool {
	if spec.Kind != command.KindRead || len(f.keys) != 1 {
		return false
	}
	other := s.order.waiting(f.keys[0])
	if other == nil || len(other.parts) != 1 || !equalReads(&other.parts[0].req, &f.parts[0].req) {
		return false
	}
	other.twins = append(other.twins, f.w)
	s.cluster.Release()
	s.cluster.NoteMerged()
	return true
}

// equalReads reports whether one reply is right for both requests.
func equalReads(a, b *wire.Request) bool {
	return a.Op == b.Op && a.OpFlags == b.OpFlags && a.Flags == b.Flags && a.Consistency == b.Consistency &&
		a.ConsistencyArg == b.ConsistencyArg && bytes.Equal(a.Body, b.Body)
}

// replyRESP makes the reply to a RESP command.
func (f *forward) replyRESP(spec *command.Spec, parts []remote.Part) []byte {
	proto := f.w.reply.Proto
	if len(f.parts) == 1 {
		return f.parts[0].replyRESP(proto)
	}
	replies := make([][]byte, len(f.parts))
	size := int64(0)
	for i := range f.parts {
		replies[i] = f.parts[i].replyRESP(proto)
		size += int64(len(replies[i]))
	}
	if size > f.w.s.srv.live.Current().OutputLimit {
		w := resp.Writer{Proto: proto}
		w.Error(command.ErrReplyLimit)
		return w.Buf
	}
	return remote.Join(spec, proto, parts, replies)
}

// replyRESP is the reply to a part as a RESP client is shown it.
func (p *forwardPart) replyRESP(proto int) []byte {
	body := p.reply.Body
	err := p.failure()
	switch {
	case err != nil:
	case len(body) == 0:
		err = &resp.Error{Code: "ERR", Text: "the node's reply was empty"}
	default:
		return body
	}
	w := resp.Writer{Proto: proto}
	writeForwardError(&w, err)
	return w.Buf
}

// writeForwardError writes an error about a forwarded command. The text is the other node's: it says which partition
// has no leader, for example.
func writeForwardError(w *resp.Writer, err error) {
	var e *resp.Error
	if !errors.As(err, &e) {
		status, text := remote.StatusOf(err)
		e = &resp.Error{Code: status.RESPCode(), Text: text}
	}
	w.Error(e)
}

// commandBytes is what appendCommandBody takes.
func commandBytes(args [][]byte) int {
	n := 5
	for _, arg := range args {
		n += 4 + len(arg)
	}
	return n
}

// appendCommandBody appends the body of a COMMAND request.
func appendCommandBody(dst []byte, proto int, args [][]byte) []byte {
	start := len(dst)
	dst = wire.BeginCommand(dst, uint8(proto))
	for _, arg := range args {
		dst = wire.AppendCommandArg(dst, arg)
	}
	wire.FinishCommand(dst, start, len(args))
	return dst
}

// askLevel adds the connection's consistency level (VEGA CONSISTENCY) to a forwarded RESP request. Without
// one, the node that executes the request uses its own setting.
func (s *forwarding) askLevel(req *wire.Request) {
	switch level := s.forwardedLevel(); {
	case level == wire.SessionReads:
		req.Flags |= wire.FlagReceipt // the receipt has the index that the reply includes
	case level == wire.ConsistencyDefault, req.Writes():
	default:
		req.Flags |= wire.FlagConsistency
		req.Consistency, req.ConsistencyArg = level, s.reads.maxAgeMs
	}
}

// forwardedLevel returns the consistency level of forwarded reads. A tracking client reads at the
// leader: a follower could return an old value after the leader's invalidation has arrived.
func (s *forwarding) forwardedLevel() wire.Consistency {
	level := s.reads.level
	if s.resp.tracker != nil && level != wire.ConsistencyDefault && level != wire.Lease {
		return wire.Linearizable
	}
	return level
}

// askSeen adds the index that a SessionReads read must include. If the connection has not seen any index of
// the partition yet, the read goes to the leader. This way it also includes writes that the connection has
// made at other levels.
func (s *forwarding) askSeen(p *forwardPart) {
	if p.req.Writes() {
		return
	}
	p.req.Flags |= wire.FlagConsistency
	p.req.Consistency, p.req.ConsistencyArg = wire.Linearizable, 0
	if n := s.slots().Len(); n != s.reads.seenAmong { // after a split, an index can belong to another partition
		s.reads.seen, s.reads.seenAmong = nil, n
	}
	if p.partition >= 0 && p.partition < len(s.reads.seen) && s.reads.seen[p.partition] > 0 {
		p.req.Consistency, p.req.ConsistencyArg = wire.SessionReads, s.reads.seen[p.partition]
	}
}

// noteForwarded records the index in a reply for later calls of askSeen.
func (s *forwarding) noteForwarded(p *forwardPart) {
	if p.err != nil || p.partition < 0 || p.reply.Flags&wire.ReplyIndex == 0 {
		return
	}
	if missing := p.partition + 1 - len(s.reads.seen); missing > 0 {
		s.reads.seen = append(s.reads.seen, make([]uint64, missing)...)
	}
	s.reads.seen[p.partition] = max(s.reads.seen[p.partition], p.reply.Index)
}
