package redis

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// This file implements the connection's side of client-side caching. After CLIENT TRACKING ON, the
// server records the keys that the client reads and sends it an invalidation message when one of
// them changes. The bookkeeping is done by pubsub.Tracker. The code here turns tracking on and off,
// and tells the tracker where each command begins and ends.

// writeOKOr writes err, or "OK" if err is nil.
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
			err = resp.Err(err.Text + " on this node or router: connect both clients to the same " +
				"server, or use RESP3")
		}
		if err != nil {
			break
		}
		// Invalidations may originate on other nodes. If the relay that delivers them is still
		// starting, retry the command shortly.
		if !client.JoinForTracking(options) {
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

// redirectTarget resolves the REDIRECT option of CLIENT TRACKING. It returns the client with the
// given ID if this client may redirect its invalidations there, and nil otherwise. Only
// administrators may target another user's connection, since invalidations could flood it. Native
// connections are never eligible, because invalidations would corrupt their framing.
func (s *frontEnd) redirectTarget(id uint64) *pubsub.Client {
	user := s.conn.Login.User
	for _, conn := range s.shared.Connections.Open() {
		front := frontEndOf(conn)
		if conn.ID != id || front == nil || conn.Discovery {
			continue
		}
		if owner := conn.Login.LoadUser(); !user.MayAdmin() && (owner == nil || owner.Name != user.Name) {
			continue
		}
		target := front.pubsub()
		// Check for a closed connection only after the call above has created its pubsub.Client,
		// because frontEnd.Close cleans up only a Client that already exists.
		if !conn.Closed() {
			return target
		}
	}
	return nil
}

// serveTracked executes a command for a client that has CLIENT TRACKING enabled. It wraps the
// command in a pubsub.Request, which collects the keys that the command uses and orders
// invalidations correctly relative to its reply.
func (s *frontEnd) serveTracked(spec *command.Spec, args [][]byte) {
	tracker := s.tracker
	switch spec.Kind {
	case command.KindRead:
		s.tracked = tracker.BeginReading(spec.KeysOf(args))
	case command.KindWrite:
		s.tracked = tracker.BeginReading(command.KeyList{})
	default:
		s.tracked = tracker.Begin()
	}
	// Commands such as FLUSHALL and SWAPDB change keys without naming them, so the client must
	// invalidate its entire cache.
	if spec.Flags&command.FlagWrite != 0 && (spec.Has(command.AboutAllKeys) || spec.Tag == command.TagSwapDB) {
		s.tracked.UsedUnknown()
	}
	start := len(s.out.Buf)
	nonePending := !s.hasPending()
	s.serveNow(spec, args)
	// CLIENT CACHING applies only to the next command or transaction.
	if !s.conn.Postponed() && !s.transaction.open && spec.Tag != command.TagClientCaching {
		tracker.ResetChoice()
	}
	switch {
	case s.tracked == nil: // the command's pending reply now owns the request
	// If the reply is already in the output, write the invalidations around it. Otherwise (the
	// default case), they are queued and sent later.
	case nonePending && !s.conn.Muted() && !s.conn.Postponed():
		s.tracked.Finish(s.out, start)
	default:
		s.tracked.Finish(nil, 0)
	}
	s.tracked = nil
}
