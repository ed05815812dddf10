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
	// ServeRouterPoll handles a ROUTER request received on conn. A router, which is a proxy process
	// that stores no data, sends this long poll in order to receive broadcasts. The call blocks
	// while it waits for a command to send to that router.
	ServeRouterPoll(ctx context.Context, conn *session.Session, poll *wire.RouterPoll) ([]byte, error)
}

// Service is the server's entry point to the native binary protocol. It creates a front end, which
// parses and executes requests, for each native connection. It also watches the topology (the
// cluster's nodes and each partition's leader), so that RunPusher can send changes to clients.
//
// A Service is safe for concurrent use.
type Service struct {
	process     *session.Process
	connections *session.Connections
	broadcaster Broadcaster
	onTopology  func()

	// epoch is the version number of the last topology seen by RunPusher. It is compared with the
	// epoch in a request to detect a client whose topology is outdated.
	epoch           atomic.Uint64
	topologyChanged chan struct{} // signaled when the topology may have changed
}

// NewService returns a new Service. RunPusher calls onTopology whenever the topology may have
// changed.
func NewService(shared *session.Shared, broadcaster Broadcaster, onTopology func()) *Service {
	s := &Service{
		process: &shared.Process, connections: &shared.Connections,
		broadcaster: broadcaster, onTopology: onTopology,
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
	return &frontEnd{conn: conn, out: &conn.Out, limits: s.process.Limits, shared: conn.Shared, service: s}
}
