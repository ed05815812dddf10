package command

import (
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ReplyOK is Spec.Reply for a write that replies OK.
func ReplyOK(w *resp.Writer, r *Result, _ uint8) {
	if r.Status != wire.OK {
		WriteFailure(w, r.Status)
		return
	}
	w.OK()
}

// ReplyInt renders a number: a property of the new state, or the number of changed entries.
func ReplyInt(w *resp.Writer, r *Result, _ uint8) {
	if r.Kind != ResultInt {
		WriteFailure(w, r.Status)
		return
	}
	w.Int(r.Int)
}

// replyCall passes on the reply that a command of Spec.Do has written.
func replyCall(w *resp.Writer, r *Result, _ uint8) {
	if r.Kind != ResultReply {
		WriteFailure(w, r.Status)
		return
	}
	w.Buf = append(w.Buf, r.Bytes...)
}
