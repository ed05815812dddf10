package redis

import (
	"context"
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

// A Redis client looks for another server only when its connection breaks. So a node or router that is cut off
// from its cluster closes the connections that it cannot serve. See docs/decisions/0123.

// suspectAfter is the time without a working leader from which a failed command closes its connection. It is
// shorter than nodeapi.CutOffAfter, because the first commands time out just before that, and a single error
// ends a worker of Celery.
const suspectAfter = 2 * time.Second

var errCutOff = wire.NewError(wire.Unavailable, "this server is cut off from its cluster: see /readyz")

// isCutOff reports whether this server has reached no working leader for some seconds.
func (s *Service) isCutOff() bool { return s.HasProxy() && s.ProofAge() > nodeapi.CutOffAfter }

// awaitCluster waits while the server is cut off, for as long as a request would. It returns false if it gives up.
// After an immediate failure, a client would use up its retries before a load balancer has noticed anything.
func (s *Service) awaitCluster(ctx context.Context) bool {
	for start := time.Now(); s.isCutOff(); {
		if time.Since(start) >= s.Cluster.RequestTimeout() || !timeutil.Sleep(ctx, 100*time.Millisecond) {
			return false
		}
	}
	return true
}

// needsDisconnect reports whether a RESP client moves on only after a disconnect. Clients of Redis Cluster know
// the other nodes, and the console belongs to this one. It is safe for concurrent use.
func needsDisconnect(conn *session.Session) bool {
	return (conn.Status.Proxied.Load() || conn.Discovery) && conn.Meter.OfClient()
}

// closeIfCutOff ends the connection if the reply at start in the output is an error that another server might
// not give. The caller must then drop that reply and all later ones.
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
	if text := string(reply); wire.ReportsOutage(text) || strings.Contains(text, confirmedWords) {
		s.closeAsCutOff()
	}
}

// closeAsCutOff ends the connection after the replies that are already in the output.
func (s *frontEnd) closeAsCutOff() {
	s.dropsReplies = true
	s.conn.Fail(metrics.ClosedCutOff, errCutOff)
}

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
	case b != nil:
		b.signal(eventCutOff) // a pending attempt still gets its time to bring an element
	case front.subscribed(), front.copyWait.Load() != nil:
		s.Disconnect(conn, metrics.ClosedCutOff, errCutOff.Text)
	}
}
