package redis

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// A handler normally waits for the replies to all earlier requests. In a cluster that costs a round trip, so the
// commands that applications send between their reads and writes do not wait.

// mayOverlap reports whether the handler of a command may run while earlier requests are pending.
func (s *frontEnd) mayOverlap(spec *command.Spec, args [][]byte) bool {
	t := &s.transaction
	queue := &s.conn.Queue
	switch {
	case s.awaitingBus > 0 && spec.Has(command.Publishes|command.Subscribes):
		isJob := spec.Has(command.Publishes) && s.serializesMessage()
		// A server changes its subscriptions immediately, so these must not overtake its messages, or the reverse.
		sameKind := spec.Has(command.Publishes) == noteOf(s.lastOnBus).spec.Has(command.Publishes)
		return !isJob && sameKind && queue.Open < maxPendingReplies && !s.shared.LowOnBuffers() && s.onlyAwaitsBus()
	case s.conn.Backend != s.conn.Proxy, s.conn.Switched, queue.Open >= maxPendingReplies:
		return false
	case isImmediate(spec):
		return queue.QueuedBytes < session.PauseOutput
	case spec.Has(command.Publishes):
		return s.serializesMessage()
	case proxy.ReadsWholeCluster(spec):
		return s.conn.UsesProxy()
	case !t.open:
		return spec.Tag == command.TagMulti || s.repeatsScriptLookup(s.service.lookupKey(spec, args))
	}
	// The proxy keeps the order of a transaction. But its messages could overtake the bus.
	return spec.Tag == command.TagExec && s.awaitingBus == 0 && len(t.watched) == 0 && !t.affectsConnection(s.Database)
}

// onlyAwaitsBus reports whether all commands have taken effect, except those that the bus keeps in order.
func (s *frontEnd) onlyAwaitsBus() bool {
	for w := s.lastOnBus.Next; w != nil; w = w.Next {
		if (!w.Done || w.Reply.InOrder) && !isScriptLookup(noteOf(w).spec) {
			return false
		}
	}
	return true
}

// serializesMessage reports whether a PUBLISH goes to the proxy, which keeps it behind the connection's writes.
func (s *frontEnd) serializesMessage() bool {
	forwarder, ok := s.conn.Backend.(*proxy.ConnBackend)
	return ok && s.conn.UsesProxy() && forwarder.SerializesMessage()
}

// isImmediate reports whether the handler of a command replies immediately, and neither depends on the requests
// before it nor affects them. Examples are PING, SELECT and CLIENT SETNAME.
func isImmediate(spec *command.Spec) bool {
	aboutConnection := spec.Role == command.RoleFrontEnd && spec.Scope == command.ScopeConnection
	aboutNextCommands := spec.Tag == command.TagClientReply || spec.Tag == command.TagClientCaching
	needsNoData := aboutConnection || aboutNextCommands || spec.Role == command.RoleAnywhere ||
		spec.Tag == command.TagDiscard
	waits := spec.Flags&command.FlagBlocking != 0 || spec.Has(command.Subscribes)
	return needsNoData && !waits && spec.Access == command.AccessRead
}

// serveAhead runs the handler of an immediate command, and queues its reply behind the pending ones.
func (s *frontEnd) serveAhead(cmd call) {
	w := s.conn.NewPendingReply()
	w.Reply.Waited = true // its time is that of the earlier requests
	s.enqueue(w, cmd.spec)
	if cmd.spec.Tag == command.TagTime { // the time must not precede the earlier commands
		noteOf(w).finish = func(int) { writeTime(s.out, s.shared.Clock()) }
	} else {
		out := s.out
		s.out = &w.Buf
		s.conn.RequestReusable = false // the handler may change the settings that a Request has
		s.service.handlers[cmd.spec.ID](s, cmd)
		s.out = out
		w.Muted = s.conn.Muted // CLIENT REPLY ON has a reply
	}
	s.conn.MarkDone(w)
}
