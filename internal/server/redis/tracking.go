package redis

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

func writeOKOr(w *resp.Writer, err *resp.Error) {
	if err != nil {
		w.Error(err)
		return
	}
	w.OK()
}

// handleTracking executes CLIENT TRACKING.
func handleTracking(s *frontEnd, cmd call) {
	client := s.pubsub()
	var err *resp.Error
	switch {
	case resp.EqualFold(cmd.args[2], "off"):
		client.StopTracking()
	case resp.EqualFold(cmd.args[2], "on"):
		var options pubsub.TrackingOptions
		options, err = pubsub.ParseTracking(cmd.args[3:], s.redirectTarget)
		if err == pubsub.ErrNoRedirect && s.shared.HasProxy() {
			err = resp.Err(err.Text + " at this node or router: connect both clients to the same one, or use RESP3")
		}
		if err != nil {
			break
		}
		if !client.JoinCluster() {
			s.retrySoon(cmd.args)
			return
		}
		err = client.StartTracking(options)
	default:
		err = request.ErrSyntax
	}
	s.tracker = client.Tracker()
	s.publishInfo()
	writeOKOr(s.out, err)
}

// redirectTarget returns a connection that may get this client's invalidations, or nil. They could
// flood another user's connection, and would destroy the frames of the native protocol.
func (s *frontEnd) redirectTarget(id uint64) *pubsub.Client {
	user := s.conn.Login.User
	for _, other := range s.shared.Sessions.Open() {
		front := frontEndOf(other)
		if other.ID != id || front == nil || other.Discovery {
			continue
		}
		if owner := other.Login.LoadUser(); !user.MayAdmin() && (owner == nil || owner.Name != user.Name) {
			continue
		}
		target := front.pubsub()
		if !other.Closed() { // afterwards: Close closes only a client that exists
			return target
		}
	}
	return nil
}

// serveTracked executes a command of a client with CLIENT TRACKING ON.
func (s *frontEnd) serveTracked(spec *command.Spec, args [][]byte) {
	tracker := s.tracker
	s.tracked = tracker.Begin()
	if spec.Flags&command.FlagWrite != 0 && (spec.Has(command.AboutAllKeys) || spec.Tag == command.TagSwapDB) {
		s.tracked.UsedUnknown()
	}
	start := len(s.out.Buf)
	alone := !s.hasPending()
	s.serveNow(spec, args)
	if !s.conn.Postponed && !s.transaction.open && spec.Tag != command.TagClientCaching {
		tracker.ForgetChoice()
	}
	switch {
	case s.tracked == nil: // the pending reply of the reply has it
	case alone && !s.conn.Muted && !s.conn.Postponed:
		s.tracked.Finish(s.out, start)
	default:
		s.tracked.Finish(nil, 0)
	}
	s.tracked = nil
}
