package snapshots

import (
	"cmp"
	"math"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file retains log segments for the benefit of other replicas.
//
// A lagging replica catches up from its leader's on-disk log, and a replica that is receiving a
// snapshot needs the log from that snapshot onward. Truncation therefore retains the part of the
// log that other replicas still need, up to a limit. The meta group is excluded, because its
// snapshot is small and every node is a member.

// retention specifies the replicas for which truncation retains the log. Higher values retain less.
type retention int

const (
	forAllMembers     retention = iota // used by automatic snapshots
	forPresentMembers                  // SAVE and BGSAVE, which operators use to free disk space
	forNobody                          // BGREWRITEAOF, which must erase old values
)

// minRetainedBytes is the minimum default limit on the retained log, provided that the disk is
// large enough.
const minRetainedBytes = 1 << 30

// retainedBytes returns the maximum size of the log tail that may be retained for other replicas.
// Twice the data size is enough to cover the writes that arrive during a snapshot transfer, even if
// they outpace the transfer. Beyond that, sending a snapshot is cheaper than replaying the log.
func (s *Scheduler) retainedBytes() int64 {
	if s.logFull() {
		return 0
	}
	limit := cmp.Or(s.RetainBytes, max(minRetainedBytes, 2*s.LogBytes, 2*s.store.Memory.Data()))
	if free, err := s.store.freeBytes(); err == nil {
		// Use at most half of the disk space that is available to the log. The cap on free prevents
		// overflow.
		space := int64(min(free, math.MaxInt64/2)) + s.store.log.Stats().DiskBytes - s.store.ReservedBytes()
		limit = min(limit, space/2)
	}
	return limit
}

// retain protects the part of the log that other replicas need from the next truncation. marks
// holds that truncation's low watermarks: for each group, the index up to which this node no longer
// needs the log. The caller must call finish after the truncation. finish notifies the Raft groups
// whose entries were deleted anyway because of the size limit.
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
			if mode != forAllMembers { // a command's effect must not depend on segment boundaries
				host.LogTruncated(group, upTo)
			}
		})
	})
	// Find the earliest log position that any replica needs.
	from := wal.Position(math.MaxUint64)
	for group, after := range needed {
		pos, ok := log.Locate(group, after) // this entry's term is needed after a restart
		if !ok {
			// Try the next entry. If that is gone too, other replicas may still need the later
			// ones.
			pos, _ = log.Locate(group, after+1)
		}
		from = min(from, pos)
	}
	limit := s.retainedBytes()
	log.Retain(from, limit)
	first := log.FirstSegment()

	return func() {
		lost := 0
		for group, after := range needed {
			// The next entry that a replica needs is below the low watermark and is no longer in
			// the log.
			if _, ok := log.Locate(group, after+1); !ok && after > 0 && after < marks[group] {
				lost++
				loop.Do(func() { loop.Host().LogTruncated(group, after+1) })
			}
		}
		if lost > 0 && log.FirstSegment() > first {
			s.store.Logger.Warn("the log retained for absent or lagging replicas has reached its size "+
				"limit, so they will need snapshots", "partitions", lost, "limitBytes", max(limit, 0))
		}
	}
}
