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
// After READONLY, so do the reads of partitions in which this node is a follower: the proxy serves
// them here after a read barrier if it can, and otherwise forwards them, as it does on the client
// port. Finally, as long as any node does not have a Redis Cluster port for MOVED to point to,
// all requests go through the proxy (see RedisTopology).
//
// The backend is chosen before a request is executed. The engine never passes a request back. See
// docs/design/protocol.md.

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
	forwards := s.Shared.HasProxy() && (inTransaction || !s.mayRedirect(r))
	s.useProxy(forwards)
	if forwards {
		// A read at the session level must be at least as recent as everything that the connection
		// has already seen. Neither backend knows what it has seen through the other, so such a
		// read is upgraded to a linearizable one.
		s.Engine.RecordForwarded()
		if r.Level == wire.SessionReads {
			r.Level = wire.Linearizable
		}
		s.requestReusable = false
	}
	return s.Backend.Admit(r)
}

// mayRedirect reports whether the single command in r should go to the engine, which replies MOVED
// if it cannot execute the command on this node.
func (s *Session) mayRedirect(r *request.Request) bool {
	spec := r.FirstSpec()
	switch {
	case spec.Has(command.NeedsNode):
		return true
	case !s.canRedirect():
		return false
	case !r.FromReplicas:
		return true
	case s.barrier && spec.Wait != nil:
		// This is another attempt of a blocked command. It must stay with the backend in which it
		// waits, even if this node's role has changed.
		return s.Backend != s.Proxy
	}
	// The engine serves the weak levels from any replica, but it runs scripts only on the leader.
	// Clients also send scripts that merely read to replicas without declaring them as read-only.
	needsLeader := spec.IsScript() || (spec.Kind == command.KindRead && r.Level <= wire.Lease)
	if !needsLeader {
		return true
	}
	keys := r.Commands[0].KeyList()
	return keys.Len() == 0 || !s.Shared.Local.Partitions.IsFollower(s.Engine.Slots().Of(keys.At(0)))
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

// trackLocalKeys wraps the tracker of a request from a client that uses client-side caching, if the
// request may read keys on other nodes.
func (s *Session) trackLocalKeys(r *request.Request) {
	readsOneLocalKey := s.Backend != s.Proxy && r.Form == request.Single && r.FirstSpec().OneKey()
	if s.Shared.HasProxy() && !readsOneLocalKey {
		r.Tracker = localKeys{r.Tracker, s.Shared, r.FromReplicas}
	}
}

// localKeys is a request.Tracker for a request that may read keys whose partitions this node does
// not lead. The Redis Cluster port is notified only of changes on its own node, so a client that has
// read such a key must be told to invalidate its entire cache. The exception is a client that reads
// from replicas, which is notified when this node applies a change as a follower.
type localKeys struct {
	request.Tracker
	shared       *Shared
	fromReplicas bool
}

// Read records that the client has read key. If this node does not report the key's changes to the
// client, it also calls UsedUnknown, which invalidates the client's whole cache.
func (t localKeys) Read(key []byte) {
	t.Tracker.Read(key)
	partitions := t.shared.Local.Partitions
	p := t.shared.Slots.Load().Of(key)
	isReported := partitions.Leads(p) || (t.fromReplicas && partitions.IsFollower(p))
	if !isReported {
		t.UsedUnknown()
	}
}
