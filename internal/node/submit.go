package node

import (
	"bytes"
	"errors"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Partition returns the partition of key.
func (n *Node) Partition(key []byte) *Partition {
	return n.partitions[n.slots.Load().Of(key)]
}

// largeEntry is the size from which an entry is copied before a lock is taken.
const largeEntry = 1 << 20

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
func (n *Node) Submit(p *Partition, now int64, entry []byte, sink Waiter) (pos uint64, err error) {
	var pending pendingCallbacks
	defer pending.run(&n.solo) // after the lock is released
	large := len(entry) >= largeEntry && p.mode.Load() == modeRaft && p.reading.Leads()
	if large { // other writes must not wait while 64 MiB are copied
		entry = bytes.Clone(entry)
	}
	defer p.lockWrites().Unlock()
	if err := n.admit(); err != nil {
		return 0, err
	}
	var parts [1]Part // a literal would be copied here, which stalls the processor
	part := &parts[0]
	part.Partition = p
	part.Entry, part.Sink = entry, sink
	if err := part.checkStandby(); err != nil {
		return 0, err
	}
	if p.hold != nil {
		return 0, p.hold.refuseWrite()
	}
	if p.mode.Load() != modeSolo {
		return 0, n.requests.propose(p, now, entry, large, sink)
	}
	if err := n.admitToMemory(parts[:]); err != nil {
		return 0, err
	}
	return n.solo.write(part, now, &pending)
}

// FlushProposals lets the Raft groups begin with the entries that were submitted with a StreamWaiter.
// Otherwise these may wait until the next tick.
func (n *Node) FlushProposals() {
	if n.cluster != nil {
		n.cluster.loop.Flush()
	}
}

// Part is the part of a write for one partition.
type Part struct {
	Partition *Partition
	Entry     []byte // each part needs its own, because each gets its own time stamp
	Sink      Waiter
	Hold      *Hold       // if it is no longer valid, the error is ErrCheckFailed; may be nil
	Replayed  bool        // it comes from the source of a standby
	own       bool        // an internal entry that helps to free space: it may use the log's reserve
	lock      *sync.Mutex // locked by submitAll
}

// ErrCheckFailed means that a write to several partitions was not executed, because a check in it failed.
var ErrCheckFailed = errors.New("a key has changed")

// SubmitAll is like Submit for a write to several partitions. parts must have one part per
// partition, in ascending order.
//
// On a single node, the write is atomic: either all parts are on disk or none, and readers that
// lock what they need of all partitions see all parts or none. If a check (command.AppendCheck) in
// any part does not hold, nothing is executed, and the error is ErrCheckFailed. If the node is
// Clustered, each part is a write of its own.
func (n *Node) SubmitAll(now int64, parts []Part) (pos uint64, err error) {
	return n.submitAll(now, parts, false)
}

// submitAll is SubmitAll. With alone, it refuses the write if the node is Clustered.
func (n *Node) submitAll(now int64, parts []Part, alone bool) (pos uint64, err error) {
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
		pending.run(&n.solo)
	}()
	if err := n.admit(); err != nil || len(parts) == 0 {
		return 0, err
	}
	if err := parts[0].checkStandby(); err != nil {
		return 0, err
	}
	if err := checkHolds(parts); err != nil {
		return 0, err
	}
	if n.clustered.Load() {
		if alone && (len(parts) > 1 || parts[0].Sink == nil || !parts[0].Sink.Later()) {
			return 0, ErrClustered
		}
		return n.submitEach(now, parts, &pending)
	}
	if err := n.admitToMemory(parts); err != nil {
		return 0, err
	}
	return n.solo.writeAll(parts, now, &pending)
}

// admit refuses entries when the node cannot accept any. The caller holds a partition's lock. Close first
// sets the node to not ready, then takes these locks, then removes the tables.
func (n *Node) admit() error {
	if !n.ready.Load() {
		return wal.ErrClosed
	}
	if n.cluster != nil && n.cluster.own.AddressClaimed() {
		return ErrAddressClaimed
	}
	return nil
}

// FlushLog starts to make the log safe up to pos, which Submit or a read (Partition.Found) has
// returned. Sessions call it once for a batch of requests, before they reply. With fsync always, it
// wakes the log and returns: Safe reports the result, and NotifyDurable waits for it. With the
// other policies, FlushLog itself passes the log's buffer to the operating system, so that a killed
// process loses no acknowledged write.
//
// After an error, which was reported as fatal, no reply may be sent.
func (n *Node) FlushLog(pos uint64) error { return n.solo.flush(pos) }

// Safe reports whether the log is as safe up to pos as the fsync policy promises, so that replies
// may depend on it: durable with always, and passed to the operating system with the other policies.
func (n *Node) Safe(pos uint64) bool { return n.solo.safe(pos) }

// SyncHere makes everything in the log durable in the caller's goroutine, which can be cheaper than
// FlushLog. It returns false at once if the log's own goroutine is at work. It is for fsync always.
func (n *Node) SyncHere() bool { return n.log.SyncHere() }

// SyncTime returns how long a sync of the log usually takes.
func (n *Node) SyncTime() time.Duration { return n.log.SyncTime() }

// NotifyDurable calls f on a goroutine of the log when the log is durable up to pos. It is for writes that
// need more durability than the fsync policy. It needs a log.
func (n *Node) NotifyDurable(pos uint64, f func()) { n.log.NotifyDurable(pos, f) }

// Persistent reports whether the node stores its data on disk.
func (n *Node) Persistent() bool { return n.dir != nil }

// Outcome returns the result of a session's write with command.AppendOnce if p has executed it, or
// SessionExpired if p can no longer tell. isNew is true if the write may be executed.
func (n *Node) Outcome(p *Partition, id command.Session) (r command.Result, isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, isNew = p.group.Outcome(id)
	if isNew && !n.clustered.Load() { // a refused entry does not reach the log, so it does not advance its time
		r, isNew = p.group.OutcomeAt(id, n.Now())
	}
	r.Bytes = bytes.Clone(r.Bytes)
	return r, isNew
}

// HasRoom reports whether p can store a reply of this many bytes for a write with command.AppendOnce.
// If not, it advances the log time of p, so that the replies of dead clients are dropped soon.
func (n *Node) HasRoom(p *Partition, id command.Session, bytes int) bool {
	p.mu.Lock()
	ok := p.group.HasRoom(id, bytes, p.clients.Budget(id))
	p.mu.Unlock()
	if !ok {
		_, _ = n.Submit(p, n.Now(), command.AppendClock(command.Begin(nil)), nil) // the next attempt tries again
	}
	return ok
}

// checkStandby returns an error unless an entry fits the cluster's role. It always allows the node's own entries,
// which have no sink, because they change only what has expired.
func (part *Part) checkStandby() error {
	s := part.Partition.standby
	if !s.On() && !part.Replayed {
		return nil
	}
	if _, watches := command.WatchOf(part.Entry); watches || part.Sink == nil {
		return nil
	}
	return s.Admit(part.Replayed)
}
