package dataset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// Writes collects the ops (the individual operations of a log entry) that will be committed
// together, grouped by partition. Partitions without ops are omitted.
type Writes []PartitionWrites

// PartitionWrites holds the encoded ops for one partition, without an entry header.
type PartitionWrites struct {
	Partition *partition.Partition
	Ops       []byte
	Count     int
	now       int64 // time of the last op; see AddAt
}

// Of returns the ops for p, or nil if there are none.
func (w Writes) Of(p *partition.Partition) *PartitionWrites {
	for i := range w {
		if w[i].Partition == p {
			return &w[i]
		}
	}
	return nil
}

// AddAt appends an op for p that must execute at the time now, in Unix milliseconds. Whenever now
// differs from the time of the previous op, AddAt first inserts an op that sets the time. If every
// call passes 0, the ops execute at the time of their commit.
func (w *Writes) AddAt(p *partition.Partition, op []byte, now int64) {
	dst := w.Of(p)
	if dst == nil {
		*w = append(*w, PartitionWrites{Partition: p})
		dst = &(*w)[len(*w)-1]
	}
	if dst.now != now {
		dst.Ops = command.AppendTime(dst.Ops, now)
		dst.now = now
		dst.Count++
	}
	dst.Ops = append(dst.Ops, op...)
	dst.Count++
}
