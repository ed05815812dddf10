package server

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// connectBackends makes the script cache, the engine and the proxy of a server.
func (s *Server) connectBackends() {
	o := &s.opts
	s.scripts = script.New(script.Options{
		Version: redisVersion, MaxMemory: script.DefaultMaxMemory, IdleVMs: script.Concurrency(),
		Budget:       compileBudget{s},
		CacheBytes:   func() int { return script.CodeBytes(s.buffers.Limit()) },
		CacheChanged: s.buffers.Add,
	})
	if o.NewEngine != nil {
		s.engine = o.NewEngine(request.Environment{
			Host: engineHost{s}, Commands: s.table, Live: s.live, Users: s.users, Scripts: s.scripts,
			Buffers: s.buffers, Limits: &s.limits, Logger: s.logger, Clock: o.Clock, Network: o.Network,
		})
	}
	s.proxies = proxy.Proxy{
		Cluster: o.Cluster, Commands: s.table, Live: s.live, Scripts: s.scripts, Limits: s.limits,
		Connections:    s.openConnections,
		MayNameClients: func() bool { return !s.hasNode() || s.local.State.MayNameClients() },
	}
}

func (s *Server) openConnections() (n int64) {
	for protocol := range s.stats.Connections {
		n += s.stats.Connections[protocol].Load()
	}
	return n
}

// RestoreFunctions adds libraries of functions by their sources, and replaces those with the same name.
func (s *Server) RestoreFunctions(ctx context.Context, sources [][]byte) error {
	return s.engine.RestoreFunctions(ctx, sources)
}

// compileBudget is the script.Budget of compilations. Each is judged by its own size.
type compileBudget struct{ srv *Server }

func (b compileBudget) Take(n int) error {
	var own budget.Account
	own.Open(b.srv.buffers)
	return b.srv.takeBuffers(&own, n)
}

func (b compileBudget) TakeSpare(int) bool { return false }
func (b compileBudget) Give(n int)         { b.srv.buffers.Give(n) }

// engineHost implements request.Host.
type engineHost struct{ srv *Server }

func (h engineHost) Answer(w *resp.Writer, caller *request.Caller, c request.Command, now time.Time) bool {
	answer := h.srv.answers[c.Spec.ID]
	if answer != nil {
		answer(h.srv, w, question{Command: c, user: caller.Rights(), now: now})
	}
	return answer != nil
}

func channelKind(sharded bool) pubsub.Kind {
	if sharded {
		return pubsub.Sharded
	}
	return pubsub.Channel
}

func (h engineHost) Receivers(ctx context.Context, sharded bool, channel []byte) int64 {
	return int64(h.srv.hub.ClusterReceivers(ctx, channelKind(sharded), channel))
}

// Publish implements request.Host. In a cluster, a message may be lost if a node fails, as always.
func (h engineHost) Publish(ctx context.Context, sharded bool, channel, payload []byte, position uint64) {
	s := h.srv
	if !s.local.Clustered() {
		s.hub.Publish(channelKind(sharded), channel, payload, position)
		return
	}
	if _, err := s.opts.Cluster.Publish(ctx, sharded, string(channel), payload); err != nil {
		s.logger.Warn("a message of a script did not reach all nodes", "error", err)
	}
}

func (h engineHost) ReportsMisses() bool  { return h.srv.hub.ReportsMisses() }
func (h engineHost) KeyMissed(key []byte) { h.srv.hub.KeyMissed(key) }

func (h engineHost) ReadEvents(ctx context.Context, partition int, after uint64) []byte {
	return h.srv.hub.ReadEvents(ctx, partition, after)
}

func (h engineHost) ScriptCalled(db int, c request.Command) {
	if hooks := &h.srv.hooks; hooks.active.Load() {
		hooks.showFrom(db, "lua", c.Spec, c.Args)
	}
}

func (h engineHost) TakeBuffers(account *budget.Account, n int) error {
	return h.srv.takeBuffers(account, n)
}

// checkLeaders tells the engine and the clients with caches when this node has lost a partition. It could
// learn of changes late from then on.
func (s *Server) checkLeaders() {
	if !s.local.Clustered() {
		return
	}
	s.engine.LeadersChanged()
	slots := s.slots.Load()
	lost := s.ledBy != nil && s.ledBy != slots // another node may lead a partition that was split off
	led := make([]bool, slots.Len())
	for p := range led {
		led[p] = s.local.Partitions.Leads(p)
		lost = lost || p < len(s.led) && s.led[p] && !led[p]
	}
	s.led, s.ledBy = led, slots
	if lost {
		s.hub.LeadershipLost()
	}
}

// KeyChanged implements store.Observer.
func (s *Server) KeyChanged(c *store.Change) {
	s.engine.KeyChanged(c)
	s.hub.KeyChanged(c)
}

// Swapped implements store.Observer.
func (s *Server) Swapped() {
	s.engine.Swapped()
	s.hub.AllChanged()
}

// Cleared implements store.Observer.
func (s *Server) Cleared() {
	s.engine.Cleared()
	s.hub.AllChanged()
}
