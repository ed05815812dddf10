package session

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file routes the requests that arrive on the Redis Cluster port, the listener on which the
// server behaves like a Redis Cluster node. The hash slots are divided among partitions, each of
// which is a Raft group, and a partition's leader acts as the master of its slots. A request goes
// to one of two backends. The engine executes requests for the partitions that this node leads, and
// replies MOVED for the others. The proxy forwards requests to the right leader instead.
//
// On this port, all keys in a request must hash to the same slot. The rule applies even on a single
// node, so that an application that works there keeps working after its partitions are split.
//
// Most requests go to the engine. Transactions go through the proxy, because some clients lose
// writes when they receive MOVED inside MULTI. WATCH and subsequent commands on the watched
// partitions also use the proxy, because a client that follows MOVED would leave its WATCH behind.
// Finally, as long as any node does not have a Redis Cluster port for MOVED to point to, all
// requests go through the proxy (see RedisTopology).
//
// The backend is chosen before a request is executed. The engine never passes a request back. See
// docs/decisions/0089.

// Admit chooses the backend for a RESP request and calls its Admit method. It may therefore change
// the session's Backend (see Switched). nearWatchedKeys is true for a command between WATCH and
// MULTI that accesses the partition of a watched key.
func (s *Session) Admit(r *request.Request, nearWatchedKeys bool) error {
	if !s.RedisCluster || !s.Ready {
		return s.Backend.Admit(r)
	}
	if err := checkSlots(r); err != nil {
		for _, cmd := range r.Commands { // as in Redis, permission errors take precedence
			if err := r.Check(cmd.Spec, cmd.Args, s.Shared.Live.Current().MaxValueBytes); err != nil {
				return err
			}
		}
		return err
	}
	// AtLeader is set on the request that WATCH sends to read the keys' versions.
	inTransaction := r.Form != request.Single || r.AtLeader || nearWatchedKeys
	forwards := s.Shared.HasProxy() && (inTransaction || (!s.canRedirect() && !r.FirstSpec().Has(command.NeedsNode)))
	s.useProxy(forwards)
	if forwards {
		// A read at the session level must be at least as recent as everything that the connection
		// has already seen. Neither backend knows what it has seen through the other, so such a
		// read is upgraded to a linearizable one.
		s.Engine.RecordForwarded()
		if r.Level == wire.SessionReads {
			r.Level = wire.Linearizable
		}
		s.RequestReusable = false
	}
	return s.Backend.Admit(r)
}

// checkSlots returns an error unless all commands in the request use the same slot. As in Redis,
// watched keys may be in other slots.
func checkSlots(r *request.Request) error {
	var slot request.OneSlot
	for _, cmd := range r.Commands {
		if err := slot.Add(cmd); err != nil {
			return err
		}
	}
	return nil
}

// trackLedKeys wraps the tracker of a request from a client that uses client-side caching, if the
// request may read keys on other nodes.
func (s *Session) trackLedKeys(r *request.Request) {
	readsOneLocalKey := s.Backend != s.Proxy && r.Form == request.Single && r.FirstSpec().OneKey()
	if s.Shared.HasProxy() && !readsOneLocalKey {
		r.Tracker = ledKeys{r.Tracker, s.Engine}
	}
}

// ledKeys is a request.Tracker for a request that may read keys whose partitions this node does not
// lead. The Redis Cluster port is notified only of changes on its own node, so a client that has
// read such a key must be told to invalidate its entire cache.
type ledKeys struct {
	request.Tracker
	engine request.LocalBackend
}

// Read records that the client has read key. If another node leads the key's partition, it also
// calls UsedUnknown, which invalidates the client's whole cache.
func (t ledKeys) Read(key []byte) {
	t.Tracker.Read(key)
	if !t.engine.Leads(t.engine.Slots().Of(key)) {
		t.UsedUnknown()
	}
}
