package server

import (
	"bytes"
	"errors"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// write executes a write with one entry.
func (s *nativeSession) write(req *wire.Request) error {
	entry := beginEntry(s.enc[:0], req)
	command.SetValueLimit(entry, s.srv.live.Current().MaxValueBytes)
	entry, key, err := s.encodeOp(entry, req.Op, req.OpFlags, req.Body)
	s.keepEncoded(entry)
	if err != nil {
		return err
	}
	s.startTiming(req)
	return s.submit(req, s.srv.partition(key), entry, commandReply{})
}

// submit submits a request's entry to the node.
func (s *nativeSession) submit(req *wire.Request, p *node.Partition, entry []byte, c commandReply) (err error) {
	result := nativeResult{p: p, command: c}
	if !s.clustered {
		if !s.awaitsSync(req) {
			s.inline.nativeResult = result
			if err = s.submitInline(p, entry, &s.inline); err == nil {
				s.inline.finish()
			}
		} else {
			err = s.submitSynced(req, func(w *wait) (uint64, error) {
				w.native.nativeResult = result
				return s.srv.node.Submit(p, s.now, entry, w)
			})
		}
		if !s.joinedCluster(err) {
			return err
		}
	}
	w := s.waitFor(req)
	w.native.nativeResult = result
	if _, err = s.srv.node.Submit(p, s.now, entry, w); err != nil {
		s.abandon(w)
	}
	return err
}

// beginEntry appends the header of a request's entry.
func beginEntry(dst []byte, req *wire.Request) []byte {
	if req.Flags&wire.FlagSession == 0 {
		return command.Begin(dst)
	}
	return command.BeginSession(dst, sessionOf(req))
}

func sessionOf(req *wire.Request) command.Session {
	return command.Session{ID: req.Session, Seq: req.Sequence, Acked: req.Acknowledged}
}

// Errors of sessions. They are shared, so never change them.
var (
	errSequence     = &wire.Error{Status: wire.InvalidArgument, Text: "the sequence numbers of a session start at 1 and must be above the acknowledged ones"}
	errSessionAhead = &wire.Error{Status: wire.SessionExpired, Text: "the session's start time is in the future: use the time in the server's hello"}
)

// judgeSession refuses sessions that lie far in the future, because the group would have to remember them
// until then.
func (s *nativeSession) judgeSession(req *wire.Request) error {
	session := sessionOf(req)
	switch {
	case req.Sequence == 0 || req.Acknowledged >= req.Sequence:
		return errSequence
	case session.CreatedAt() > s.now+command.SessionLifetime.Milliseconds():
		return errSessionAhead
	}
	return nil
}

// awaitsSync reports whether the reply to a write must be created after the log is durable: also to tell the client how
// long that took.
func (s *nativeSession) awaitsSync(req *wire.Request) bool {
	return s.wantsSync(req) || req.Flags&wire.FlagTiming != 0 && s.srv.durability == wire.DurabilityAlways
}

// submitSynced submits a write that is applied at once. Its reply waits until the log is durable up to this
// write.
func (s *nativeSession) submitSynced(req *wire.Request, submit func(w *wait) (pos uint64, err error)) error {
	w := s.waitFor(req)
	w.native.atOnce = true
	pos, err := submit(w)
	if err != nil {
		w.native.batch = nil
		s.abandon(w)
		return err
	}
	s.srv.local.Log.NotifyDurable(pos, w.Done)
	return nil
}

// encodeOp checks a native write and appends its operation.
func (s *nativeSession) encodeOp(dst []byte, op wire.Op, flags uint8, body []byte) (entry, key []byte, err error) {
	lim := &s.srv.limits
	entry = dst
	grows := false
	switch op {
	case wire.OpPut:
		put := &s.put
		if err = put.Decode(flags, body, lim); err == nil {
			key, grows = put.Key, true
			at := s.expireAt(flags, put.Expiry)
			if flags&wire.WriteDumped != 0 {
				err = tooLarge(command.CheckPayload(put.Value, s.srv.live.Current().MaxValueBytes))
				entry = s.srv.table.AppendRestore(dst, put.Key, put.Value, at, flags&wire.WriteIfAbsent == 0)
			} else {
				entry = command.AppendPut(dst, put.Key, put.Value, command.PutOp{Flags: putFlags(flags), ExpireAt: at, IfVersion: put.IfVersion})
			}
		}
		put.Key, put.Value = nil, nil
	case wire.OpDelete:
		var d wire.DeleteBody
		if err = d.Decode(flags, body, lim); err == nil {
			key = d.Key
			entry = command.AppendDelete(dst, d.Key, command.DeleteOp{Flags: putFlags(flags), IfVersion: d.IfVersion})
		}
	case wire.OpIncrement:
		var i wire.IncrementBody
		if err = i.Decode(flags, body, lim); err == nil {
			key, grows = i.Key, true
			entry = command.AppendIncr(dst, i.Key, i.Delta, command.IncrOp{ExpireAt: s.expireAt(flags, i.Expiry)})
		}
	case wire.OpExpire:
		var e wire.ExpireBody
		if err = e.Decode(flags, body, lim); err == nil {
			key = e.Key
			entry = command.AppendExpire(dst, e.Key, s.expireAt(flags, e.Expiry), expireFlags(flags))
		}
	case wire.OpPersist:
		key = body
		if err = wire.CheckKey(body, lim); err == nil {
			entry = command.AppendPersist(dst, body, 0)
		}
	default:
		err = wire.ErrNotAWrite
	}
	if err == nil && grows {
		err = tooLarge(command.CheckKey(key))
	}
	if err == nil {
		err = s.mayWrite(key, grows)
	}
	return entry, key, err
}

// tooLarge converts an error of package command about a length, or nil.
func tooLarge(err error) error {
	if reply, ok := errors.AsType[*resp.Error](err); ok {
		return &wire.Error{Status: wire.TooLarge, Text: reply.Text}
	}
	return err
}

// restores reports whether a write is a PUT of a dumped value, which the command RESTORE executes.
func restores(op wire.Op, flags uint8) bool { return op == wire.OpPut && flags&wire.WriteDumped != 0 }

// ofRestore converts the result of RESTORE to that of a PUT.
func ofRestore(r command.Result) command.Result {
	switch {
	case r.Kind != command.ResultReply || r.Status != wire.OK || bytes.HasPrefix(r.Bytes, []byte("+")):
	case bytes.HasPrefix(r.Bytes, []byte("-BUSYKEY")):
		r.Status = wire.AlreadyExists
	default:
		r.Status = wire.InvalidArgument
	}
	return command.Result{Status: r.Status, Version: r.Version}
}

// mayWrite returns an error if this client may not write the key, or not on this node. In a cluster, it
// checks the memory limit only if this node leads the partition.
func (s *nativeSession) mayWrite(key []byte, grows bool) error {
	if !s.login.mayUse(key) {
		return errKeyForbidden
	}
	if s.clustered {
		if err := s.srv.node.Leader(s.srv.partition(key)); err != nil {
			return err
		}
	}
	if grows && s.srv.node.OverMemoryLimit() {
		return errMemoryLimit
	}
	return nil
}

// expireAt converts a native expiry to unix ms; 0: none.
func (s *nativeSession) expireAt(flags uint8, expiry uint64) int64 {
	switch {
	case flags&wire.WriteTTL != 0:
		return s.now + int64(expiry)
	case flags&wire.WriteExpireAt != 0:
		return int64(expiry)
	}
	return 0
}

func putFlags(flags uint8) (f command.OpFlags) {
	for _, pair := range [...]struct {
		wire uint8
		op   command.OpFlags
	}{
		{wire.WriteIfAbsent, command.IfAbsent}, {wire.WriteIfPresent, command.IfPresent}, {wire.WriteIfVersion, command.IfVersion},
		{wire.WriteKeepTTL, command.KeepTTL}, {wire.WriteReturnOld, command.ReturnOld},
	} {
		if flags&pair.wire != 0 {
			f |= pair.op
		}
	}
	return f
}

func expireFlags(flags uint8) (f command.OpFlags) {
	for _, pair := range [...]struct {
		wire uint8
		op   command.OpFlags
	}{
		{wire.ExpireIfNone, command.ExpireNX}, {wire.ExpireIfSome, command.ExpireXX},
		{wire.ExpireIfLater, command.ExpireGT}, {wire.ExpireIfEarlier, command.ExpireLT},
	} {
		if flags&pair.wire != 0 {
			f |= pair.op
		}
	}
	return f
}
