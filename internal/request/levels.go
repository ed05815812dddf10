package request

import (
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file chooses the consistency level for a read whose client has not requested one. The level
// determines how stale the result may be:
//   - Linearizable reflects every acknowledged write. The Raft leader first confirms with a
//     majority that it still leads.
//   - Lease gives the same guarantee, but the leader relies on a time-limited lease instead of that
//     round trip.
//   - SessionReads reflects every write that the client has made or observed. The request names a
//     log index, and any replica that has reached it may reply.
//   - Bounded reflects every write that is older than a given age.
//   - Local returns a replica's current data, however stale.
//
// ConsistencyDefault is not a level of its own. It tells the receiver to use its configured level.

// DefaultLevel returns the server's default consistency level for reads. For wire.Bounded, arg is
// the maximum staleness in milliseconds.
func DefaultLevel(c *config.Server) (level wire.Consistency, arg uint64) {
	level, _ = wire.LevelOf(c.ReadConsistency)
	switch level {
	case wire.ConsistencyDefault:
		return wire.Linearizable, 0
	case wire.Bounded:
		return level, uint64(c.ReadMaxAge.Milliseconds())
	}
	return level, 0
}

// ForwardedLevel returns the consistency level that a server uses when it acts as a proxy,
// forwarding a read to another node for a client that has not chosen a level.
//
// This is normally the server's own default, as returned by DefaultLevel. In three cases, it returns
// wire.ConsistencyDefault instead, which leaves the choice to the leader:
//   - On a router, which has no default of its own.
//   - For wire.Lease, because the leader's own setting may forbid lease reads.
//   - For wire.SessionReads, because a proxy tracks log indexes only for clients that have chosen
//     that level explicitly.
func ForwardedLevel(c *config.Server) (level wire.Consistency, arg uint64) {
	level, arg = DefaultLevel(c)
	if c.ReadConsistency == "" || level == wire.Lease || level == wire.SessionReads {
		return wire.ConsistencyDefault, 0
	}
	return level, arg
}
