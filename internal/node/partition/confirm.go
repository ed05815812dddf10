package partition

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Confirm implements wire.AdminConfirm, which WAIT and WAITAOF use to find out where earlier writes
// are stored. It returns one confirmation, with its slot range, for each partition that this node
// can vouch for.
//
// Each local replica that serves any of the given slots passes a read barrier (ReadIndex). At that
// point it has applied every write that was acknowledged before the call. Since a replica applies
// only entries that are in its own log, the log contains those writes too. If sync is true, Confirm
// then syncs the log, regardless of the fsync policy, and returns nil if it cannot.
func (s *Set) Confirm(ctx context.Context, slots ring.SlotSet, sync bool) (confirmed []wire.Confirmation) {
	ctx, cancel := context.WithTimeout(ctx, wire.ConfirmTimeout)
	defer cancel()
	table := s.slots.Load()
	barriers := make([]entryWaiter, table.Len())
	for number := range barriers {
		// Start all barriers before waiting for any, so that they run concurrently. A SlotSet is a
		// bit mask.
		if s.raftLoop != nil && table.SlotSet(number)&slots != 0 && s.all[number].raft.Readable() {
			barriers[number] = make(entryWaiter, 1)
			s.raftLoop.Read(raftgroup.Read{Group: GroupID(number), Waiter: barriers[number]})
		}
	}
	for number, barrier := range barriers {
		// Leader and Replicas count copies of the data. A standalone partition has only the
		// leader's copy.
		c := wire.Confirmation{Leader: 1}
		if !s.all[number].IsStandalone() {
			if barrier == nil || barrier.wait(ctx) != nil {
				continue
			}
			c = s.describeReplica(GroupID(number), sync)
		}
		c.First, c.Last = s.slots.Load().Range(number) // reload, as the replica may have just split
		confirmed = append(confirmed, c)
	}
	if sync && (!s.Log.persistent || s.Log.wal.Sync(ctx) != nil) {
		return nil
	}
	return confirmed
}

// describeReplica returns the confirmation of a replica that has passed its read barrier. A leader
// also counts the followers that have acknowledged its entries, because they may be slow to reply
// themselves. It does not count them if sync is true, since an acknowledgement does not prove that
// the follower has synced.
func (s *Set) describeReplica(group uint32, sync bool) (c wire.Confirmation) {
	s.raftLoop.DoAndWait(func() {
		st, _ := s.raftLoop.Host().Status(group)
		if !st.Leads {
			c.Replicas = 1
			return
		}
		c.Leader = 1
		s.raftLoop.Host().Progress(group, func(follower raftgroup.Progress) {
			if !sync && follower.Match >= st.Applied {
				c.Replicas++
			}
		})
	})
	return c
}
