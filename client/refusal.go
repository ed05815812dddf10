package client

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// innerStatus searches the body of a reply with the status OK for refusals that matter to the retry
// policy. It returns OK if there is none.
func (cl *call) innerStatus() wire.Status {
	switch {
	case cl.req.Op == wire.OpWriteBatch:
		return cl.batchStatus()
	case cl.req.Op != wire.OpCommand || !cl.req.Writes() || !cl.try.MayHaveExecuted:
		return wire.OK
	case isTransientError(cl.dst):
		return wire.UnknownOutcome // only this attempt was refused: an earlier one may have been executed
	case cl.replyHas(wire.ReplyRetryAfter):
		return wire.SessionExpired // the server has not stored this reply, so no retry can decide
	}
	return wire.OK
}

// isTransientError reports whether a RESP reply is an error that depends on the state of the server,
// and not on the data.
func isTransientError(reply []byte) bool {
	code, _, _ := bytes.Cut(reply, []byte(" "))
	return slices.Contains([]string{"-BUSY", "-TRYAGAIN", "-OOM"}, string(code))
}

// batchStatus returns SessionExpired or Busy if every write of a batch has that status. If only
// some have expired, the next batch gets a new session. It returns UnknownOutcome if a write got a
// transient error, but an earlier attempt may have executed it.
func (cl *call) batchStatus() wire.Status {
	var items wire.ItemResults
	if (cl.session == nil && !cl.try.MayHaveExecuted) || items.Decode(cl.dst) != nil {
		return wire.OK
	}
	var item wire.ItemResult
	all := items.Len()
	expired := 0
	busy := 0
	for range all {
		if _, err := items.Next(&item); err != nil {
			return wire.OK // the caller reports it
		}
		switch item.Status {
		case wire.SessionExpired:
			expired++
		case wire.Busy:
			busy++
		}
		if cl.try.MayHaveExecuted && (item.Status.Retry() == wire.RetrySafe || item.Status == wire.PermissionDenied) {
			return wire.UnknownOutcome
		}
	}
	if busy > 0 && busy == all {
		return wire.Busy
	}
	if expired > 0 && expired == all {
		return wire.SessionExpired
	}
	if expired > 0 && cl.session != nil {
		cl.session.conn.dropSession(cl.session)
	}
	return wire.OK
}

// refusesConnections reports whether a server has answered the handshake with a RESP error that
// refuses the connection. The server sends these errors before it knows the client's
// protocol.
func refusesConnections(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-ERR max number of clients")) ||
		bytes.HasPrefix(reply, []byte("-ERR "+network.TLSRequiredText)) ||
		bytes.HasPrefix(reply, []byte("-ERR the server is shutting down"))
}
