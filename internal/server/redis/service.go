package redis

import (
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

// A Service holds the state that all of a server's RESP connections share, in addition to the
// protocol-independent parts from package session. It is safe for concurrent use.
//
// Most of it is dispatch tables for the commands that do not access keys. A handler executes a
// command for a particular connection, such as CLIENT SETNAME. A stateless function executes a
// command that needs no connection, such as PING, and can therefore also be called from a script. A
// broadcast is a command that is sent to every server in the cluster, such as CLIENT KILL.
type Service struct {
	process     *session.Process
	stats       *session.Stats
	connections *session.Connections
	messaging   *session.Messaging
	access      *session.Access
	admin       *session.Admin

	handlers   []handler // indexed by Spec.ID
	stateless  []statelessFunc
	aclLog     *command.Spec // ACL LOG
	broadcasts map[string]*broadcastCommand
	// routers tracks the data-less forwarding processes that poll this node for broadcasts.
	routers routerRegistry
	// lookups caches the results of searching the cluster for a script.
	lookups scriptLookups
	// pending holds the scripts that were loaded during an outage.
	pending pendingScripts
	// Hooks tracks the features that observe every command, such as MONITOR and HOTKEYS.
	Hooks   commandHooks
	hotKeys hotkeys.Profiler

	requirePassMu longlock.Mutex // held while requirepass and the stored password are updated together

	sender settingsSender

	eventsMu sync.Mutex
	// clusterEvents is the cluster's keyspace notification setting, as last seen by this node. It
	// is guarded by eventsMu.
	clusterEvents string

	// discoveryHandlers serves the port that acts as a Redis Sentinel. It is keyed by Spec.ID.
	discoveryHandlers map[uint16]handler

	announcedMu sync.Mutex
	// announced is the master and replicas last reported in Sentinel events. It is guarded by
	// announcedMu.
	announced nodeapi.SentinelView
}

// NewService returns the RESP service for a server. It panics if a command in the command table has
// no handler.
func NewService(shared *session.Shared) *Service {
	s := &Service{
		process: &shared.Process, stats: &shared.Stats, connections: &shared.Connections,
		messaging: &shared.Messaging, access: &shared.Access, admin: &shared.Admin,
		stateless: newStatelessFuncs(shared.Commands), broadcasts: broadcastCommands(),
	}
	s.aclLog = shared.Commands.Find("acl|log")
	s.sender.service = s
	s.routers.byName = map[string]*routerState{}
	s.handlers = newHandlers(shared.Commands, s.stateless, shared.HasNode())
	s.discoveryHandlers = newDiscoveryHandlers(shared.Commands, s.handlers)
	s.Hooks.timeEach(shared.Live.Current().MeasuresEach())
	return s
}

// NewFrontEnd returns the front end for a new connection, which parses its RESP commands and
// encodes the replies.
func (s *Service) NewFrontEnd(conn *session.Session) session.FrontEnd {
	front := &frontEnd{conn: conn, out: &conn.Out, shared: conn.Shared, service: s}
	front.scratchLease = conn.Account.Lease()
	front.Limit = s.process.Databases
	front.setParserLimits()
	return front
}

// RunCommand implements request.Host.RunCommand. It executes a stateless command, such as PING or
// TIME, for a script. It returns false if c is not such a command.
func (s *Service) RunCommand(w *resp.Writer, caller *request.Caller, c request.Command, now time.Time) bool {
	fn := s.stateless[c.Spec.ID]
	if fn != nil {
		fn(s, w, statelessCall{Command: c, user: caller.Permissions(), now: now, redisCluster: caller.RedisCluster})
	}
	return fn != nil
}

// IsBroadcast reports whether the command can be executed with Broadcast.
func (s *Service) IsBroadcast(spec *command.Spec) bool { return s.broadcasts[spec.FullName()] != nil }

// IsIdempotent reports whether a broadcast command is safe to retry after its reply was lost.
// CLIENT KILL, for example, is not, because it would also close the connections of clients that
// have since reconnected.
func (s *Service) IsIdempotent(spec *command.Spec) bool {
	c := s.broadcasts[spec.FullName()]
	// Only read-only commands have the untilDown flag, so they are safe to retry too.
	return c != nil && (c.idempotent || c.reach&untilDown != 0)
}
