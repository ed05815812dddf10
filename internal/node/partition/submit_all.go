package partition

import "github.com/prakashpandey/vegadb/internal/base/invariants"

// SubmitAll is like Submit for a write to several partitions. parts must have one part per
// partition, in ascending order.
//
// On a single node, the write is atomic: either all parts are on disk or none, and readers that
// lock what they need of all partitions see all parts or none. If a check (command.AppendCheck) in
// any part does not hold, nothing is executed, and the error is ErrCheckFailed. If the node is
// Clustered, each part is a write of its own.
func (w *Writer) SubmitAll(now int64, parts []Part) (pos uint64, err error) {
	return w.submitAll(now, parts, separateWrites)
}

// submitAll is SubmitAll for separateWrites or an atomicWrite.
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
	// Read this before admit does. If the node gets its first peer in between, the locked partitions are still
	// standalone. In the other order, an atomic write that was admitted for a single node could be divided.
	clustered := w.set.Clustered()
	if err := w.admit(parts, kind); err != nil || len(parts) == 0 {
		return 0, err
	}
	if clustered {
		return 0, w.submitEach(now, parts, &pending)
	}
	return w.writeAllStandalone(parts, now, &pending)
}

// submitEach submits admitted parts in a cluster, where each is a separate write. If a later part fails, only its
// own sink gets the error. The partitions are locked.
func (w *Writer) submitEach(now int64, parts []Part, pending *pendingCallbacks) error {
	for i := range parts {
		part := &parts[i]
		var err error
		if part.Partition.Mode() == ModeStandalone {
			_, err = w.writeStandalone(part, now, pending)
		} else {
			err = w.propose(part, now, false)
		}
		if err != nil && i == 0 {
			return err
		}
		if err != nil && part.Sink != nil { // the earlier parts are already submitted
			*pending = append(*pending, pendingCallback{waiter: part.Sink, err: err})
		}
	}
	return nil
}
