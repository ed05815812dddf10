package meta

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// SplitFrom is the origin of a partition: it got the slots of Partition from slot At on.
type SplitFrom struct {
	Partition int
	At        uint16
}

// Split is the request to split a partition. The new one gets the next number, and the slots from
// At on. Its group begins with the replicas of the old one, under the same ids.
//
// The command only reserves the placement. The split itself is an entry in the log of the old
// partition, which its leader proposes when it sees the new placement. The split is complete for
// the cluster when the new group's leader reports its configuration. Until then, the replicas of
// both partitions do not move.
type Split struct {
	Partition int    `json:"partition"`
	At        uint16 `json:"at"`
}

func (c *Split) apply(s *State) (bool, Result) {
	into := len(s.Placements)
	if c.Partition < 0 || c.Partition >= into {
		return refuse(Invalid, "there is no partition %d", c.Partition)
	}
	from := &s.Placements[c.Partition]
	if !from.Converged() || s.HasReservedSplit(c.Partition) {
		return refuse(NotNow,
			"partition %d is moving or being split: try again when that has ended", c.Partition)
	}
	if len(from.Target) < minSplitReplicas {
		return refuse(NotNow, "partition %d has a single replica: it can be split when it has more", c.Partition)
	}
	if into >= s.MaxPartitions() {
		return refuse(LimitReached, "a cluster that began with %d partitions can have at most %d",
			s.initialPartitions(), into)
	}
	if first, last := s.slots(true).Range(c.Partition); c.At <= first || c.At > last {
		return refuse(Invalid, "partition %d has the slots %d to %d and cannot be split at %d",
			c.Partition, first, last, c.At)
	}
	s.Placements = append(slices.Clip(s.Placements), Placement{
		Target:   slices.Clone(from.Target),
		Actual:   []Replica{},
		Revision: s.Index,
		NextID:   from.NextID,
		From:     &SplitFrom{c.Partition, c.At},
	})
	return true, newResult(OK, "partition %d gets the slots from %d on", into, c.At)
}

// adoptIDs gives the target of a new partition the ids with which its group has begun. They differ if a
// damaged replica of the parent was replaced after the reservation. A node cannot have both replicas.
func (s *State) adoptIDs(pl *Placement) {
	for i, wanted := range pl.Target {
		at := indexOnNode(pl.Actual, wanted.Node)
		if at >= 0 && pl.Actual[at].ID != wanted.ID {
			pl.Target = slices.Clone(pl.Target)
			pl.Target[i].ID = pl.Actual[at].ID
			pl.Revision = s.Index
		}
	}
}

// MaxPartitions returns the most partitions that the cluster can have.
func (s *State) MaxPartitions() int { return ring.MaxPartitionsFor(s.initialPartitions()) }

// minSplitReplicas is 2, because the partitions of a node without peers have no Raft group that could split.
const minSplitReplicas = 2

// AwaitsSplit reports whether this is the placement of a new partition whose split has not happened yet.
func (p *Placement) AwaitsSplit() bool { return p.From != nil && len(p.Actual) == 0 }

// HasReservedSplit reports whether a split of a partition is reserved, and has not happened yet.
func (s *State) HasReservedSplit(partition int) bool {
	return slices.ContainsFunc(s.Placements, func(p Placement) bool {
		return p.AwaitsSplit() && p.From.Partition == partition
	})
}

// initialPartitions returns the number of partitions with which the cluster began.
func (s *State) initialPartitions() int {
	if n := slices.IndexFunc(s.Placements, func(p Placement) bool { return p.From != nil }); n >= 0 {
		return n
	}
	return len(s.Placements)
}

// Slots returns the slots of the partitions, after all splits that have happened.
func (s *State) Slots() *ring.Table { return s.slots(false) }

func (s *State) slots(reserved bool) *ring.Table {
	founding := s.initialPartitions()
	firsts := ring.EvenFirsts(founding)
	for p := founding; p < len(s.Placements); p++ {
		if pl := &s.Placements[p]; reserved || !pl.AwaitsSplit() {
			firsts = append(firsts, slices.Repeat([]uint16{ring.NoSlots}, p-len(firsts))...)
			firsts = append(firsts, pl.From.At)
		}
	}
	t, _ := ring.FromFirsts(len(firsts), firsts) // checked when the command was applied or the state was read
	return t
}

// checkSplits returns an error if a split is not possible.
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
