package redis

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/redis/hotkeys"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// Service is what the RESP connections of a server have in common, beside session.Shared. It is safe for
// concurrent use.
type Service struct {
	*session.Shared

	handlers   []handler // by Spec.ID
	answers    []answer
	broadcasts map[string]*broadcastCommand
	routers    routerRegistry
	lookups    scriptLookups
	Hooks      commandHooks
	hotKeys    hotkeys.Profiler

	requirePassMu longlock.Mutex // held while the setting requirepass and the stored password change together

	sender settingsSender

	eventsMu      sync.Mutex
	clusterEvents string // the cluster's setting as this node has last seen it; guarded by eventsMu

	discoveryHandlers map[uint16]handler // by Spec.ID

	announcedMu sync.Mutex
	announced   nodeapi.SentinelView // what subscribers know (sentinel_events.go); guarded by announcedMu
}

// NewService panics if a command of the table has no handler.
func NewService(shared *session.Shared) *Service {
	s := &Service{Shared: shared, answers: newAnswers(shared.Commands), broadcasts: broadcastCommands()}
	s.sender.service = s
	s.routers.byName = map[string]*polling{}
	s.handlers = newHandlers(shared.Commands, s.answers, shared.HasNode())
	s.discoveryHandlers = newDiscoveryHandlers(shared.Commands, s.handlers)
	s.Hooks.timeEach(shared.Live.Current().MeasuresEach())
	return s
}

// NewFrontEnd returns the front end for a new session.
func (s *Service) NewFrontEnd(conn *session.Session) session.FrontEnd {
	front := &frontEnd{conn: conn, out: &conn.Out, shared: s.Shared, service: s}
	front.publisher.ID = rand.Uint64()
	front.setParserLimits()
	return front
}

// Answer is request.Host.Answer.
func (s *Service) Answer(w *resp.Writer, caller *request.Caller, c request.Command, now time.Time) bool {
	answer := s.answers[c.Spec.ID]
	if answer != nil {
		answer(s, w, question{Command: c, user: caller.Rights(), now: now, redisCluster: caller.RedisCluster})
	}
	return answer != nil
}

// IsBroadcast reports whether Broadcast can execute a command.
func (s *Service) IsBroadcast(spec *command.Spec) bool { return s.broadcasts[spec.FullName()] != nil }

// IsIdempotent reports whether a command of Broadcast may run again after a lost reply. CLIENT KILL, for example,
// would also hit the clients that have reconnected since.
func (s *Service) IsIdempotent(spec *command.Spec) bool {
	c := s.broadcasts[spec.FullName()]
	return c != nil && (c.idempotent || c.reach&untilDown != 0)
}
