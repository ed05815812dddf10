package redis

import (
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// A typical Redis client looks for another server only when its connection breaks. A node or router
// that is isolated from its cluster therefore closes the connections that it cannot serve. It
// considers itself isolated once its probes, periodic checks that it can reach a working leader,
// have failed for nodeapi.IsolatedAfter (five seconds). See docs/decisions/0123.
//
// This needs care, because after a disconnect, clients resend their unanswered commands or even
// their whole pipeline. The server replaces an error reply with a disconnect only if no command in
// the pipeline can have taken effect, and frontEnd.effects counts the commands that may have.
// Otherwise, it replies to every command before it closes the connection. For example, if GET a
// fails because of the outage, the connection is closed without a reply. If the pipeline was INCR
// n; GET a and the INCR succeeded, both replies are sent first, or the client might increment n
// twice.
//
// The server cannot see where a client's pipeline ends, so it treats all commands that arrive
// before the connection is idle again as one pipeline.

// disconnectAfter is how long the server must have been without a working leader before a failed
// command closes its connection. It is shorter than nodeapi.IsolatedAfter because the first
// commands time out just before that point, and a Celery worker exits after a single error.
const disconnectAfter = 2 * time.Second

var errIsolated = wire.NewError(wire.Unavailable, "this server is isolated from its cluster: see /readyz")

// isIsolated reports whether this server has been unable to reach any working leader for several
// seconds.
func (s *Service) isIsolated() bool {
	return s.HasProxy() && s.SinceLastProbe() > nodeapi.IsolatedAfter
}

// needsDisconnect reports whether the client will switch to another server only if it is
// disconnected. That is not true of Redis Cluster clients, which know the other nodes, or of the
// console, which is tied to this node. It is safe for concurrent use.
func needsDisconnect(conn *session.Session) bool {
	return (conn.Status.Proxied.Load() || conn.Discovery) && conn.Meter.ServesClient()
}

// hasEffect reports whether executing the command twice could differ from executing it once.
func hasEffect(spec *command.Spec) bool {
	if spec.Kind == command.KindRead {
		return false
	}
	return spec.MayWrite() || spec.Tag == command.TagExec || spec.Has(command.Envelope) ||
		spec.Access == command.AccessAdmin
}

// startsPipeline reports whether new input begins a new pipeline, because all earlier commands have
// been executed and replied to. Consume calls it before it parses the input.
func (s *frontEnd) startsPipeline() bool {
	hasInput := s.conn.State.Unread.Load() > 0 || s.transaction.open
	return !hasInput && s.conn.Idle() && len(s.out.Buf) == 0
}

// closeIfIsolated closes the connection if the reply at offset start in the output is an outage
// error that another server might not return. If it sets s.dropsReplies, the caller must discard
// that reply and all later ones.
func (s *frontEnd) closeIfIsolated(spec *command.Spec, start int) {
	reply := s.out.Buf[start:]
	if request.CountError(reply) == 0 || spec == nil || !needsDisconnect(s.conn) {
		return
	}
	isLogin := spec.Flags&command.FlagNoAuth != 0
	isOwnTool := s.conn.Status.Info.Load().LibName == "vega-client"
	isForAdmins := spec.Access == command.AccessAdmin || spec.Access == command.AccessInspect
	if isLogin || isOwnTool || isForAdmins {
		return // an operator needs to see the error
	}
	if s.shared.SinceLastProbe() <= disconnectAfter {
		return
	}
	text := string(reply)
	// This error comes from a broadcast that reached only some servers, so the command may have
	// taken effect.
	unconfirmed := strings.Contains(text, partialErrorText)
	if !unconfirmed && !wire.ReportsOutage(text) {
		return
	}
	// This command definitely failed, so it would be safe for the client to resend it.
	if hasEffect(spec) && !unconfirmed && !wire.ReportsUnknownOutcome(text) {
		s.effects--
	}
	// If a command in this pipeline may have taken effect, the client must receive all replies, or
	// it might resend that command.
	if s.effects > 0 || s.conn.Leaving() {
		s.closeAfterReplies()
		return
	}
	s.dropsReplies = true
	s.conn.Fail(metrics.ClosedIsolated, errIsolated)
}

// closeAfterReplies rejects all further commands, and closes the connection once every command has
// received a reply.
func (s *frontEnd) closeAfterReplies() { s.conn.Leave(metrics.ClosedIsolated, errIsolated) }

// CloseWaitingClients closes blocked and subscribed connections for as long as the server is
// isolated. It runs until the server stops.
func (s *Service) CloseWaitingClients() {
	wasIsolated := false
	for timeutil.Sleep(s.Ctx, time.Second) {
		isolated := s.isIsolated()
		switch {
		case isolated && wasIsolated:
			// Act only on the second check in a row. A process that was merely paused completes a
			// new probe almost immediately.
			for _, conn := range s.Sessions.Open() {
				s.closeIfWaiting(conn)
			}
		case isolated:
			s.Logger.Warn("this server is isolated from its cluster and is closing the connections that it " +
				"cannot serve: see /readyz")
		case wasIsolated:
			s.Logger.Info("this server can reach its cluster again")
		}
		wasIsolated = isolated
	}
}

// closeIfWaiting closes conn if its client is blocked or subscribed. Such a client sends no
// commands, so closeIfIsolated would never be called for it.
func (s *Service) closeIfWaiting(conn *session.Session) {
	front := frontEndOf(conn)
	if front == nil || !needsDisconnect(conn) {
		return
	}
	switch b := front.blocked.Load(); {
	case b != nil && !s.HasNode():
		// A router waits out the outage, so that it never loses an element that was already popped.
	case front.signalBlocked(eventIsolated): // an attempt in flight can still return an element
	case front.subscribed():
		signal := conn.NewSignal(front.closeAfterReplies)
		signal.Deliver()
	}
}
