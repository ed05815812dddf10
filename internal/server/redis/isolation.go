package redis

import (
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// A typical Redis client looks for another server only when its connection breaks. A node or router
// that is isolated from its cluster therefore closes the connections that it cannot serve. It
// considers itself isolated once its probes, periodic checks that it can reach a working leader,
// have failed for nodeapi.IsolatedAfter (five seconds). See docs/design/deployment.md.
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
//
// A setup command (command.Setup), such as AUTH, SUBSCRIBE or XGROUP CREATE, is one that libraries
// send once, at startup or after reconnecting. They are prepared for a lost connection, but treat
// an error as final. The same rule therefore applies to every outage error of a setup command, and
// also to LOADING, whether or not the server is isolated. See docs/redis-compatibility.md.

// disconnectAfter is how long the server must have been without a working leader before a failed
// command closes its connection. It is shorter than nodeapi.IsolatedAfter because the first
// commands time out just before that point, and a Celery worker exits after a single error.
const disconnectAfter = 2 * time.Second

var errIsolated = session.ErrIsolated

// inOutage reports whether a request that needs a majority would probably fail now.
func (s *Service) inOutage() bool {
	return s.process.HasProxy() && (s.process.Starting() || s.process.SinceLastProbe() > disconnectAfter)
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
	if request.CountError(reply) == 0 || spec == nil {
		return
	}
	loading := spec.Has(command.Setup) && isLoading(reply)
	if !loading && !s.closesOnOutage(spec) {
		return
	}
	text := string(reply)
	// This error comes from a broadcast that reached only some servers, so the command may have
	// taken effect.
	unconfirmed := strings.Contains(text, partialErrorText)
	outage := wire.ReportsOutage(text) || (unconfirmed && s.service.inOutage())
	if !loading && !outage {
		return
	}
	// This command definitely failed, so it would be safe for the client to resend it. CONFIG SET
	// has several steps, and its error describes only the last one.
	partial := unconfirmed || spec.Tag == command.TagConfigSet
	if hasEffect(spec) && !partial && !wire.ReportsUnknownOutcome(text) {
		s.effects--
	}
	s.disconnect(errorOfReply(reply))
}

// isLoading reports whether reply is the error of a server that is still starting.
func isLoading(reply []byte) bool { return request.ErrorCode(reply) == session.ErrLoading.Code }

// closesOnOutage reports whether an outage error of the command should close the connection.
func (s *frontEnd) closesOnOutage(spec *command.Spec) bool {
	isLogin := spec.Flags&command.FlagNoAuth != 0
	switch {
	case !needsDisconnect(s.conn):
		return false
	case isLogin: // it fails in this way only on a node that has been removed for good
		return false
	case spec.Has(command.Setup):
		return true
	case spec.Access == command.AccessAdmin, spec.Access == command.AccessInspect:
		return false // an operator needs to see the error
	}
	return s.shared.SinceLastProbe() > disconnectAfter
}

// checkSetup returns errIsolated for a setup command that an isolated server should not attempt.
// An attempt could have an unknown outcome, which would have to be reported as an error.
func (s *frontEnd) checkSetup(spec *command.Spec, args [][]byte) error {
	if !hasEffect(spec) || !s.service.process.Isolated() || !needsDisconnect(s.conn) || s.wantsErrors() {
		return nil
	}
	// Libraries set only this parameter. An operator may need to change the others on this node.
	namesEvents := func(arg []byte) bool { return resp.EqualFold(arg, eventsSetting) }
	if spec.Tag == command.TagConfigSet && !slices.ContainsFunc(args, namesEvents) {
		return nil
	}
	return errIsolated
}

// closeIfSetupRejected is like closeIfIsolated, but for a command that was rejected with err before
// it ran.
func (s *frontEnd) closeIfSetupRejected(spec *command.Spec, err error) {
	err = s.shared.UnlessRemoved(err)
	temporary := err == errIsolated || err == auth.ErrLoading || err == session.ErrLoading
	if temporary && spec != nil && spec.Has(command.Setup) {
		s.disconnect(err)
	}
}

// wantsErrors reports whether the client is the console or vega-client, which show errors to an
// operator and so receive them instead of being disconnected.
func (s *frontEnd) wantsErrors() bool {
	return !s.conn.Meter.ServesClient() || s.conn.Status.Info.Load().LibName == "vega-client"
}

// disconnect is like hangUp, but spares the clients that want to see errors.
func (s *frontEnd) disconnect(cause error) {
	if !s.wantsErrors() {
		s.hangUp(metrics.ClosedIsolated, cause)
	}
}

// hangUp closes the connection, and sets s.dropsReplies if the client can safely resend everything
// that has no reply yet. If a command in this pipeline may have taken effect, the client first
// receives all replies, or it might resend that command. It also does if an earlier command has
// received an error, because resending only the later ones would leave a gap in the pipeline.
func (s *frontEnd) hangUp(reason metrics.CloseReason, cause error) {
	if s.effects > 0 || s.conn.Leaving() || s.wantsErrors() {
		s.conn.Leave(reason, cause)
		return
	}
	s.dropsReplies = true
	s.conn.Fail(reason, cause)
}

// CloseWaitingClients closes blocked and subscribed connections for as long as the server is
// isolated. It runs until the server stops.
func (s *Service) CloseWaitingClients() {
	wasIsolated := false
	for timeutil.Sleep(s.process.Ctx, time.Second) {
		isolated := s.process.Isolated()
		switch {
		case isolated && wasIsolated:
			// Act only on the second check in a row. A process that was merely paused completes a
			// new probe almost immediately.
			for _, conn := range s.connections.Open() {
				s.closeIfWaiting(conn)
			}
		case isolated:
			s.process.Logger.Warn("this server is isolated from its cluster and is closing the connections that it " +
				"cannot serve: see /readyz")
		case wasIsolated:
			s.process.Logger.Info("this server can reach its cluster again")
		}
		wasIsolated = isolated
	}
}

// closeIfWaiting closes conn if its client is blocked or subscribed. Such a client sends no
// commands, so closeIfIsolated would never be called for it. A blocked Redis Cluster client
// only receives an error, after which it looks for another node by itself.
func (s *Service) closeIfWaiting(conn *session.Session) {
	front := frontEndOf(conn)
	if front == nil {
		return
	}
	switch b := front.blocked.Load(); {
	case b != nil && conn.RedisCluster:
		b.signal(eventIsolated)
	case !needsDisconnect(conn):
	case b != nil && !s.process.HasNode():
		// A router waits out the outage, so that it never loses an element that was already popped.
	case front.signalBlocked(eventIsolated): // an attempt in flight can still return an element
	case front.subscribed():
		signal := conn.NewSignal(func() { front.hangUp(metrics.ClosedIsolated, errIsolated) })
		signal.Deliver()
	}
}
