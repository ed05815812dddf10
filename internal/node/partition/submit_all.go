package partition

import "github.com/prakashpandey/vegadb/internal/base/invariants"

// SubmitAll is like Submit for a write to several partitions. parts must have one part per
// partition, in ascending order.
//
// On a single node, the write is atomic: either all parts are on disk or none, and readers that
// lock what they need of all partitions see all parts or none. If a check (command.AppendCheck) in
// any part does not hold, nothing is executed, and the error is ErrCheckFailed. If the node is
// Clustered, there must be only one part. Otherwise the error is ErrClustered.
func (w *Writer) SubmitAll(now int64, parts []Part) (pos uint64, err error) {
	return w.submitAll(now, parts, plainWrite)
}

// submitAll is SubmitAll for a plainWrite or a sideloadedWrite.
func (w *Writer) submitAll(now int64, parts []Part, kind writeKind) (pos uint64, err error) {
	for i := range parts {
		invariants.Check(i == 0 || parts[i-1].Partition.Number < parts[i].Partition.Number,
			"parts are in the order of their partitions")
		parts[i].lock = parts[i].Partition.lockForWrite()
	}
	var pending pendingCallbacks
	defer func() {
		for i := range parts {
			parts[i].lock.Unlock()
		}
		pending.run(w.set.Log)
	}()
	if err := w.admit(parts, kind); err != nil || len(parts) == 0 {
		return 0, err
	}
	if parts[0].Partition.Mode() != ModeStandalone { // so the node is Clustered, and this is the only part
		return 0, w.propose(&parts[0], now, false)
	}
	return w.writeAllStandalone(parts, now, &pending)
}
