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
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// A Redis client looks for another server only when its connection breaks. So a node or router that is cut off
// from its cluster closes the connections that it cannot serve. See docs/decisions/0123.
//
// After a disconnect, clients resend the commands that have no reply, or even their whole pipeline. So the
// disconnect replaces an error only if no command of the pipeline can have taken effect. Otherwise every command
// gets a reply first. The server cannot see where a client's pipeline ends, so it counts as one pipeline all
// commands that arrive until the connection is idle again.

// suspectAfter is the time without a working leader from which a failed command closes its connection. It is
// shorter than nodeapi.CutOffAfter, because the first commands time out just before that, and a single error
// ends a worker of Celery.
const suspectAfter = 2 * time.Second

var errCutOff = wire.NewError(wire.Unavailable, "this server is cut off from its cluster: see /readyz")

// isCutOff reports whether this server has reached no working leader for some seconds.
func (s *Service) isCutOff() bool { return s.HasProxy() && s.ProofAge() > nodeapi.CutOffAfter }

// needsDisconnect reports whether a RESP client moves on only after a disconnect. Clients of Redis Cluster know
// the other nodes, and the console belongs to this one. It is safe for concurrent use.
func needsDisconnect(conn *session.Session) bool {
	return (conn.Status.Proxied.Load() || conn.Discovery) && conn.Meter.OfClient()
}

// hasEffect reports whether it can matter that a command is executed twice.
func hasEffect(spec *command.Spec) bool {
	if spec.Kind == command.KindRead {
		return false
	}
	return spec.MayWrite() || spec.Tag == command.TagExec || spec.Has(command.Envelope) ||
		spec.Access == command.AccessAdmin
}

// startsPipeline reports whether all earlier input has been executed and answered. Consume calls it first.
func (s *frontEnd) startsPipeline() bool {
	hasInput := s.conn.State.Unread.Load() > 0 || s.transaction.open
	return !hasInput && s.conn.Idle() && len(s.out.Buf) == 0
}

// closeIfCutOff closes the connection if the reply at start in the output is an error that another server might
// not return. If it sets dropsReplies, the caller must drop that reply and all later ones.
func (s *frontEnd) closeIfCutOff(spec *command.Spec, start int) {
	reply := s.out.Buf[start:]
	if request.CountError(reply) == 0 || spec == nil || !needsDisconnect(s.conn) {
		return
	}
	isLogin := spec.Flags&command.FlagNoAuth != 0
	isOwnTool := s.conn.Status.Info.Load().LibName == "vega-client"
	isForAdmins := spec.Access == command.AccessAdmin || spec.Access == command.AccessInspect
	if isLogin || isOwnTool || isForAdmins {
		return // an operator needs the reason
	}
	if s.shared.ProofAge() <= suspectAfter {
		return
	}
	text := string(reply)
	unconfirmed := strings.Contains(text, confirmedWords)
	if !unconfirmed && !wire.ReportsOutage(text) {
		return
	}
	if hasEffect(spec) && !unconfirmed && !wire.ReportsUnknownOutcome(text) {
		s.effects--
	}
	if s.effects > 0 || s.conn.Leaving() {
		s.closeAfterReplies()
		return
	}
	s.dropsReplies = true
	s.conn.Fail(metrics.ClosedCutOff, errCutOff)
}

// discountIfWaiting lets the connection close silently after a blocking command that was merely waiting, even though
// its last attempt has an unknown outcome. An idle worker of Celery sends BRPOP every second, and exits at an error.
func (b *blocked) discountIfWaiting() {
	text := string(b.pending.Buf.Buf)
	if err := b.pending.Reply.Err; err != nil {
		text = request.RESPError(err).Text
	}
	forwarder, ok := b.s.conn.Backend.(*proxy.ConnBackend)
	if ok && hasEffect(b.spec) && wire.ReportsUnknownOutcome(text) && forwarder.MerelyWaits(b.foundNothing) {
		b.s.effects--
	}
}

// closeAfterReplies rejects all further commands, and closes the connection when each command has its reply.
func (s *frontEnd) closeAfterReplies() { s.conn.Leave(metrics.ClosedCutOff, errCutOff) }

// CloseWaitingClients closes the blocked and subscribed connections whenever the server is cut off. It
// returns when the server stops.
func (s *Service) CloseWaitingClients() {
	wasCutOff := false
	for timeutil.Sleep(s.Ctx, time.Second) {
		cutOff := s.isCutOff()
		switch {
		case cutOff && wasCutOff: // not the first time: a process that was only paused has a new proof in a moment
			for _, conn := range s.Sessions.Open() {
				s.closeIfWaiting(conn)
			}
		case cutOff:
			s.Logger.Warn("this server is cut off from its cluster, so it closes the connections that it " +
				"cannot serve: see /readyz")
		case wasCutOff:
			s.Logger.Info("this server reaches its cluster again")
		}
		wasCutOff = cutOff
	}
}

func (s *Service) closeIfWaiting(conn *session.Session) {
	front := frontEndOf(conn)
	if front == nil || !needsDisconnect(conn) {
		return
	}
	switch b := front.blocked.Load(); {
	case b != nil && !s.HasNode(): // a router outlasts an outage, so that it loses no popped element
	case front.signalBlocked(eventCutOff): // a pending attempt can still return an element
	case front.subscribed():
		signal := conn.NewSignal(front.closeAfterReplies)
		signal.Deliver()
	}
}
