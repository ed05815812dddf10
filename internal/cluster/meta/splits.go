package meta

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file records partition splits in the cluster's replicated state. Keys hash to 16,384 slots,
// and each partition owns a range of them. For example, if the only partition owns slots 0 to
// 16383, splitting it at 8192 leaves it with 0 to 8191 and creates partition 1 with 8192 to 16383.
//
// Each partition has a Placement, in which Target lists the replicas that its Raft group should
// have, and Actual lists the replicas that its leader last reported. The placement has converged
// when the two agree. A new partition's Actual is empty until its split completes.

// SplitFrom records the origin of a partition that was created by a split. It took over the slots
// of Partition from slot At onward.
type SplitFrom struct {
	Partition int
	At        uint16
}

// Split requests that a partition be split. The new partition is assigned the next partition number
// and the slots from At onward. Its group starts with the same replicas and replica IDs as the
// parent.
//
// The command only reserves the new placement. The split itself is an entry in the parent
// partition's log, which the parent's leader proposes when it sees the reservation. From the
// cluster's point of view, the split is complete when the new group's leader reports its
// configuration. Until then, neither partition's replicas move.
type Split struct {
	Partition int    `json:"partition"`
	At        uint16 `json:"at"`
}

func (c *Split) apply(s *State) (bool, Result) {
	child := len(s.Placements)
	if c.Partition < 0 || c.Partition >= child {
		return reject(Invalid, "there is no partition %d", c.Partition)
	}
	parent := &s.Placements[c.Partition]
	if !parent.Converged() || s.HasReservedSplit(c.Partition) {
		return reject(NotNow,
			"partition %d is moving or being split: try again when that has finished", c.Partition)
	}
	if len(parent.Target) < minSplitReplicas {
		return reject(NotNow, "partition %d has a single replica: it needs at least two to be split", c.Partition)
	}
	if child >= s.MaxPartitions() {
		return reject(LimitReached, "a cluster that began with %d partitions can have at most %d",
			s.initialPartitions(), child)
	}
	// The border must leave at least one slot on each side. The table includes reserved splits.
	if first, last := s.slots(true).Range(c.Partition); c.At <= first || c.At > last {
		return reject(Invalid, "partition %d covers slots %d to %d and cannot be split at %d",
			c.Partition, first, last, c.At)
	}
	s.Placements = append(slices.Clip(s.Placements), Placement{
		Target:   slices.Clone(parent.Target),
		Actual:   []Replica{},
		Revision: s.Index,
		NextID:   parent.NextID,
		From:     &SplitFrom{c.Partition, c.At},
	})
	return true, newResult(OK, "partition %d takes over the slots starting at %d", child, c.At)
}

// adoptIDs updates a new partition's target with the replica IDs that its group actually started
// with. They differ if one of the parent's corrupt replicas was replaced after the split was
// reserved. The target has to follow, because a node cannot hold both replicas.
func (s *State) adoptIDs(pl *Placement) {
	for i, r := range pl.Target {
		at := indexOnNode(pl.Actual, r.Node)
		if at >= 0 && pl.Actual[at].ID != r.ID {
			pl.Target = slices.Clone(pl.Target)
			pl.Target[i].ID = pl.Actual[at].ID
			pl.Revision = s.Index
		}
	}
}

// MaxPartitions returns the maximum number of partitions that this cluster can have.
func (s *State) MaxPartitions() int { return ring.MaxPartitionsFor(s.initialPartitions()) }

// minSplitReplicas is the number of replicas that a partition needs in order to be split. It is 2
// because the partitions on a node without peers have no Raft group that could carry out the split.
const minSplitReplicas = 2

// AwaitsSplit reports whether p belongs to a new partition whose split has been reserved but not
// yet completed.
func (p *Placement) AwaitsSplit() bool { return p.From != nil && len(p.Actual) == 0 }

// HasReservedSplit reports whether a split of the partition has been reserved but not yet
// completed.
func (s *State) HasReservedSplit(partition int) bool {
	return slices.ContainsFunc(s.Placements, func(p Placement) bool {
		return p.AwaitsSplit() && p.From.Partition == partition
	})
}

// initialPartitions returns the number of partitions that the cluster was created with.
func (s *State) initialPartitions() int {
	if n := slices.IndexFunc(s.Placements, func(p Placement) bool { return p.From != nil }); n >= 0 {
		return n
	}
	return len(s.Placements)
}

// Slots returns the table that maps slots to partitions. It reflects completed splits only.
func (s *State) Slots() *ring.Table { return s.slots(false) }

// slots builds the slot table. If reserved is true, it also includes splits that are only reserved.
func (s *State) slots(reserved bool) *ring.Table {
	initial := s.initialPartitions()
	firsts := ring.EvenFirsts(initial)
	for p := initial; p < len(s.Placements); p++ {
		if pl := &s.Placements[p]; reserved || !pl.AwaitsSplit() {
			// Earlier partitions that are still awaiting their split own no slots.
			firsts = append(firsts, slices.Repeat([]uint16{ring.NoSlots}, p-len(firsts))...)
			firsts = append(firsts, pl.From.At)
		}
	}
	t, _ := ring.FromFirsts(len(firsts), firsts) // already validated by Split.apply or Decode
	return t
}

// checkSplits replays the recorded splits and returns an error if any of them is invalid.
func (s *State) checkSplits() error {
	t := ring.Even(s.initialPartitions())
	for p := t.Len(); p < len(s.Placements); p++ {
		from := s.Placements[p].From
		if from == nil || from.Partition >= p || from.At >= ring.Slots || t.OfSlot(from.At) != from.Partition {
			return fmt.Errorf("partition %d was not split off from another one", p)
		}
		var err error
		if t, err = t.Split(from.At, p); err != nil {
			return err
		}
	}
	return nil
}
