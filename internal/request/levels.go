package request

import (
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// DefaultLevel returns the server's consistency level. arg is the age in ms for wire.Bounded.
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

// ForwardedLevel returns the level that a server passes on for a client that has not chosen one. That is the
// server's setting, with two exceptions. A server that is content with a lease leaves the choice to the leader, whose
// own setting may forbid it. And the setting session is not passed on, because a proxy tracks log indexes only for
// clients that have chosen this level.
func ForwardedLevel(c *config.Server) (level wire.Consistency, arg uint64) {
	level, arg = DefaultLevel(c)
	if level == wire.Lease || level == wire.SessionReads {
		return wire.ConsistencyDefault, 0
	}
	return level, arg
}
