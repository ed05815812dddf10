package redis

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/proxy/pipeline"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file decides when a pipelined command may start before the earlier ones have their replies.
//
// Data commands such as GET and SET go to a backend. In a cluster, that is the proxy, which
// forwards them to other nodes and keeps them in order. Most other commands are executed by a
// handler in this package, which normally waits until all earlier requests have completed. That
// wait costs a network round trip. In the pipeline
//
//	SET a 1
//	PING
//	SET b 2
//
// the second SET would not be forwarded until the first had been acknowledged. Commands that
// applications commonly mix into pipelines, such as PING, SELECT, MULTI and PUBLISH, therefore skip
// the wait when it is safe to do so. Their replies are still sent in request order.

// mayOverlap reports whether the command's handler may run while earlier requests are still
// pending. A Pub/Sub command stays pending until the bus, which carries messages and subscriptions
// between servers, has acknowledged it. s.awaitingBus counts such commands, and s.lastOnBus is the
// latest of them. queue.Open counts all pending requests.
func (s *frontEnd) mayOverlap(spec *command.Spec, args [][]byte) bool {
	t := &s.transaction
	queue := &s.conn.Queue
	switch {
	case s.awaitingBus > 0 && spec.Has(command.Publishes|command.Subscribes):
		// isJob is true for a message that goes through the proxy instead of the bus.
		isJob := spec.Has(command.Publishes) && s.serializesMessage()
		// A server applies subscription changes immediately, so they could be reordered with
		// messages that are still on the bus. Only commands of the same kind may overlap.
		sameKind := spec.Has(command.Publishes) == noteOf(s.lastOnBus).spec.Has(command.Publishes)
		return !isJob && sameKind && queue.Open < maxPendingReplies && !s.shared.Buffers.Low(0) && s.onlyAwaitsBus()
	// The remaining cases rely on the proxy to keep requests in order. Switched means that some
	// requests are still pending on the previous backend, where the proxy cannot order them.
	case s.conn.Backend != s.conn.Proxy, s.conn.Switched(), queue.Open >= maxPendingReplies:
		return false
	case isImmediate(spec):
		return queue.QueuedBytes < session.PauseOutput
	case spec.Has(command.Publishes):
		return s.serializesMessage()
	// The proxy itself executes these commands, in order with the earlier requests.
	case pipeline.ReadsWholeCluster(spec):
		return s.conn.UsesProxy()
	// MULTI only opens a queue. A SCRIPT LOAD or SCRIPT EXISTS for scripts that the cluster is
	// already known to have does not depend on earlier requests either.
	case !t.open:
		return spec.Tag == command.TagMulti || s.repeatsScriptLookup(s.service.lookupKey(spec, args))
	}
	// The proxy keeps a transaction in order with earlier requests, but the transaction's messages
	// could overtake messages that are still on the bus.
	return spec.Tag == command.TagExec && s.awaitingBus == 0 && len(t.watched) == 0 && !t.affectsConnection(s.Database)
}

// onlyAwaitsBus reports whether all earlier commands have taken effect, apart from those that the
// bus keeps in order.
func (s *frontEnd) onlyAwaitsBus() bool {
	for w := s.lastOnBus.Next; w != nil; w = w.Next {
		// An InOrder read is executed only when it reaches the front of the reply queue, so it has
		// not run yet even if it is marked Done.
		if (!w.Done || w.Reply.InOrder) && !isScriptLookup(noteOf(w).spec) {
			return false
		}
	}
	return true
}

// serializesMessage reports whether PUBLISH should go through the proxy, which orders it after the
// connection's earlier writes.
func (s *frontEnd) serializesMessage() bool {
	forwarder, ok := s.conn.Backend.(*proxy.ConnBackend)
	return ok && s.conn.UsesProxy() && forwarder.Pipeline().SerializesMessage()
}

// isImmediate reports whether the command's handler replies immediately and is independent of
// earlier requests, neither depending on them nor affecting them. Examples are PING, SELECT and
// CLIENT SETNAME.
func isImmediate(spec *command.Spec) bool {
	aboutConnection := spec.Role == command.RoleFrontEnd && spec.Scope == command.ScopeConnection
	aboutNextCommands := spec.Tag == command.TagClientReply || spec.Tag == command.TagClientCaching
	needsNoData := aboutConnection || aboutNextCommands || spec.Role == command.RoleAnywhere ||
		spec.Tag == command.TagDiscard
	waits := spec.Flags&command.FlagBlocking != 0 || spec.Has(command.Subscribes)
	return needsNoData && !waits && spec.Access == command.AccessRead
}

// serveAhead runs the handler of an immediate command now, and queues its reply behind the pending
// replies.
func (s *frontEnd) serveAhead(cmd call) {
	w := s.conn.NewPendingReply()
	w.Reply.Waited = true // its latency is due to the earlier requests
	s.enqueue(w, cmd.spec)
	if cmd.spec.Tag == command.TagTime { // read the clock only after the earlier commands complete
		noteOf(w).finish = func(int) { writeTime(s.out, s.shared.Time()) }
	} else {
		out := s.out
		s.out = &w.Buf
		if !s.serveHandler(cmd) { // w stays empty, and the command runs after the earlier ones
			note := noteOf(w)
			s.tracked = note.tracked
			s.unshown = note.shown
			*note = replyNote{}
			w.Counts = nil
		}
		s.out = out
		w.Muted = s.conn.Muted() // CLIENT REPLY ON unmutes its own reply
	}
	s.conn.MarkDone(w)
}
