package partition

import (
	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// SubmitAll is like Submit for a write to several partitions. parts must have one part per
// partition, in ascending order.
//
// On a single node, the write is atomic: either all parts are on disk or none, and readers that
// lock what they need of all partitions see all parts or none. If a check (command.AppendCheck) in
// any part does not hold, nothing is executed, and the error is ErrCheckFailed. If the node is
// Clustered, each part is a write of its own.
func (w *Writer) SubmitAll(now int64, parts []Part) (pos uint64, err error) {
	return w.submitAll(now, parts, false)
}

// submitAll is SubmitAll. With atomically, it refuses a write that a cluster would have to divide.
func (w *Writer) submitAll(now int64, parts []Part, atomically bool) (pos uint64, err error) {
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
	if w.set.Clustered() {
		return 0, w.submitEach(now, parts, atomically, &pending)
	}
	if err := w.admit(parts); err != nil || len(parts) == 0 {
		return 0, err
	}
	return w.writeAllStandalone(parts, now, &pending)
}

// submitEach is submitAll for a node in a cluster, where each part is a separate write. If any part is not
// admitted, none is executed. If a part fails later, only its own sink gets the error. The partitions are locked.
func (w *Writer) submitEach(now int64, parts []Part, atomically bool, pending *pendingCallbacks) error {
	// A caller may have planned its write before the first peer joined. It must plan again then.
	for _, part := range parts {
		switch {
		case atomically && (len(parts) > 1 || part.Sink == nil || !part.Sink.Later()):
			return ErrClustered
		case part.Sink != nil && !part.Sink.Later():
			return ErrJoining
		}
	}
	if err := w.admit(parts); err != nil {
		return err
	}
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
