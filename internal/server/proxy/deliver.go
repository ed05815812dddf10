package proxy

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// This file turns the final result of a call into the replies to its members.

// deliver passes the call's replies to the client's session, and then recycles the call.
func (f *call) deliver() {
	c := f.conn
	if !f.Delegated { // a delegated call counts the requests that it makes itself
		c.cluster.stats.countForwarded(f.Result.Status)
	}
	lease := f.lease()
	charged := lease.Used()
	if f.isNative {
		f.setNativeReply()
	} else {
		f.passOnReports()
		f.setReplies()
	}
	runs := f.runs
	if charged > 0 { // each member's Writer takes over its part of the charge
		for _, member := range f.Members {
			member.Reply.W.Charge()
		}
		lease.Shrink(charged)
	}
	for _, member := range f.Members {
		c.pipeline.RecordReply(len(member.Reply.W.Buf))
		member.Reply.Runs = runs
		member.Reply.Unshared = len(f.Members) == 1
		c.client.Complete(member.Reply)
	}
	f.recycle()
}

// setNativeReply passes a node's reply through to a native client.
func (f *call) setNativeReply() {
	out := f.Members[0].Reply
	if r := &f.Result; r.Status != f.reply.Status {
		out.Err = NativeError(cmp.Or[error](f.err, wire.NewError(r.Status, r.Text)))
		return
	}
	setReply(out.W, f.redact(f.reply.Body))
	out.Head = f.reply
	out.Head.Body = nil
}

// setReplies writes the reply to each member of a RESP client's call. If the call failed, they all
// receive the same error.
func (f *call) setReplies() {
	reply := f.replyInRESP()
	first := &f.Members[0]
	if f.Form == forward.Single {
		setReply(first.Reply.W, f.redact(reply))
		return
	}
	var buffer [128][]byte
	replies, ok := splitArray(buffer[:0], reply, len(f.Commands))
	if ok && first.IsTransaction && len(f.Members) == 1 {
		f.conn.countCalls(f.Commands, replies)
		setReply(first.Reply.W, reply)
		return
	}
	commands := f.Commands
	// Go backward, because the replies may be slices of the first member's buffer, which must be
	// overwritten last.
	for _, member := range slices.Backward(f.Members) {
		start := len(commands) - member.Commands
		switch {
		case !ok: // an error, or the null reply of a transaction whose watched key has changed
			setReply(member.Reply.W, reply)
		case member.IsTransaction:
			own := replies[start:len(commands)]
			f.conn.countCalls(commands[start:], own)
			setReply(member.Reply.W, request.Array(own))
		default:
			setReply(member.Reply.W, replies[start])
		}
		commands = commands[:start]
	}
}

// splitArray appends the elements of an array reply to dst. It returns false unless there are n.
func splitArray(dst [][]byte, reply []byte, n int) (elements [][]byte, ok bool) {
	head, rest, ok := resp.CutReply(reply)
	ok = ok && head.Kind == '*' && !head.Null && head.Following() == n
	if ok {
		dst = slices.Grow(dst, n)
	}
	for ok && len(dst) < n {
		var element []byte
		element, rest, ok = resp.CutValue(rest)
		dst = append(dst, element)
	}
	return dst, ok
}

// setReply replaces the contents of w with reply. A short reply is copied, because the connection
// reuses w's buffer and several requests may share the same error reply. A large reply is used
// without copying.
func setReply(w *resp.Writer, reply []byte) {
	if len(reply) > request.SmallReplyBytes { // the connection never reuses large buffers
		w.Buf = reply
		return
	}
	w.Buf = append(w.Buf[:0], reply...)
}

// These errors are shared and must not be modified.
var (
	errEmptyReply   = resp.Err("the node's reply was empty")
	errLeaderSilent = wire.NewError(wire.Unavailable, "the leader did not reply in time, so nothing was executed")
	errQueryTimeout = resp.Err("Timeout limit was reached: the query exceeded the router's request-timeout, " +
		"which applies regardless of its TIMEOUT")
)

// replyInRESP returns the call's reply, or its failure encoded as a RESP error.
func (f *call) replyInRESP() []byte {
	r := &f.Result
	// Client libraries respond to CLUSTERDOWN and LOADING by retrying the whole pipeline, although a
	// query that timed out may still be running.
	isQuery := f.Form == forward.Single && f.Commands[0].Spec.Has(command.QueriesIndex)
	var err error
	switch {
	case r.Status == wire.OK && len(r.Reply) == 0:
		err = errEmptyReply
	case r.Status == wire.OK:
		return r.Reply
	case r.Reason == wire.NoMemory:
		err = budget.ErrWaited
	case f.Delegated && f.err != nil:
		err = f.err
	// This can happen when a split separates the keys that a client is blocked on.
	case r.Reason == wire.SeveralPartitions:
		err = request.ErrCrossSlot
	case isQuery && r.Status == wire.Timeout:
		err = errQueryTimeout
	case isQuery && (r.Status == wire.Unavailable || r.Status == wire.Loading):
		err = request.ErrSearchIncomplete
	// A cluster client retries CLUSTERDOWN, possibly on another node, but treats ERR as final.
	case r.Status == wire.Timeout && f.Client.FromReplicas:
		err = errLeaderSilent
	default:
		err = wire.NewError(r.Status, cmp.Or(r.Text, r.Status.Description()))
	}
	return errorReply(err)
}

// countCalls adds the commands of a transaction to the statistics.
func (c *ConnBackend) countCalls(commands []request.Command, replies [][]byte) {
	for i, reply := range replies {
		c.client.CountCalls(commands[i].Spec, 1, request.CountError(reply), reply, false)
	}
}

// passOnReports passes on the commands that the call's scripts ran, for MONITOR, and the keys that it
// used, for client-side caching.
func (f *call) passOnReports() {
	r := &f.Result
	if f.WantsScriptCalls && len(r.ScriptCalls) > 0 {
		calls, _, _ := resp.CutReply(r.ScriptCalls)
		*f.Client.ScriptCalls = string(calls.Bulk)
	}
	tracker := f.Client.Tracker
	switch {
	case !f.WantsUsedKeys:
	case len(r.UsedKeys) > 0:
		request.ReportUsedKeys(r.UsedKeys, tracker)
	// Only a job reports its keys. Any other call uses only its declared keys, and its result has a
	// version if it modified one of them.
	case r.Version != 0:
		index := r.Version
		if f.SpansPartitions { // on a single node, each partition assigns its own index
			index = 0
		}
		written := request.Request{Commands: f.Commands}
		for _, key := range written.WrittenKeys() {
			tracker.Wrote(key, index)
		}
	}
}
