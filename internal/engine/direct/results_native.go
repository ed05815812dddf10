package direct

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file encodes the results of native writes as reply bodies. These are the requests of
// VegaDB's own binary protocol, such as PUT, DELETE and INCREMENT. A request is either a single
// operation (op) or a WRITEBATCH of many (request.MultiOp), and each op has an item that records
// its result.
//
// A result consists of a status, the key's version and a body. Statuses up to wire.VersionMismatch
// are normal outcomes, such as success or a failed condition, and their body is empty unless the op
// returns a counter or an old value. Higher statuses are errors, whose body is a message.
//
// The ops of a WRITEBATCH can finish in any order, because they may belong to different partitions.
// Their bodies are collected in w.replies, and each item records the range [from, to) that holds
// its body.

// recordOpResult handles the result of a native op. The reply to a single op is written directly to
// the output, whereas the results of a WRITEBATCH are buffered until writeBatch.
func (w *write) recordOpResult(it *item, r *command.Result) {
	if w.form != request.MultiOp {
		it.reply(w.out, r)
		if w.deferred {
			w.out.W.Charge()
		}
		return
	}
	it.record(r)
	w.tooLarge = w.tooLarge || len(w.replies.Buf)+len(r.Bytes) > int(w.data.Limits.MaxFrame)
	if !w.tooLarge && it.status <= wire.VersionMismatch {
		it.from = len(w.replies.Buf)
		w.replies.Buf = it.appendBody(w.replies.Buf, r)
		it.to = len(w.replies.Buf)
	}
}

func (it *item) record(r *command.Result) {
	it.status = r.Status
	it.version = r.Version
	if restores(it.code, it.flags) {
		it.status = restoreStatus(r)
	}
}

// reply writes the reply to a request that consists of one native op.
func (it *item) reply(out *request.Reply, r *command.Result) {
	it.record(r)
	out.Head.Status = it.status
	out.Head.Version = it.version
	out.W.Buf = it.appendBody(out.W.Buf, r)
}

// restoreStatus converts the result of a RESTORE command to the status of a PUT. A PUT whose value
// is in the format of DUMP is executed as a RESTORE, which produces a RESP reply rather than a
// status: "+OK" on success, "-BUSYKEY" if the key exists, or another error.
func restoreStatus(r *command.Result) wire.Status {
	switch {
	case r.Kind != command.ResultReply || r.Status != wire.OK || bytes.HasPrefix(r.Bytes, []byte("+")):
		return r.Status
	case bytes.HasPrefix(r.Bytes, []byte("-BUSYKEY")):
		return wire.AlreadyExists
	}
	return wire.InvalidArgument
}

// appendBody appends the reply body for a native write to dst.
func (it *item) appendBody(dst []byte, r *command.Result) []byte {
	switch {
	case it.status == wire.Busy:
		return append(dst, r.Reason()...)
	case it.status > wire.VersionMismatch:
		return append(dst, it.status.Description()...)
	case it.code == wire.OpIncrement:
		return wire.AppendInt(dst, r.Int)
	case (it.code == wire.OpPut || it.code == wire.OpDelete) && it.flags&wire.WriteReturnOld != 0:
		if r.Kind != command.ResultBytes {
			return wire.AppendOld(dst, false, nil)
		}
		return wire.AppendOld(dst, true, r.Bytes)
	}
	return dst
}

// writeBatch writes the reply to a WRITEBATCH, with the results in request order. If the old values
// that the client requested do not fit in one frame, the reply is an error instead, even though the
// writes have been applied.
func (w *write) writeBatch() {
	const itemOverhead = 16
	out := w.out
	if w.tooLarge || len(w.replies.Buf)+itemOverhead*len(w.items) > int(w.data.Limits.MaxFrame) {
		out.Err = request.ErrOldValues
		return
	}
	start := len(out.W.Buf)
	offset := w.data.Versions.VersionOffset()
	body := wire.BeginBatch(out.W.Buf)
	for i := range w.items {
		it := &w.items[i]
		body = wire.AppendItem(body, it.status, offset.Version(it.version), w.replies.Buf[it.from:it.to])
	}
	wire.FinishBatch(body, start, len(w.items))
	out.W.Buf = body
}
