package nodeclient

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file detects rejections that are not visible in a reply's status. A reply with status OK can
// still contain a Redis error or rejected batch items. These matter most for a retried write: a
// rejection shows only that the latest attempt was not executed, so if an earlier attempt may have
// been (cl.Try.MayHaveExecuted), the outcome is unknown.
//
// For example, suppose that the connection breaks after an INCR has been sent, and that the retry
// receives "-OOM". Returning that error would tell the caller that the counter is unchanged,
// although the first attempt may have incremented it.
//
// The server recognizes retries by their session, a client-chosen ID under which writes are
// numbered and their replies stored. The status SessionExpired means that the server cannot supply
// the stored reply.

// innerStatus examines the body of an OK reply for rejections that are relevant to the retry
// policy, and returns the status that the call should be treated as having. It returns OK if there
// are none.
func (cl *Call) innerStatus() wire.Status {
	switch {
	case cl.Req.Op == wire.OpWriteBatch:
		return cl.batchStatus()
	case cl.result.Unrecorded && cl.Try.MayHaveExecuted:
		return wire.UnknownOutcome // the reply describes only this attempt
	case cl.Req.Op != wire.OpCommand || !cl.Req.Writes() || !cl.Try.MayHaveExecuted:
		return wire.OK
	case cl.hasResult && !cl.ReplyHas(wire.ReplyRetryAfter):
		return wire.OK // this is a script's stored reply, whatever error it contains
	case isTransientError(cl.Dst):
		return wire.UnknownOutcome // this attempt was rejected, but an earlier one may have been executed
	case cl.ReplyHas(wire.ReplyRetryAfter):
		return wire.SessionExpired // the server did not store the reply, so retrying cannot help
	}
	return wire.OK
}

// isTransientError reports whether a RESP reply is an error caused by the server's current state
// rather than by the data.
func isTransientError(reply []byte) bool {
	code, _, _ := bytes.Cut(reply, []byte(" "))
	return slices.Contains([]string{"-BUSY", "-TRYAGAIN", "-OOM"}, string(code))
}

// batchStatus derives a status for a whole write batch from the statuses of its items.
//
// It returns UnknownOutcome if an item was rejected in this attempt but may have been executed by
// an earlier one. It returns SessionExpired or Busy if every item has that status. If only some
// items report an expired session, it discards the session, so that the next batch starts a new
// one, and returns OK.
func (cl *Call) batchStatus() wire.Status {
	var items wire.ItemResults
	if (cl.session == nil && !cl.Try.MayHaveExecuted) || items.Decode(cl.Dst) != nil {
		return wire.OK
	}
	var item wire.ItemResult
	total := items.Len()
	expired := 0
	busy := 0
	for range total {
		if _, err := items.Next(&item); err != nil {
			return wire.OK // the caller reports the malformed reply
		}
		switch item.Status {
		case wire.SessionExpired:
			expired++
		case wire.Busy:
			busy++
		}
		// These statuses show only that this attempt did not execute the item. An earlier attempt
		// may have executed it.
		if cl.Try.MayHaveExecuted && (item.Status.Retry() == wire.RetrySafe || item.Status == wire.PermissionDenied) {
			return wire.UnknownOutcome
		}
	}
	if busy > 0 && busy == total {
		return wire.Busy
	}
	if expired > 0 && expired == total {
		return wire.SessionExpired
	}
	if expired > 0 && cl.session != nil {
		cl.session.conn.dropSession(cl.session)
	}
	return wire.OK
}

// A rejectedError is the cause of a failed connection attempt that a running server has rejected
// before the handshake.
type rejectedError struct {
	text string
	full bool
}

func (e *rejectedError) Error() string { return e.text }

// ServerIsFull reports whether the server has reached a limit on its connections.
func (e *rejectedError) ServerIsFull() bool { return e.full }

// connectionRejected returns an error if the server's response to the handshake is a RESP error that
// rejects the connection, and nil otherwise. The server sends these errors in RESP because it does not
// yet know which protocol the client speaks.
func connectionRejected(reply []byte) error {
	full := bytes.HasPrefix(reply, []byte("-ERR max number of clients"))
	if full || bytes.HasPrefix(reply, []byte("-ERR "+network.TLSRequiredText)) ||
		bytes.HasPrefix(reply, []byte("-ERR the server is shutting down")) {
		return &rejectedError{text: string(bytes.TrimSpace(reply[1:])), full: full}
	}
	return nil
}

// commonRejection examines the reply to a single-partition batch for a status that applies to all
// of its items, such as NotLeader, and returns that status. It returns OK if the items have
// individual outcomes.
func commonRejection(body []byte) wire.Status {
	var items wire.ItemResults
	var first wire.ItemResult
	if items.Decode(body) != nil {
		return wire.OK
	}
	if ok, err := items.Next(&first); !ok || err != nil {
		return wire.OK
	}
	switch first.Status {
	case wire.NotLeader, wire.WrongEpoch, wire.Unavailable, wire.UnknownOutcome, wire.SessionExpired, wire.NoReplicas:
		return first.Status
	}
	return wire.OK
}
