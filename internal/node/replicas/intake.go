package replicas

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// backlog is the memory that is reserved for the committed entries of one group, until they are applied.
type backlog struct {
	bytes int64
	upTo  uint64 // index of the last entry
}

// AdmitEntries implements that function of raftgroup.Environment, by the rules of memory.Intake.
func (s *Supervisor) AdmitEntries(group uint32, entries []*raftpb.Entry, commit uint64) int {
	intake := s.Partitions.Limiter.Intake
	catchingUp := entries[0].GetIndex() <= commit
	if !intake.Limited() || (!catchingUp && !intake.Outdated()) {
		return len(entries)
	}
	st, _ := s.Loop.Host().Status(group)
	p := s.Partitions.OfGroup(group)
	for i, e := range entries {
		isWrite := e.GetType() == raftpb.EntryNormal && len(e.Data) > 0
		if !isWrite || e.GetIndex() <= st.Commit {
			continue
		}
		growth := s.estimate(p, e.Data)
		if e.GetIndex() > commit {
			if growth.Adds && intake.AdmitUncommitted() != nil {
				return i
			}
			continue
		}
		if growth.Adds && intake.AdmitCommitted(growth.Least) != nil {
			return i
		}
		// A computed result is usually no larger than its sources. The factor is for the table's overhead.
		likely := 2 * max(int64(len(e.Data)), growth.Least, growth.Computed/command.StoreFactor)
		intake.Reserve(likely)
		if s.backlogs == nil {
			s.backlogs = map[uint32]backlog{}
		}
		s.backlogs[group] = backlog{s.backlogs[group].bytes + likely, e.GetIndex()}
	}
	return len(entries)
}

// estimate returns what the writes in a log entry would add to a partition.
func (s *Supervisor) estimate(p *partition.Partition, entry []byte) (sum command.Growth) {
	if encoded, ok := command.TransactionOf(entry); ok {
		message, _ := txn.Decode(encoded) // applying the entry reports an error
		prepare, ok := message.(*txn.Prepare)
		if !ok {
			return sum
		}
		entry = prepare.Body
	}
	for write := range command.Members(entry) {
		if p.Stalled() { // reading the table would block the loop
			sum.Adds = sum.Adds || s.Partitions.Commands.Grows(write)
			continue
		}
		g := s.Estimator.Estimate(p.Table, write, 0)
		sum.Adds = sum.Adds || g.Adds
		sum.Least += g.Least
		sum.Computed += g.Computed
	}
	return sum
}

// releaseBacklogs ends the reservations for entries that are applied, or that Raft has rejected.
func (s *Supervisor) releaseBacklogs() {
	for group, b := range s.backlogs {
		if st, here := s.Loop.Host().Status(group); !here || st.Halted || st.Applied >= min(b.upTo, st.Commit) {
			s.Partitions.Limiter.Intake.Reserve(-b.bytes)
			delete(s.backlogs, group)
		}
	}
}
