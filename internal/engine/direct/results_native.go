package direct

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file turns the results of native writes, such as PUT and WRITEBATCH, into the bodies of their replies.

func (w *write) takeOpResult(it *item, r *command.Result) {
	it.status = r.Status
	it.version = r.Version
	if restores(it.code, it.flag) {
		it.status = restoreStatus(r)
	}
	if w.form != request.MultiOp {
		out := w.out
		out.Head.Status = it.status
		out.Head.Version = it.version
		out.W.Buf = it.appendBody(out.W.Buf, r)
		if w.deferred {
			out.Charge(w.client)
		}
		return
	}
	w.tooLarge = w.tooLarge || len(w.replies.Buf)+len(r.Bytes) > int(w.data.Limits.MaxFrame)
	if !w.tooLarge && it.status <= wire.VersionMismatch {
		it.from = len(w.replies.Buf)
		w.replies.Buf = it.appendBody(w.replies.Buf, r)
		it.to = len(w.replies.Buf)
	}
}

// restoreStatus converts the reply of RESTORE to the status of a PUT.
func restoreStatus(r *command.Result) wire.Status {
	switch {
	case r.Kind != command.ResultReply || r.Status != wire.OK || bytes.HasPrefix(r.Bytes, []byte("+")):
		return r.Status
	case bytes.HasPrefix(r.Bytes, []byte("-BUSYKEY")):
		return wire.AlreadyExists
	}
	return wire.InvalidArgument
}

// appendBody appends the body of the reply to a native write.
func (it *item) appendBody(dst []byte, r *command.Result) []byte {
	switch {
	case it.status == wire.Busy:
		return append(dst, r.Reason()...)
	case it.status > wire.VersionMismatch:
		return append(dst, it.status.Description()...)
	case it.code == wire.OpIncrement:
		return wire.AppendInt(dst, r.Int)
	case (it.code == wire.OpPut || it.code == wire.OpDelete) && it.flag&wire.WriteReturnOld != 0:
		if r.Kind != command.ResultBytes {
			return wire.AppendOld(dst, false, nil)
		}
		return wire.AppendOld(dst, true, r.Bytes)
	}
	return dst
}

// writeBatch writes the results of a WRITEBATCH in the order of the request.
func (w *write) writeBatch() {
	const perItem = 16
	out := w.out
	if w.tooLarge || len(w.replies.Buf)+perItem*len(w.items) > int(w.data.Limits.MaxFrame) {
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
