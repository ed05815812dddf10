package session

import (
	"context"
	"net/netip"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// Shared wires together the parts that all sessions in a process share, and creates the sessions.
// Each part depends only on the parts that are listed before it. The methods are safe for
// concurrent use once the server has set the fields that NewShared leaves empty.
type Shared struct {
	Process
	Stats       Stats
	Connections Connections
	Reclaimer   Reclaimer
	Messaging   Messaging
	Access      Access
	Admin       Admin
	proxies     proxy.Proxy

	// The server sets these fields before it accepts connections.
	NewRESP, NewNative func(*Session) FrontEnd
	DescribeClient     func(*Session) string // returns a CLIENT LIST line

}

// NewShared creates the shared state for one server's sessions. redisVersion is the Redis version
// reported to scripts.
func NewShared(o Options, redisVersion string) *Shared {
	s := new(Shared)
	p := &s.Process
	p.init(o)
	s.Buffers = budget.New(func() int64 { return o.Live.Current().BufferLimit })
	leaveBudget := s.Buffers.Within(o.Budget, func() int64 { return o.Live.Current().BufferBase() })
	context.AfterFunc(s.Ctx, leaveBudget)
	s.Stats.init(p, func() bool { return s.Messaging.Bus.Failing() })
	s.Connections.init(p, &s.Stats)
	s.Reclaimer = Reclaimer{process: p, connections: &s.Connections}
	s.Messaging.init(p, &s.Connections)
	s.Access.init(p, &s.Connections, s.Messaging.Hub, &s.Stats.Counters)
	s.Admin = Admin{process: p, connections: &s.Connections, access: &s.Access, stats: &s.Stats}
	s.Scripts = script.New(script.Options{
		Version: redisVersion, MaxMemory: script.DefaultMaxMemory, IdleVMs: script.Concurrency(),
		Buffers:        s.Buffers,
		CacheBytes:     func() int { return script.CodeBytes(s.Buffers.Base()) },
		CacheChanged:   s.Buffers.Add,
		Flushes:        s.ScriptFlushes,
		ClusterVersion: s.versionGate,
	})
	s.proxies = proxy.Proxy{
		Cluster: o.Cluster, Commands: s.Commands, Live: s.Live, Scripts: s.Scripts, Limits: s.Limits,
		Buffers:        s.Buffers,
		Connections:    s.Stats.openConnections,
		NowMs:          s.NowMs,
		Publish:        s.Messaging.PublishAndWait,
		SinceLastProbe: s.SinceLastProbe,
	}
	if s.HasNode() {
		s.proxies.Stored = s.Local.Scripts.Source
	}
	return s
}

// AttachNode connects the server to the node that runs in the same process. It does nothing in
// vega-router, which has no node. There, all sessions forward their requests, and commands that
// require a node are rejected.
func (s *Shared) AttachNode() {
	if !s.HasNode() {
		return
	}
	s.Slots = s.Local.State.Slots()
	s.Local.State.Observation().Begin(&s.Messaging)
	if s.HasProxy() {
		s.Local.State.SetAnnouncer(s.Messaging.Bus)
	}
	s.Local.Memory.ChargeTo(s.Buffers)
}

// Admit registers a new connection and returns its session. If the connection is rejected, Admit
// returns nil and the reason.
func (s *Shared) Admit(from, to netip.AddrPort, l Link) (*Session, metrics.CloseReason) {
	s.Schedule.Touch()
	return s.Connections.admitClient(from.Addr(), func() *Session {
		return s.newSession(l, from, to, &s.Stats.Counters)
	})
}

// Remove unregisters a closed connection and frees its resources.
func (s *Shared) Remove(ses *Session) {
	ses.State.Closed.Store(true)
	for _, backend := range ses.backends() {
		backend.Close()
	}
	ses.FrontEnd.Close()
	ses.Account.Close()
	if s.Connections.Leave(ses) {
		if ses.Meter.Usage() != nil {
			s.Stats.sampler.Closed(ses.describeForTop())
		}
		s.Buffers.Pool.Give(s.Connections.connectionBytes)
		ses.Meter.Traffic.Connections[ses.Status.Protocol.Load()].Add(-1)
	}
}

// newSession creates the session for a new connection and counts the connection in traffic.
func (s *Shared) newSession(l Link, from, to netip.AddrPort, traffic *metrics.Counters) *Session {
	s.Buffers.Pool.Add(s.Connections.connectionBytes)
	traffic.Accepted.Add(1)
	traffic.Connections[metrics.ProtocolUnknown].Add(1)

	ses := &Session{Shared: s, Link: l, ID: s.Connections.lastID.Add(1), RemoteAddr: from, LocalAddr: to}
	ses.authorized, ses.revoke = context.WithCancel(context.Background())
	ses.Login.session = ses
	ses.Memory.init(ses)
	ses.Meter.session = ses
	ses.Messages.session = ses
	ses.FrontEnd = s.NewRESP(ses)
	// Connections that have their own goroutines are spread over a few sets of counters.
	ses.State.Loop = int(ses.ID % uint64(netloop.DefaultLoops()))
	if c, ok := l.(*Connection); ok {
		if loop, ok := netloop.LoopOf(c.Socket); ok {
			ses.State.Loop = loop
			ses.State.Batched = true
		}
	}
	ses.Meter.Counts = s.Stats.Counters.Loop(ses.State.Loop)
	ses.Meter.Traffic = traffic.Loop(ses.State.Loop)
	if s.Engine != nil {
		ses.Engine = s.Engine.Connect(backendClient{ses})
		ses.Backend = loadingBackend{shared: s}
	}
	ses.Refresh()
	ses.Status.Activity.Queued.Store(-1)
	ses.Status.OpenedAt = ses.Now
	ses.Status.LastActive.Store(ses.Now)
	ses.PublishInfo(ClientInfo{Redirect: -1})
	return ses
}
