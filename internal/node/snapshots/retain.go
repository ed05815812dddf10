package snapshots

import (
	"cmp"
	"math"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A replica that lags catches up from its leader's log on disk, and a replica that receives a snapshot needs the log
// from that snapshot on. So a truncation keeps the part of the log that other replicas still need, up to a limit.
// The meta group does not count: its snapshot is small, and every node is a member of it.

// retention says for which replicas a truncation keeps the log. A higher value keeps less.
type retention int

const (
	forAllMembers     retention = iota // automatic rounds
	forPresentMembers                  // SAVE and BGSAVE, which operators use to free disk space
	forNobody                          // BGREWRITEAOF, which must erase old values
)

// minRetainedBytes is the lowest limit for the retained log on a large disk.
const minRetainedBytes = 1 << 30

// retainedBytes returns how much of the end of the log may be kept for other replicas. Twice the data covers the
// writes during a snapshot transfer, even if they are faster than the transfer. Beyond that, a snapshot is cheaper.
func (s *Scheduler) retainedBytes() int64 {
	if s.logFull() {
		return 0
	}
	limit := cmp.Or(s.RetainBytes, max(minRetainedBytes, 2*s.LogBytes, 2*s.store.Memory.Data()))
	if free, err := s.store.freeBytes(); err == nil {
		space := int64(min(free, math.MaxInt64/2)) + s.store.log.Stats().DiskBytes - s.store.ReservedBytes()
		limit = min(limit, space/2)
	}
	return limit
}

// retain protects the log that other replicas need from the next truncation. marks are the low watermarks of that
// truncation. Call finish afterwards.
func (s *Scheduler) retain(mode retention, marks map[uint32]uint64) (finish func()) {
	if s.Cluster == nil {
		return func() {}
	}
	log := s.store.log
	loop := s.Cluster.Loop
	needed := map[uint32]uint64{}
	loop.DoAndWait(func() {
		host := loop.Host()
		host.Groups(func(group uint32) {
			upTo := marks[group]
			after, ok := host.LogNeeded(group, mode == forAllMembers)
			if ok && group != raftgroup.MetaGroup && mode != forNobody {
				needed[group] = after
				upTo = min(upTo, after)
			}
			if mode != forAllMembers { // the effect of a command must not depend on where the segments end
				host.LogTruncated(group, upTo)
			}
		})
	})
	from := wal.Position(math.MaxUint64)
	for group, after := range needed {
		at, ok := log.Locate(group, after) // a restart needs the term of this entry
		if !ok {
			at, _ = log.Locate(group, after+1) // if this one is gone too, other replicas may need the later ones
		}
		from = min(from, at)
	}
	limit := s.retainedBytes()
	log.Retain(from, limit)
	first := log.FirstSegment()

	return func() {
		lost := 0
		for group, after := range needed {
			if _, ok := log.Locate(group, after+1); !ok && after > 0 && after < marks[group] {
				lost++
				loop.Do(func() { loop.Host().LogTruncated(group, after+1) })
			}
		}
		if lost > 0 && log.FirstSegment() > first {
			s.store.Logger.Warn("the log that is kept for absent or lagging replicas has reached its limit, "+
				"so they will need snapshots", "partitions", lost, "limitBytes", max(limit, 0))
		}
	}
}
