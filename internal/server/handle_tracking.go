package server

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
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
		err = errSyntax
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
		if !other.closed.Load() { // afterwards: Server.forget closes only a client that exists
			return target
		}
	}
	return nil
}

// serveTracked executes a command of a client with CLIENT TRACKING ON.
func (s *respSession) serveTracked(spec *command.Spec, args [][]byte) {
	tracker := s.tracker
	request := tracker.Begin()
	read, written := s.keysOf(spec, args) // now, because EXEC empties the transaction
	start, alone := len(s.w.Buf), s.queue.head == nil
	s.inline.version = 0
	s.serveNow(spec, args)
	if s.held.full { // it will be executed later
		request.Finish(nil, 0)
		return
	}
	if !s.transaction.open && spec.FullName() != "client|caching" {
		tracker.ForgetChoice()
	}
	for _, key := range read {
		request.Read(key)
	}
	for _, key := range written {
		request.Wrote(key, s.inline.version)
	}
	switch {
	case s.queue.tail != nil:
		if spec.Wait != nil {
			request.Blocks()
		}
		s.queue.tail.tracked = append(s.queue.tail.tracked, trackedRequest{request, written})
	case alone && !s.muted:
		request.Finish(&s.w, start)
	default:
		request.Finish(nil, 0)
	}
}

// trackedRequest is a command of a tracking client that has no reply yet.
type trackedRequest struct {
	*pubsub.Request
	written [][]byte
}

// finishTracked ends the commands that have waited for w, whose reply begins at start in the output.
func (s *Session) finishTracked(w *wait, start int) {
	for i, request := range w.tracked {
		if f := w.forward; f != nil && len(w.tracked) == 1 && len(f.parts) == 1 {
			for _, key := range request.written {
				request.Wrote(key, f.parts[0].reply.Version)
			}
		}
		if i == 0 && !s.closed.Load() {
			request.Finish(&s.w, start)
		} else {
			request.Finish(nil, 0)
		}
	}
	w.tracked = nil
}

// keysOf returns copies of the keys that a command or a transaction declares.
func (s *respSession) keysOf(spec *command.Spec, args [][]byte) (read, written [][]byte) {
	add := func(spec *command.Spec, args [][]byte) {
		keys := spec.KeysOf(args)
		for i := range keys.Len() {
			key := append([]byte{}, keys.At(i)...)
			if spec.Kind == command.KindWrite {
				written = append(written, key)
			} else {
				read = append(read, key)
			}
		}
	}
	if spec.Kind != command.KindServer {
		add(spec, args)
	}
	if spec.Name == "exec" {
		for _, c := range s.transaction.queue {
			add(c.spec, c.args)
		}
	}
	return read, written
}
