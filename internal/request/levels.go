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
