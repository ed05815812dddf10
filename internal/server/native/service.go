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

// Broadcaster executes Redis commands that apply to every node, such as SCRIPT KILL. In the native
// protocol, these commands arrive wrapped in a COMMAND request.
type Broadcaster interface {
	IsBroadcast(spec *command.Spec) bool
	IsIdempotent(spec *command.Spec) bool
	// Broadcast executes a command on all nodes and routers if toAll is set, and otherwise only on
	// this node.
	Broadcast(ctx context.Context, w *resp.Writer, user *auth.User, spec *command.Spec, args [][]byte, toAll bool)
	// ServeRouterPoll handles a ROUTER request received on conn. It blocks while it waits for a
	// command to send to that router.
	ServeRouterPoll(ctx context.Context, conn *session.Session, poll *wire.RouterPoll) ([]byte, error)
}

// Service holds the state that all of a server's native connections share, in addition to
// session.Shared. It is safe for concurrent use.
type Service struct {
	*session.Shared

	broadcaster Broadcaster
	onTopology  func()

	epoch           atomic.Uint64 // epoch of the last topology seen by RunPusher
	topologyChanged chan struct{} // signaled when the topology may have changed
}

// NewService returns a new Service. RunPusher calls onTopology whenever the topology may have
// changed.
func NewService(shared *session.Shared, broadcaster Broadcaster, onTopology func()) *Service {
	s := &Service{
		Shared: shared, broadcaster: broadcaster, onTopology: onTopology,
		topologyChanged: make(chan struct{}, 1),
	}
	s.RefreshEpoch()
	if shared.HasNode() {
		// The callback must not block the node.
		shared.Local.State.OnTopology(func() { timeutil.Signal(s.topologyChanged) })
	}
	return s
}

// NewFrontEnd returns the front end for a session whose client has started a native handshake.
func (s *Service) NewFrontEnd(conn *session.Session) session.FrontEnd {
	return &frontEnd{conn: conn, out: &conn.Out, limits: &s.Limits, shared: s.Shared, service: s}
}
