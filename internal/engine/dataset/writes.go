package dataset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// Writes collects the ops of a commit for each partition that has any.
type Writes []PartitionWrites

// PartitionWrites are the ops for one partition, without the header of an entry.
type PartitionWrites struct {
	Partition *partition.Partition
	Ops       []byte
	Count     int
	now       int64 // see AddAt
}

// Of returns the ops for a partition, or nil if there are none.
func (w Writes) Of(p *partition.Partition) *PartitionWrites {
	for i := range w {
		if w[i].Partition == p {
			return &w[i]
		}
	}
	return nil
}

// AddAt adds an op with its time in unix ms. If all calls pass 0, the ops get the time of their commit.
func (w *Writes) AddAt(p *partition.Partition, op []byte, now int64) {
	to := w.Of(p)
	if to == nil {
		*w = append(*w, PartitionWrites{Partition: p})
		to = &(*w)[len(*w)-1]
	}
	if to.now != now {
		to.Ops = command.AppendTime(to.Ops, now)
		to.now = now
		to.Count++
	}
	to.Ops = append(to.Ops, op...)
	to.Count++
}
