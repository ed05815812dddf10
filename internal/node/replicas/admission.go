package replicas

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// This file keeps a follower from accepting more Raft entries than fit in its memory. The Raft loop
// calls AdmitEntries for every append from a leader, and the leader later resends any entries that
// were not admitted. An entry consumes table memory only when it is applied, so its estimated size
// is reserved until then.
//
// Committed and uncommitted entries are treated differently. A committed entry reaches a follower
// that is catching up, and is admitted only if its data fits. An uncommitted entry is normally
// admitted regardless of its size, because if a majority rejected it, it would block all later
// entries, including the deletions that could free memory.

// reservation is memory that is set aside for entries of one group that have been admitted but not
// yet applied.
type reservation struct {
	bytes int64
	upTo  uint64 // index of the last entry covered
}

// AdmitEntries implements raftgroup.Environment.AdmitEntries. It returns how many of the entries
// that a leader has sent fit in this follower's memory, following the rules of
// memory.FollowerAdmission. commit is the commit index that the leader sent with the entries, and
// delayed indicates that the append arrived late, so that commit may be stale. Memory for the
// admitted writes is reserved until they are applied.
func (s *Supervisor) AdmitEntries(group uint32, entries []*raftpb.Entry, commit uint64, delayed bool) int {
	admission := s.Partitions.Limiter.Follower
	if !admission.Limited() {
		return len(entries)
	}
	if delayed {
		// A delayed append may make the entries look uncommitted although the other replicas have
		// since committed them without regard to this node's memory. If it is dropped, Raft also
		// rejects the appends behind it, and the leader resends them all with its current commit
		// index.
		return 0
	}
	st, _ := s.Loop.Host().Status(group)
	catchingUp := entries[0].GetIndex() <= commit
	applyLags := st.Applied < st.Commit
	withinBudget := s.Partitions.Memory.Budget().Available() >= 0
	// A follower that is up to date and within its process's memory budget needs no per-entry
	// checks. Outdated means that some replica on this node cannot keep up with its leader.
	if !catchingUp && !applyLags && !admission.Outdated() && withinBudget {
		return len(entries)
	}
	p := s.Partitions.OfGroup(group)
	for i, e := range entries {
		isWrite := e.GetType() == raftpb.EntryNormal && len(e.Data) > 0
		if !isWrite || e.GetIndex() <= st.Commit {
			continue
		}
		growth, sized := s.estimate(p, e.Data)
		if !growth.Adds {
			continue
		}
		committed := e.GetIndex() <= commit
		// A committed entry is admitted based on its size, which is unknown for now. Stop here and
		// let the leader resend it.
		if committed && !sized {
			return i
		}
		var err error
		if committed {
			err = admission.AdmitCommitted(growth.Least)
		} else {
			err = admission.AdmitUncommitted(applyLags)
		}
		if err != nil {
			return i
		}
		// Computed is a worst-case bound for commands such as ZUNIONSTORE, which allows a result to
		// be StoreFactor times as large as its inputs. A result is usually no larger than its
		// inputs, so divide that factor out. The factor of 2 allows for the table's overhead.
		estimate := 2 * max(int64(len(e.Data)), growth.Least, growth.Computed/command.StoreFactor)
		s.reserve(group, reservation{estimate, e.GetIndex()})
	}
	return len(entries)
}

// maxReservations limits the number of reservations per group. Beyond that, new reservations are
// merged into the last one.
const maxReservations = 256

// reserve charges r to the memory limiter and adds it to the group's queue.
func (s *Supervisor) reserve(group uint32, r reservation) {
	s.Partitions.Limiter.Follower.Reserve(r.bytes)
	if s.reservations == nil {
		s.reservations = map[uint32][]reservation{}
	}
	queue := s.reservations[group]
	if len(queue) < maxReservations {
		s.reservations[group] = append(queue, r)
		return
	}
	last := &queue[len(queue)-1]
	last.bytes += r.bytes
	last.upTo = r.upTo
}

// estimate returns how much the writes in a log entry would grow a partition. sum.Adds reports
// whether they may add any data, sum.Least is the growth in bytes that is known in advance, and
// sum.Computed bounds the size of computed results.
//
// If the partition is busy applying a long entry, its table cannot be consulted. In that case sized
// is false and only sum.Adds is valid.
func (s *Supervisor) estimate(p *partition.Partition, entry []byte) (sum command.Growth, sized bool) {
	// In a cross-partition transaction, only the Prepare message carries writes.
	if encoded, ok := command.TransactionOf(entry); ok {
		message, _ := txn.Decode(encoded) // any error is reported when the entry is applied
		prepare, ok := message.(*txn.Prepare)
		if !ok {
			return sum, true
		}
		entry = prepare.Body
	}
	sized = true
	for write := range command.Members(entry) {
		if p.Stalled() { // reading the table would block the loop
			sum.Adds = sum.Adds || s.Partitions.Commands.Grows(write)
			sized = false
			continue
		}
		g := s.Estimator.Estimate(p.Table, write, 0)
		sum.Adds = sum.Adds || g.Adds
		sum.Least += g.Least
		sum.Computed += g.Computed
	}
	return sum, sized
}

// releaseReservations releases the reservations for entries that have been applied or that Raft has
// rejected.
func (s *Supervisor) releaseReservations() {
	for group, queue := range s.reservations {
		st, exists := s.Loop.Host().Status(group)
		stopped := !exists || st.Halted
		// Capping upTo at the commit index also releases reservations for entries that never
		// commit, once the replica has applied everything that is committed.
		for len(queue) > 0 && (stopped || st.Applied >= min(queue[0].upTo, st.Commit)) {
			s.Partitions.Limiter.Follower.Reserve(-queue[0].bytes)
			queue = queue[1:]
		}
		s.reservations[group] = queue
		if len(queue) == 0 {
			delete(s.reservations, group)
		}
	}
}
