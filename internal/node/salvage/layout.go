package salvage

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
)

// Layout records, for each partition, the split that created it. A split of partition P at slot At
// leaves the lower slots with P, and moves slot At and all of P's higher slots to a new partition.
// The entries for the cluster's initial partitions are nil. For example:
//
//	Layout{nil, {Partition: 0, At: 8000}, {Partition: 1, At: 12000}}
//
// Here partition 0 began with all slots and now owns those below 8000, partition 1 owns 8000 to
// 11999, and partition 2 owns the rest.
//
// When a cluster is salvaged from its surviving data directories, each directory may know of only
// some of the splits. The Layout combines them to determine which slots belong to which partition.
type Layout []*meta.SplitFrom

// layoutOf merges the splits that are recorded in all directories. founding is the cluster's
// initial number of partitions. A directory has two sources: the splits that its partition replicas
// have applied, and the placements in its copy of the cluster's metadata (the meta state), which
// also lists splits that are only planned.
func layoutOf(founding int, dirs []*Directory) (Layout, error) {
	l := make(Layout, ring.MaxPartitionsFor(founding))
	count := founding
	var err error
	record := func(d *Directory, into int, from meta.SplitFrom) {
		if l[into] != nil && *l[into] != from {
			err = fmt.Errorf("%s contradicts an earlier directory about the slots of partition %d: omit "+
				"one of the two directories", d.Path, into)
		}
		l[into] = &from
	}
	for _, d := range dirs {
		for _, c := range d.Partitions {
			count = max(count, c.Partition+1)
			for _, split := range c.Splits {
				record(d, split.Into, meta.SplitFrom{Partition: c.Partition, At: split.At})
				count = max(count, split.Into+1)
			}
		}
		if d.Meta == nil || d.Meta.Committed.Meta == nil {
			continue
		}
		for i, placement := range d.Meta.Committed.Meta.Placements {
			if placement.From != nil {
				record(d, i, *placement.From)
			}
			// A partition whose split is only planned does not count, unless a copy has applied
			// that split.
			if !placement.AwaitsSplit() {
				count = max(count, i+1)
			}
		}
	}
	return l[:count], err
}

// complete fills in the splits that are recorded only in newest, the most recent meta state, which
// may be nil. It returns the resulting assignment of slots to partitions.
func (l Layout) complete(founding int, newest *meta.State) (slots *ring.Table, err error) {
	slots = ring.Even(founding)
	for i := founding; i < len(l) && err == nil; i++ {
		if l[i] == nil && newest != nil && i < len(newest.Placements) {
			l[i] = newest.Placements[i].From
		}
		if l[i] == nil {
			return nil, fmt.Errorf("no directory records the slots of partition %d: add another "+
				"node's data directory", i)
		}
		slots, err = slots.Split(l[i].At, i)
	}
	return slots, err
}

// SplitsOf returns the splits that a partition has undergone, oldest first.
func (l Layout) SplitsOf(partition int) (splits []command.Split) {
	for into, from := range l {
		if from != nil && from.Partition == partition {
			splits = append(splits, command.Split{At: from.At, Into: into})
		}
	}
	return splits
}

// covers reports whether the surviving replica c contains the slots of a partition, either as a
// replica of that partition or as a replica of an ancestor that has not applied the split. In the
// example for Layout, a replica of partition 0 that has applied no splits covers all three
// partitions. Once it has applied the split at 8000, it covers only partition 0.
func (l Layout) covers(c *Copy, partition int) bool {
	// Walk up the partition's ancestors. If c has applied a split on the way, it has given these
	// slots away.
	for partition != c.Partition {
		from := l[partition]
		if from == nil || slices.Contains(c.Splits, command.Split{At: from.At, Into: partition}) {
			return false
		}
		partition = from.Partition
	}
	return true
}
