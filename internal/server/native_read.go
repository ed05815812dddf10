package server

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// readOp executes a read request. w holds the permission to read; on a single node it is nil.
func (s *nativeSession) readOp(req *wire.Request, w *wait) error {
	switch req.Op {
	case wire.OpGet:
		return s.get(req, w)
	case wire.OpGetBatch:
		return s.getBatch(req, w)
	case wire.OpScan:
		return s.scan(req, w)
	case wire.OpCommand:
		return s.readCommand(req, w)
	}
	return wire.ErrUnknownOp
}

// find looks key up and stores the entry in s.entry. It returns with the stripe locked, whether the key
// exists or not. The caller must unlock it.
func (s *nativeSession) find(at place, key []byte) (stripe *store.Stripe, ok bool) {
	stripe = at.p.Table.Stripe(at.hash)
	stripe.Lock()
	return stripe, s.lookUp(at, key)
}

func (s *nativeSession) get(req *wire.Request, w *wait) error {
	key := req.Body
	if err := wire.CheckKey(key, &s.srv.limits); err != nil {
		return err
	}
	if !s.login.mayUse(key) {
		return errKeyForbidden
	}
	s.startTiming(req)
	start := len(s.w.Buf)
	at := s.place
	if w != nil {
		at = w.read.place
	} else if at.p == nil {
		at = s.placeOf(key)
	}
	stripe, ok := s.find(at, key)
	if ok && s.entry.Kind != command.KindString && req.OpFlags&wire.GetNoValue == 0 {
		stripe.Unlock()
		return s.wrongType(w)
	}
	if ok && req.OpFlags&wire.GetNoValue == 0 {
		if err := s.makeRoomForReply(len(s.entry.Value)); err != nil {
			stripe.Unlock()
			return err
		}
	}
	status, version := wire.NotFound, uint64(0)
	if ok {
		status, version = wire.OK, s.entry.Version
	}
	s.w.Buf = s.begin(s.w.Buf, req, status, version)
	if ok && req.OpFlags&wire.GetMeta != 0 {
		s.w.Buf = s.appendMeta(s.w.Buf)
	}
	if ok && req.OpFlags&wire.GetNoValue == 0 {
		s.w.Buf = append(s.w.Buf, s.entry.Value...)
	}
	stripe.Unlock()
	wire.FinishFrame(s.w.Buf, start)
	if w == nil && !sealed(req) {
		return nil
	}
	return s.showReply(start, req, status, version, at.p, w)
}

// errWrongType refuses a read of a value that the native protocol cannot show. Never change it.
var errWrongType = &wire.Error{Status: wire.WrongType, Text: "the value is not a byte string: use the Redis commands of its type"}

// wrongType returns errWrongType, or another error if w's permission to read has ended.
func (s *nativeSession) wrongType(w *wait) error {
	if err := s.reads.endReads(w); err != nil {
		return err
	}
	return errWrongType
}

// appendMeta encodes the metadata of s.entry.
func (s *nativeSession) appendMeta(dst []byte) []byte {
	m := wire.EntryMeta{RemainingMs: -1, ExpireAt: uint64(s.entry.ExpireAt), ValueLen: uint64(len(s.entry.Value))}
	if s.entry.ExpireAt > 0 {
		m.RemainingMs = s.entry.ExpireAt - s.now
	}
	return m.Append(dst)
}

// errReplyFrame refuses a read whose reply does not fit into a frame. Never change it.
var errReplyFrame = &wire.Error{Status: wire.TooLarge, Text: "the reply exceeds the maximum frame size: request less at once"}

func (s *nativeSession) getBatch(req *wire.Request, w *wait) error {
	var pipeline keyPipeline
	if err := pipeline.keys.Decode(req.Body, &s.srv.limits); err != nil {
		return err
	}
	mark := len(s.w.Buf)
	buf := s.begin(s.w.Buf, req, wire.OK, 0)
	items := len(buf)
	buf = wire.BeginBatch(buf)
	if w != nil {
		s.partAt.of(w.read.parts, len(s.srv.partitions))
	}
	var only *node.Partition // the partition of all keys, if there is only one
	n := 0
	for {
		group, err := pipeline.next(s.Session)
		if err != nil {
			s.w.Buf = buf[:mark]
			return err
		}
		if group.n == 0 {
			break
		}
		for i, key := range group.keys[:group.n] {
			at := group.places[i]
			var refusal error
			if w != nil {
				part := s.partAt.place(at.p.Number)
				if part >= len(w.read.parts) { // the key's partition was split while the read waited
					s.w.Buf = buf[:mark]
					return errGrantEnded
				}
				refusal = w.read.parts[part].err
			}
			size := cap(buf)
			if buf = s.appendItem(buf, at, key, refusal, mark+int(s.srv.limits.MaxFrame)); buf == nil {
				return errReplyFrame
			}
			if cap(buf) != size {
				if err := s.makeRoomForReply(cap(buf)); err != nil {
					return err
				}
			}
			if n == 0 {
				only = at.p
			} else if only != at.p {
				only = nil
			}
			n++
		}
	}
	wire.FinishBatch(buf, items, n)
	wire.FinishFrame(buf, mark)
	s.w.Buf = buf
	return s.showReply(mark, req, wire.OK, 0, only, w)
}

// appendItem appends the GETBATCH result of one key. refusal is the error if its partition may not be read.
// It returns nil if dst would exceed most, the space in the frame.
func (s *nativeSession) appendItem(dst []byte, at place, key []byte, refusal error, most int) []byte {
	const head = 16
	if len(dst)+head > most {
		return nil
	}
	if !s.login.mayUse(key) {
		return wire.AppendItem(dst, wire.PermissionDenied, 0, nil)
	}
	if refusal != nil {
		status, _ := statusOf(refusal)
		return wire.AppendItem(dst, status, 0, nil)
	}
	stripe, found := s.find(at, key)
	defer stripe.Unlock()
	switch {
	case !found:
		return wire.AppendItem(dst, wire.NotFound, 0, nil)
	case s.entry.Kind != command.KindString:
		return wire.AppendItem(dst, wire.WrongType, 0, nil)
	case len(dst)+head+len(s.entry.Value) > most:
		return nil
	}
	return wire.AppendItem(dst, wire.OK, s.entry.Version, s.entry.Value)
}

// read executes a native read when the node permits it.
func (s *nativeSession) read(req *wire.Request) error {
	if !s.clustered {
		return s.readOp(req, nil)
	}
	w := s.waitFor(req)
	waits, err := s.beginReadsOf(w, req)
	s.readsWait = waits
	switch {
	case err == nil && !waits:
		err = s.readOp(req, w)
		fallthrough
	case err != nil:
		s.abandon(w)
		return err
	}
	w.read.body = append(w.read.body[:0], req.Body...)
	s.keepRead(w, len(w.read.body))
	w.Done()
	return nil
}

// beginReadsOf requests permission to read the partitions of a native request.
func (s *nativeSession) beginReadsOf(w *wait, req *wire.Request) (waits bool, err error) {
	if err := s.findParts(w, req); err != nil {
		return false, err
	}
	level, arg := s.requestLevel(req)
	if waits = s.reads.beginReads(w, level, arg); !waits {
		err = w.read.refusal()
	}
	return waits, err
}

// errCursor refuses an invalid scan cursor. Never change it.
var errCursor = &wire.Error{Status: wire.InvalidArgument, Text: "the cursor names a partition that does not exist"}

// findParts finds the partitions of a read.
func (s *nativeSession) findParts(w *wait, req *wire.Request) error {
	switch req.Op {
	case wire.OpGet:
		if w.read.place = s.place; s.place.p == nil {
			w.read.place = s.placeOf(req.Body)
		}
		w.read.forPartitions(1)
		w.read.parts[0] = readPart{p: w.read.place.p}
	case wire.OpScan:
		var scan wire.ScanBody
		if err := scan.Decode(req.Body, &s.srv.limits); err != nil {
			return err
		}
		at, _ := cursorAt(scan.Cursor)
		if at >= s.srv.partitionCount() {
			return s.noPartition(at, errCursor)
		}
		w.read.forPartitions(1)
		w.read.parts[0] = readPart{p: s.srv.partitions[at]}
	case wire.OpGetBatch:
		return s.findBatchParts(w, req)
	case wire.OpCommand:
		return s.findCommandPart(w, req)
	default:
		return wire.ErrUnknownOp
	}
	return nil
}

// findBatchParts finds the partitions of a GETBATCH, without duplicates.
func (s *nativeSession) findBatchParts(w *wait, req *wire.Request) error {
	s.partAt.reset(len(s.srv.partitions))
	slots := s.srv.slots.Load() // the same for both passes
	for pass := range 2 {
		if pass == 1 {
			w.read.forPartitions(s.partAt.n)
		}
		var keys wire.Keys
		if err := keys.Decode(req.Body, &s.srv.limits); err != nil {
			return err
		}
		for {
			key, ok, err := keys.Next(&s.srv.limits)
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			p := s.srv.partitions[slots.Of(key)]
			if at := s.partAt.place(p.Number); pass == 1 {
				w.read.parts[at] = readPart{p: p}
			}
		}
	}
	return nil
}

// partIndex assigns positions to the partitions of a batch, in order of their first use.
type partIndex struct {
	at []uint16 // index: partition; value: position plus 1, or 0 for none
	n  int
}

func (x *partIndex) reset(partitions int) {
	if len(x.at) != partitions {
		x.at = make([]uint16, partitions)
	}
	clear(x.at)
	x.n = 0
}

// of assigns positions to the partitions in parts.
func (x *partIndex) of(parts []readPart, partitions int) {
	x.reset(partitions)
	for i := range parts {
		x.place(parts[i].p.Number)
	}
}

// place returns the position of a partition. A new partition gets the next one.
func (x *partIndex) place(partition int) int {
	if x.at[partition] == 0 {
		x.n++
		x.at[partition] = uint16(x.n)
	}
	return int(x.at[partition]) - 1
}
