package partition

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
)

// StartRaft makes p a replica of a Raft group, with the state that it has now. Of start, it uses Hard, Entries,
// OnDisk, Diverged, Parent and Campaign. onSplit is called after each entry that has split p. Call StartRaft on the
// Raft loop, or before that runs.
func (p *Partition) StartRaft(start raftgroup.RaftConfig, onSplit func(*Partition, *fork.Fork)) error {
	p.mu.Lock()
	st := p.group.State()
	conf := p.group.Configuration()
	logTime := statemachine.LogTime(p.group.Timestamp())
	p.batch.update(p.group)
	p.mu.Unlock()
	p.raft.Start(st.Index, conf, logTime)
	p.raft.shared.Now = p.set.Now
	p.SetMode(ModeRaft)
	m := &machine{p, onSplit}
	start.Group = p.group.ID()
	start.Conf = conf
	start.Applied = st.Index
	start.AppliedTerm = st.Term
	start.Machine = m
	start.Reads = &p.raft.shared
	start.Batches = true
	start.History = &history{p, p.Lineage()}
	start.Gate = statemachine.NewGate(p.set.Commands, &p.batch.PublishedLocks)
	start.Packer = statemachine.NewPacker(statemachine.PackerConfig{
		LogTime:     m.logTime,
		TimestampAt: entryTimestampAt,
		Timeline:    p.set.Timeline,
		SharedBytes: p.set.SharedBytes,
		Commands:    p.set.Commands,
		Refusal:     m.Refusal,
	})
	if slices.Equal(conf.Voters, []uint64{start.Hard.Replica}) && !conf.Joint() {
		start.Campaign = true // the only voter need not wait for an election timeout
	}
	return p.set.raftLoop.Host().Add(start)
}

// history is the raftgroup.History of a partition. It keeps a copy of the lineage, because a long entry holds p.mu.
type history struct {
	p       *Partition
	lineage changelog.Lineage
}

func (h *history) Refresh()        { h.lineage = h.p.Lineage() }
func (h *history) Summary() []byte { return h.lineage.Append(nil) }

func (h *history) Contradicts(summary []byte, applied uint64) bool {
	return h.lineage.Contradicts(changelog.DecodeLineage(summary), applied)
}

// entryTimestampAt is the position of the log time in an entry of package command.
const entryTimestampAt = 8
