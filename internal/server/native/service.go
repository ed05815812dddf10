package native

import (
	"context"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// Broadcaster executes the Redis commands that are about all nodes, such as SCRIPT KILL. They arrive here
// in a COMMAND.
type Broadcaster interface {
	IsBroadcast(spec *command.Spec) bool
	IsIdempotent(spec *command.Spec) bool
	// Broadcast executes a command on this node, or on all nodes and routers.
	Broadcast(ctx context.Context, w *resp.Writer, user *auth.User, spec *command.Spec, args [][]byte, toAll bool)
	// AnswerRouter answers the operation ROUTER on a connection. It waits for a command for that router.
	AnswerRouter(ctx context.Context, conn *session.Session, poll *wire.RouterPoll) ([]byte, error)
}

// Service is what the native connections of a server have in common, beside session.Shared. It is safe
// for concurrent use.
type Service struct {
	*session.Shared

	broadcaster Broadcaster
	onTopology  func()

	epoch           atomic.Uint64 // of the topology that the pusher has last seen
	topologyChanged chan struct{} // is signalled when the topology may have changed
}

// NewService returns a service whose pusher also calls onTopology when the topology may have changed.
func NewService(shared *session.Shared, broadcaster Broadcaster, onTopology func()) *Service {
	s := &Service{
		Shared: shared, broadcaster: broadcaster, onTopology: onTopology,
		topologyChanged: make(chan struct{}, 1),
	}
	s.RefreshEpoch()
	if shared.HasNode() {
		shared.Local.State.OnTopology(func() { timeutil.Signal(s.topologyChanged) }) // the node must not be blocked
	}
	return s
}

// NewFrontEnd returns the front end for a session whose client has begun a native hello.
func (s *Service) NewFrontEnd(conn *session.Session) session.FrontEnd {
	return &frontEnd{conn: conn, out: &conn.Out, limits: &s.Limits, shared: s.Shared, service: s}
}
