package server

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

func trackingHandlers() map[string]handler {
	return map[string]handler{
		"client|tracking": handleTracking,
		"client|caching": func(s *respSession, _ *command.Spec, args [][]byte) {
			writeOKOr(&s.w, s.tracker.Choose(args[2]))
		},
		"client|trackinginfo": func(s *respSession, _ *command.Spec, _ [][]byte) { s.tracker.WriteInfo(&s.w) },
		"client|getredir":     func(s *respSession, _ *command.Spec, _ [][]byte) { s.w.Int(s.tracker.Redirect()) },
	}
}

func writeOKOr(w *resp.Writer, err *resp.Error) {
	if err != nil {
		w.Error(err)
		return
	}
	w.OK()
}

// handleTracking executes CLIENT TRACKING.
func handleTracking(s *respSession, _ *command.Spec, args [][]byte) {
	client := s.pubsub()
	var err *resp.Error
	switch {
	case resp.EqualFold(args[2], "off"):
		client.StopTracking()
	case resp.EqualFold(args[2], "on"):
		var options pubsub.TrackingOptions
		options, err = pubsub.ParseTracking(args[3:], s.redirectTarget)
		if err != nil {
			break
		}
		if !client.JoinCluster() {
			s.retrySoon(args)
			return
		}
		err = client.StartTracking(options)
	default:
		err = request.ErrSyntax
	}
	s.tracker = client.Tracker()
	s.publishInfo()
	writeOKOr(&s.w, err)
}

// redirectTarget returns a connection that may get this client's invalidations, or nil. They could
// flood another user's connection, and would destroy the frames of the native protocol.
func (s *respSession) redirectTarget(id uint64) *pubsub.Client {
	user := s.login.user
	for _, other := range s.srv.door.Open() {
		if other.id != id || metrics.Protocol(other.meta.proto.Load()) != metrics.ProtocolRESP {
			continue
		}
		if owner := other.sharedUser(); !user.MayAdmin() && (owner == nil || owner.Name != user.Name) {
			continue
		}
		target := other.pubsub()
		if !other.closed() { // afterwards: Server.forget closes only a client that exists
			return target
		}
	}
	return nil
}

// serveTracked executes a command of a client with CLIENT TRACKING ON.
func (s *respSession) serveTracked(spec *command.Spec, args [][]byte) {
	tracker := s.tracker
	s.tracked = tracker.Begin()
	start, alone := len(s.w.Buf), s.queue.head == nil
	s.serveNow(spec, args)
	if !s.held.full && !s.transaction.open && spec.FullName() != "client|caching" {
		tracker.ForgetChoice()
	}
	switch {
	case s.tracked == nil: // the wait of the reply has it
	case alone && !s.muted && !s.held.full:
		s.tracked.Finish(&s.w, start)
	default:
		s.tracked.Finish(nil, 0)
	}
	s.tracked = nil
}
