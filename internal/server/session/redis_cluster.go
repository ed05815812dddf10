package session

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// At the Redis Cluster port, the keys of a request must be in one slot, also on a single node. So a program
// that works there keeps working after a split. The engine executes what this node leads, and answers
// MOVED for the rest.
//
// Only transactions go to the proxy, because some clients lose writes after a MOVED inside MULTI. So do
// WATCH and the commands near watched keys, because a client that follows MOVED leaves its WATCH behind.
// While some node has no Redis Cluster port, all requests go to the proxy: see RedisTopology.
// This is decided before the execution: the engine never returns a request. See docs/decisions/0089.

// Admit is request.Backend.Admit for a RESP request. It may change the session's Backend: see Switched.
// nearWatchedKeys is set for a command between WATCH and MULTI that is about their partitions.
func (s *Session) Admit(r *request.Request, nearWatchedKeys bool) error {
	if !s.RedisCluster || !s.Ready {
		return s.Backend.Admit(r)
	}
	if err := checkSlots(r); err != nil {
		for _, cmd := range r.Commands { // as in Redis, a lack of rights comes first
			if err := r.Check(cmd.Spec, cmd.Args, s.Shared.Live.Current().MaxValueBytes); err != nil {
				return err
			}
		}
		return err
	}
	inTransaction := r.Form != request.Single || r.AtLeader || nearWatchedKeys
	forwards := s.Shared.HasProxy() && (inTransaction || (!s.canRedirect() && !r.FirstSpec().Has(command.NeedsNode)))
	s.useProxy(forwards)
	if forwards {
		// Neither backend knows what the connection has seen through the other one.
		s.Engine.NoteForwarded()
		if r.Level == wire.SessionReads {
			r.Level = wire.Linearizable
		}
		s.RequestReusable = false
	}
	return s.Backend.Admit(r)
}

// checkSlots returns an error unless the commands of a request stay in one slot. As in Redis, watched keys
// may be in other slots.
func checkSlots(r *request.Request) error {
	var slot request.OneSlot
	for _, cmd := range r.Commands {
		if err := slot.Add(cmd); err != nil {
			return err
		}
	}
	return nil
}

// trackLedKeys prepares a request of a caching client that may read on other nodes.
func (s *Session) trackLedKeys(r *request.Request) {
	readsOneLocalKey := s.Backend != s.Proxy && r.Form == request.Single && r.FirstSpec().OneKey()
	if s.Shared.HasProxy() && !readsOneLocalKey {
		r.Tracker = ledKeys{r.Tracker, s.Engine}
	}
}

// ledKeys is the request.Tracker of such a request. The Redis Cluster port learns only of the changes on
// its own node. So after a read elsewhere, the client must drop its whole cache.
type ledKeys struct {
	request.Tracker
	own request.LocalBackend
}

// Read implements request.Tracker.
func (t ledKeys) Read(key []byte) {
	t.Tracker.Read(key)
	if !t.own.Leads(t.own.Slots().Of(key)) {
		t.UsedUnknown()
	}
}
