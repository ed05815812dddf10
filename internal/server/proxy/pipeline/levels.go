package pipeline

import (
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file chooses the consistency level of each call.

// levelOf returns the consistency level for a client's reads. A client that uses client-side caching
// must not get stale reads, because a follower could return an old value after the leader's
// invalidation has already arrived.
func levelOf(r *request.Request) wire.Consistency {
	mayUseFollower := r.Level != wire.ConsistencyDefault && r.Level != wire.Lease
	if r.AtLeader {
		return r.Level.AtLeader()
	}
	if r.Tracker != nil && mayUseFollower {
		return wire.Linearizable
	}
	return r.Level
}

// setLevel sets the level of a new call for the request r.
func (c *Call) setLevel(r *request.Request) {
	c.contents.level = levelOf(r)
	c.WantsIndex = c.contents.level == wire.SessionReads
	switch {
	case c.isProgram():
		c.requireLeader()
	case c.ReadOnly:
		c.Level = c.contents.level
		c.LevelArg = r.LevelArg
	default:
		c.requireLogEntry()
	}
}

// requireLeader prepares a call that contains a program, which only the leader can run. The level
// applies if the call turns out to be read-only.
func (c *Call) requireLeader() {
	c.ReadOnly = false
	c.Level = c.contents.level.AtLeader()
	c.LevelArg = 0
}

// requireLogEntry prepares a call that writes or that has to store its reply.
func (c *Call) requireLogEntry() {
	c.ReadOnly = false
	c.Level = wire.Linearizable
	c.LevelArg = 0
}

// sessionIndexes holds the highest log index that a result has reported for each partition. At the
// SessionReads level, later reads must reflect at least that index, so that the client reads its own
// writes.
type sessionIndexes struct {
	byPartition []uint64
	partitions  int // the partition count for which the indexes are valid
}

// reset forgets all indexes, so that the next read of each partition goes to its leader.
func (s *sessionIndexes) reset() { s.byPartition = nil }

// requireSessionIndex sets the minimum log index that a read at the SessionReads level must reflect.
// If the connection has not recorded an index for the partition, the read is made linearizable
// instead. This ensures that it also sees writes that the connection made at other levels.
func (p *Pipeline) requireSessionIndex(c *Call) {
	if c.contents.level != wire.SessionReads || !c.ReadOnly {
		return
	}
	// After a split, a recorded index may refer to a different partition's log.
	s := &p.indexes
	if n := p.env.Slots().Len(); n != s.partitions {
		*s = sessionIndexes{partitions: n}
	}
	c.Level = wire.Linearizable
	c.LevelArg = 0
	if !c.SpansPartitions && c.Partition < len(s.byPartition) && s.byPartition[c.Partition] > 0 {
		c.Level = wire.SessionReads
		c.LevelArg = s.byPartition[c.Partition]
	}
}

// recordSessionIndex records the log index in the result of a finished call.
func (p *Pipeline) recordSessionIndex(c *Call) {
	if c.contents.level != wire.SessionReads {
		return
	}
	s := &p.indexes
	if c.Partition == AnyPartition || c.SpansPartitions || c.Result.Index == 0 {
		s.reset()
		return
	}
	if missing := c.Partition + 1 - len(s.byPartition); missing > 0 {
		s.byPartition = append(s.byPartition, make([]uint64, missing)...)
	}
	s.byPartition[c.Partition] = max(s.byPartition[c.Partition], c.Result.Index)
}
