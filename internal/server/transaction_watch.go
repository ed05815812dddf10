package server

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A connection that watches keys must not be redirected. After MOVED, TRYAGAIN or CLUSTERDOWN,
// cluster clients repeat the rest of the transaction at the new leader. That node knows nothing of
// the WATCH, so another client's update would be lost. So EXEC answers nil, as if a watched key had
// changed. The client then begins again with WATCH, which may be redirected.

// errWatchLost answers a command between WATCH and MULTI. Its code is one that no client retries.
var errWatchLost = &resp.Error{
	Code: "ERR",
	Text: "the leader of the watched keys has changed, and nothing was executed: begin again with WATCH",
}

// redirects reports whether an error code makes cluster clients repeat a request by themselves.
func redirects(code string) bool {
	return code == "MOVED" || code == "TRYAGAIN" || code == "CLUSTERDOWN"
}

// execReply returns the reply of EXEC, with nil in place of a redirection if keys were watched.
func execReply(reply []byte, watched bool, proto int) []byte {
	if !watched || !bytes.HasPrefix(reply, []byte("-")) {
		return reply
	}
	if code, _, _ := bytes.Cut(reply[1:], []byte(" ")); !redirects(string(code)) {
		return reply
	}
	w := resp.Writer{Proto: proto}
	w.NullArray()
	return w.Buf
}

// writeExecError appends the reply of an EXEC that has failed.
func writeExecError(w *resp.Writer, err *resp.Error, watched bool) {
	if watched && redirects(err.Code) {
		w.NullArray()
		return
	}
	w.Error(err)
}

// watchesSlot reports whether the connection watches keys in the present partition of a slot.
func (s *respSession) watchesSlot(slot uint16) bool {
	watched := s.transaction.watched
	if len(watched) == 0 || slot == noSlot || !s.clustered {
		return false
	}
	slots := s.srv.slots.Load()
	return slots.OfSlot(slot) == slots.Of(watched[0].key)
}

// keyError is respError for a command outside MULTI. In place of the first redirection away from
// the watched keys, it returns errWatchLost. Later ones pass, because some clients never UNWATCH.
func (s *respSession) keyError(err error, slot uint16) *resp.Error {
	e, t := respError(err, slot), &s.transaction
	if t.open || t.lost || !redirects(e.Code) || !s.watchesSlot(slot) {
		return e
	}
	t.lost = true
	return errWatchLost
}

// queueError returns the error for a command after MULTI that has failed with err. It returns nil
// if the command counts as queued, because EXEC will answer nil.
func (s *respSession) queueError(err error) error {
	e := respError(err, noSlot)
	switch {
	case len(s.transaction.watched) == 0 || !redirects(e.Code):
		return err
	case s.clustered && !s.watchesSlot(s.routed.slot):
		return errTwoPartitions // another attempt would fail, too
	}
	s.transaction.lost = true
	return nil
}
