package partition

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Writer executes the writes to the partitions of a Set. Its methods are safe for concurrent use.
type Writer struct {
	set        *Set
	standalone standaloneWriter

	busy, noSpace atomic.Uint64 // see Refused
}

// LargeEntryBytes is the size from which an entry is copied before a lock is taken.
const LargeEntryBytes = 1 << 20

// Submit gives an entry (encoded by package command) its place in the order of partition p and writes it to
// the log. now is the node's time, see Now.
//
// On a single node, the entry is applied at once, and sink gets its results before Submit returns.
// The caller calls FlushLog when its batch is complete, and sends no reply that depends on the write
// before it is Safe(pos). If the node is Clustered, Submit copies entry. sink gets the results and
// Done, or Failed, later; pos is 0.
//
// After an error (wal.ErrBusy, wal.ErrNoSpace, wal.ErrTooLarge, wal.ErrClosed, memory.ErrLimit) the
// write was not executed and will not be. If the log or the node has failed, Submit returns that
// error: the process is about to end.
func (w *Writer) Submit(p *Partition, now int64, entry []byte, sink Waiter) (pos uint64, err error) {
	var pending pendingCallbacks
	defer pending.run(w.set.Log) // after the lock is released
	large := len(entry) >= LargeEntryBytes && p.Mode() == ModeRaft && p.raft.Leads()
	if large { // other writes must not wait while 64 MiB are copied
		entry = bytes.Clone(entry)
	}
	var parts [1]Part // a literal would be copied here, which stalls the processor
	part := &parts[0]
	part.Partition = p
	part.Entry, part.Sink = entry, sink

	defer p.lockWrites().Unlock()
	if err := w.admit(parts[:]); err != nil {
		return 0, err
	}
	if p.Mode() == ModeStandalone {
		return w.standalone.write(part, now, &pending)
	}
	return 0, w.propose(part, now, large)
}

// FlushProposals lets the Raft groups begin with the entries that were submitted with a StreamWaiter.
// Otherwise these may wait until the next tick.
func (w *Writer) FlushProposals() {
	if loop := w.set.raftLoop; loop != nil {
		loop.Flush()
	}
}

// Part is the part of a write for one partition.
type Part struct {
	Partition *Partition
	Entry     []byte // each part needs its own, because each gets its own time stamp
	Sink      Waiter
	Hold      *Hold // if it is no longer valid, the error is ErrCheckFailed; may be nil
	Replayed  bool  // it comes from the source of a standby
	// Internal marks an entry of the node itself, such as an eviction. It may use the log's reserve, because it
	// helps to free space, and it does not wait for a Hold.
	Internal bool
	lock     *sync.Mutex // locked by submitAll
}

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
		parts[i].lock = parts[i].Partition.lockWrites()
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
	return w.standalone.writeAll(parts, now, &pending)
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
			return wal.ErrBusy
		}
	}
	if err := w.admit(parts); err != nil {
		return err
	}
	for i := range parts {
		part := &parts[i]
		var err error
		if part.Partition.Mode() == ModeStandalone {
			_, err = w.standalone.write(part, now, pending)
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
