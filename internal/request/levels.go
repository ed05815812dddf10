package request

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// levels has the names of the consistency levels in settings and commands. Read only.
var levels = [...]string{
	wire.ConsistencyDefault: "default", wire.Linearizable: "linearizable", wire.Lease: "lease",
	wire.SessionReads: "session", wire.Bounded: "bounded", wire.Local: "local",
}

// LevelName returns the name of a consistency level.
func LevelName(level wire.Consistency) string { return levels[level] }

// LevelOf returns the consistency level with a name in lower case.
func LevelOf(name string) (level wire.Consistency, ok bool) {
	i := slices.Index(levels[:], name)
	return wire.Consistency(max(i, 0)), i >= 0
}

// DefaultLevel returns the server's consistency level. arg is the age in ms for wire.Bounded.
func DefaultLevel(c *config.Server) (level wire.Consistency, arg uint64) {
	level, _ = LevelOf(c.ReadConsistency)
	switch level {
	case wire.ConsistencyDefault:
		return wire.Linearizable, 0
	case wire.Bounded:
		return level, uint64(c.ReadMaxAge.Milliseconds())
	}
	return level, 0
}
