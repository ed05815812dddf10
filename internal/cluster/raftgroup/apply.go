package raftgroup

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/fifo"
)

// The last step of a replicated write (after send.go): the committed entry changes the Machine, on every
// replica, and the leader answers the client.
//
//	replica.applyCommitted    finds entries that are committed and not applied
//	Loop.apply                takes them from the host as a Batch, with their waiters
//	Batch.applyEntry          calls Machine.Apply, and then Waiter.Done
//	Host.Applied              reports it to Raft, and completes the reads that waited for these entries
//
// A write is acknowledged by the call of Waiter.Done in Batch.applyEntry. By then a majority of the voters has
// stored the entry, so every later leader has it. This replica has stored it too, because Raft hands out only
// such entries. And it is applied here, so the reply can contain its result, and the client's next read sees
// it. The only exception is a proposal that asks for less: see early.go.
//
// Followers apply the entry when a later message tells them the new commit index. No write waits for that.

// Batch is a sequence of committed entries of one group.
type Batch struct {
	r       *replica // only for the host
	machine Machine
	entries []*raftpb.Entry
	waiters []Waiter // one for each entry; nil: none

	// The outcome of Apply.
	applied, refused uint64 // entries with a waiter
	err              error
}

// applyQueue holds the committed entries of a group that are not applied yet.
type applyQueue struct {
	messages  fifo.Queue[*raftpb.Message] // from Raft, for its "apply thread"
	done      int                         // entries of the first message that are applied
	batch     Batch
	handedOut bool // the group is in Host.batches, or the caller has its batch
}

// remaining returns the entries of the first message that are not applied.
func (q *applyQueue) remaining() []*raftpb.Entry { return q.messages.Items()[0].GetEntries()[q.done:] }

// applying reports whether committed entries are being applied, or wait for that.
func (r *replica) applying() bool { return r.unapplied.messages.Len() > 0 }

// applyCommitted applies committed entries until none is left, or until the caller has to apply the next ones.
func (r *replica) applyCommitted(fx *Effects) error {
	q := &r.unapplied
	for r.applying() && !q.handedOut {
		var err error
		switch next := q.remaining()[0]; {
		case recordType(next) == RecordConf:
			err = r.applyConfiguration(next, fx)
		case r.c.Batches && !r.isExclusive(next):
			q.handedOut = true
			r.host.batches.Push(r)
		default:
			b := r.beginBatch(q.remaining()[:max(r.beforeExclusive(q.remaining()), 1)])
			b.Apply()
			err = r.endBatch()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isExclusive reports whether an entry changes the configuration, or has the trait Exclusive.
func (r *replica) isExclusive(e *raftpb.Entry) bool {
	if recordType(e) != RecordEntry {
		return recordType(e) == RecordConf
	}
	return r.host.traits(r.group, e.Data).Exclusive
}

// beforeExclusive returns the number of entries before the first exclusive one.
func (r *replica) beforeExclusive(entries []*raftpb.Entry) int {
	if at := slices.IndexFunc(entries, r.isExclusive); at >= 0 {
		return at
	}
	return len(entries)
}

// Most entries are applied in a microsecond, but a few take seconds, such as one that sorts a large list.
// Meanwhile the node must go on sending heartbeats. Otherwise the followers of all its groups would start
// elections.
//
// The usual remedy is a second goroutine that applies the entries. It would cost every write a wake-up, for the
// sake of a rare case. So the loop applies a batch itself, and a watchdog looks on. If the batch takes longer
// than maxApplyTime, the watchdog starts a new goroutine that takes the loop over. The old goroutine finishes
// its one batch, passes it back through Loop.applied, and ends.
//
// This needs no lock, because Batch.Apply uses nothing of the host: the batch has its own entries and waiters.
// A group has at most one batch, so its entries stay in order. The group goes on appending, voting and
// committing, and its further entries wait. Only entries that change the host itself cannot be in a batch: a
// new configuration, or an entry with the trait Exclusive. Work applies them, when all earlier ones are done.
//
// A group without RaftConfig.Batches has all its entries applied by Work, and so never concurrently.

// maxApplyTime is how long the entries of one batch may occupy the loop. It is also the time after which an iteration
// that has applied entries begins no further batch.
const maxApplyTime = 10 * time.Millisecond

// errTakenOver ends the iteration of a goroutine that is no longer the loop's. It must not use the loop any more.
var errTakenOver = errors.New("another goroutine runs the loop")

// apply applies batches until a time in ms, and reports whether there were any.
func (l *Loop) apply(until int64) (applied bool, err error) {
	for l.host.HasBatch() && !(l.hasApplied && l.NowMs() > until) {
		b := l.host.NextBatch()
		if b == nil {
			break
		}
		step := l.watchdog.Begin()
		b.Apply()
		if stillOwner := l.watchdog.End(step); !stillOwner {
			l.applied <- b
			return false, errTakenOver
		}
		if err := l.host.Applied(b); err != nil {
			return false, err
		}
		applied = true
		l.hasApplied = true
	}
	return applied, nil
}

// takeOver makes the calling goroutine the loop's. The watchdog calls it while a batch takes too long.
func (l *Loop) takeOver() {
	l.detached++
	l.host.counters.WorkerLongApplies++
	l.Wake()
	l.run()
}

// NextBatch returns entries to apply, or nil. Call Apply and then Applied.
func (h *Host) NextBatch() *Batch {
	for h.HasBatch() {
		if r := h.batches.Pop(); h.replicas[r.group] == r {
			rest := r.unapplied.remaining()
			return r.beginBatch(rest[:r.beforeExclusive(rest)])
		}
	}
	return nil
}

// HasBatch reports whether NextBatch may have something to return.
func (h *Host) HasBatch() bool { return h.batches.Len() > 0 }

func (r *replica) beginBatch(entries []*raftpb.Entry) *Batch {
	b := &r.unapplied.batch
	*b = Batch{r: r, machine: r.c.Machine, entries: entries, waiters: b.waiters[:0]}
	for _, e := range entries {
		b.waiters = append(b.waiters, r.proposals.take(e.GetIndex(), e.GetTerm()))
	}
	return b
}

// Apply applies the entries to the group's Machine, and notifies their waiters.
func (b *Batch) Apply() {
	for i, e := range b.entries {
		if err := b.applyEntry(e, b.waiters[i]); err != nil {
			b.err = fmt.Errorf("index %d: %w", e.GetIndex(), err)
			b.abandon(b.waiters[i:])
			return
		}
	}
}

func (b *Batch) applyEntry(e *raftpb.Entry, w Waiter) error {
	if recordType(e) == RecordEmpty {
		b.machine.Advance(e.GetIndex(), e.GetTerm(), nil)
		return nil
	}
	err := b.machine.Apply(e.GetIndex(), e.GetTerm(), e.Data, w)
	_, refused := err.(RefusedError)
	switch {
	case err != nil && !refused:
		return err
	case w == nil:
	case err != nil:
		b.refused++
		w.Failed(b.machine.Refusal(err))
	default:
		b.applied++
		w.Done()
	}
	return nil
}

// abandon fails the waiters of committed entries that this replica cannot apply. The outcome is
// unknown, because other replicas may apply them.
func (b *Batch) abandon(waiters []Waiter) {
	for _, w := range waiters {
		if w != nil {
			w.Failed(b.machine.Refusal(ErrUnknown))
		}
	}
}

// Applied completes a batch after Apply. Call Work next. After an error, stop.
func (h *Host) Applied(b *Batch) error {
	r := b.r
	r.unapplied.handedOut = false
	r.markDirty()
	return r.endBatch()
}

func (r *replica) endBatch() error {
	b := &r.unapplied.batch
	entries := b.entries
	b.entries = nil
	clear(b.waiters)
	r.host.counters.Applied += b.applied
	r.host.counters.Refused += b.refused
	if b.err != nil {
		return fmt.Errorf("group %d, %w", r.group, b.err)
	}
	return r.recordApplied(entries)
}

// recordApplied records that the next entries are applied.
func (r *replica) recordApplied(entries []*raftpb.Entry) error {
	q := &r.unapplied
	last := entries[len(entries)-1]
	r.setApplied(last.GetIndex(), last.GetTerm())
	q.done += len(entries)
	if len(q.remaining()) == 0 {
		q.done = 0
		for _, response := range q.messages.Pop().GetResponses() {
			if err := r.rn.Step(response); err != nil {
				return fmt.Errorf("group %d: %w", r.group, err)
			}
		}
	}
	r.reads.applied(r.applied)
	return nil
}

func (r *replica) setApplied(index, term uint64) {
	r.applied = index
	r.appliedTerm = term
	if r.c.History != nil {
		r.c.History.Refresh()
	}
	if r.c.Gate != nil {
		r.c.Gate.Applied(index)
	}
}
