package dataset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// Writes collects the writes of a script or transaction until they are committed together. Each
// write is an op, a single operation in its binary log encoding. The ops are grouped by partition
// (shard of the keyspace), because the commit builds a separate log entry for each partition.
// Partitions without ops are omitted.
type Writes []PartitionWrites

// PartitionWrites holds the ops for one partition. Ops is their concatenated encoding, without an
// entry header, and Count is their number.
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

// AddAt appends an op for p that must execute at the time now, in Unix milliseconds. The time
// matters because it determines which keys the op sees as expired. If every call passes 0, the ops
// execute at the time of their commit. Explicit times are used to replay another cluster's writes
// as they originally ran.
//
// Whenever now differs from the time of the previous op, AddAt first inserts an op that sets the
// time. For example, adding a and b at time 100 and c at time 105 produces five ops:
//
//	[time 100] [a] [b] [time 105] [c]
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
