package strings

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// replySet renders the result of SET: OK, or null if a condition was not met. With GET it is the old value
// in both cases.
func replySet(w *resp.Writer, r *command.Result, mode uint8) {
	if mode&modeReturnOld != 0 {
		replyOld(w, r, mode)
		return
	}
	switch r.Status {
	case wire.OK:
		w.OK()
	case wire.AlreadyExists, wire.NotFound:
		w.Null()
	default:
		command.WriteFailure(w, r.Status)
	}
}

func replySetNX(w *resp.Writer, r *command.Result, _ uint8) {
	switch r.Status {
	case wire.OK:
		w.Int(1)
	case wire.AlreadyExists:
		w.Int(0)
	default:
		command.WriteFailure(w, r.Status)
	}
}

// replyOld renders the old value, whether or not the op changed anything.
func replyOld(w *resp.Writer, r *command.Result, _ uint8) {
	switch r.Kind {
	case command.ResultBytes:
		w.Bulk(r.Bytes)
	case command.ResultNil:
		w.Null()
	default:
		command.WriteFailure(w, r.Status)
	}
}
