package raftgroup

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/fifo"
)

// This file implements the last step of a replicated write, after send.go. Every replica applies
// the committed entry to its Machine, and the leader replies to the client.
//
//	replica.applyCommitted       finds entries that are committed but not yet applied
//	Loop.apply                   fetches them from the host as a CommittedBatch, with their waiters
//	CommittedBatch.applyEntry    calls Machine.Apply and then Waiter.Done
//	Host.Applied                 notifies Raft and completes the reads that were waiting for these entries
//
// The call to Waiter.Done in CommittedBatch.applyEntry is the point at which a write is
// acknowledged. By then a majority of the voters have stored the entry, so every future leader will
// have it. This replica has stored it too, because Raft only releases locally stored entries for
// application. The entry has also been applied locally, so the reply can include its result and the
// client's next read will observe it. The only exception is a proposal that opts for a weaker
// guarantee (see early.go).
//
// Followers apply the entry when a later message brings them the new commit index. Writes never
// wait for followers to apply.

// CommittedBatch is a run of consecutive committed entries from one group that are ready to be
// applied, together with their waiters. Obtain a batch from Host.NextBatch, call Apply, and return
// it with Host.Applied.
type CommittedBatch struct {
	r       *replica // used only by the host
	machine Machine
	entries []*raftpb.Entry
	waiters []Waiter // parallel to entries; nil for an entry without a waiter

	// Apply stores its outcome in these fields.
	applied, rejected uint64 // only entries with a waiter are counted
	err               error
}

// applyQueue holds a group's committed entries until they are applied.
type applyQueue struct {
	messages fifo.Queue[*raftpb.Message] // messages that Raft addressed to its apply thread
	done     int                         // number of applied entries in the first message
	batch    CommittedBatch
	// handedOut is set while the group is queued in Host.batches or the caller is applying its
	// batch.
	handedOut bool
}

// remaining returns the unapplied entries in the first queued message.
func (q *applyQueue) remaining() []*raftpb.Entry { return q.messages.Items()[0].GetEntries()[q.done:] }

// applying reports whether any committed entries are being applied or are waiting to be applied.
func (r *replica) applying() bool { return r.unapplied.messages.Len() > 0 }

// applyCommitted applies committed entries until the queue is empty, or until it reaches entries
// that the caller must apply as a CommittedBatch.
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
			// Apply inline, either the entries before the next exclusive entry or, if that entry
			// comes first, the exclusive entry alone.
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

// isExclusive reports whether e must be applied by the host itself, because it is a configuration
// change or has the Exclusive trait.
func (r *replica) isExclusive(e *raftpb.Entry) bool {
	if recordType(e) != RecordEntry {
		return recordType(e) == RecordConf
	}
	return r.host.traits(r.group, e.Data).Exclusive
}

// beforeExclusive returns the number of entries that precede the first exclusive entry.
func (r *replica) beforeExclusive(entries []*raftpb.Entry) int {
	if at := slices.IndexFunc(entries, r.isExclusive); at >= 0 {
		return at
	}
	return len(entries)
}

// Most entries apply in about a microsecond, but a few take seconds, such as a command that sorts a
// large list. The node must keep sending heartbeats during that time, or the followers in all of
// its groups would start elections.
//
// The usual solution is a separate apply goroutine, but that would add a goroutine wake-up to every
// write in order to handle a rare case. Instead, the loop applies each batch itself under the
// supervision of a watchdog. If a batch takes longer than maxApplyTime, the watchdog starts a new
// goroutine that takes over the loop. The old goroutine finishes its batch, returns it through
// Loop.applied, and exits.
//
// No lock is needed, because CommittedBatch.Apply touches only the batch's own entries and waiters,
// never the host. Each group has at most one outstanding batch, so its entries are applied in
// order. While a batch is outstanding, the group continues to append, vote and commit, and newly
// committed entries queue up behind it. Entries that modify the host itself (configuration changes
// and entries with Traits.Exclusive) are never part of a batch. Host.Work applies them once all
// earlier entries are done.
//
// If RaftConfig.Batches is not set, Host.Work applies all of the group's entries, so they never run
// concurrently with the host.

// maxApplyTime is how long one batch of committed entries may block the loop. In addition, an
// iteration that has already applied entries does not start another batch after it has run for this
// long.
const maxApplyTime = 10 * time.Millisecond

// errTakenOver aborts the iteration of a goroutine that the watchdog has replaced. That goroutine
// must not access the loop again.
var errTakenOver = errors.New("another goroutine has taken over the loop")

// apply applies batches of committed entries until none are left or deadlineMs has passed, and
// reports whether it applied any. The first batch of an iteration is applied regardless of the
// deadline. If the watchdog replaced this goroutine during a batch, apply returns errTakenOver.
func (l *Loop) apply(deadlineMs int64) (applied bool, err error) {
	for l.host.HasBatch() && !(l.hasApplied && l.NowMs() > deadlineMs) {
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

// takeOver continues running the loop on the calling goroutine. The watchdog calls it when a batch
// takes too long to apply.
func (l *Loop) takeOver() {
	l.detached++
	l.host.counters.WorkerLongApplies++
	l.Wake()
	l.run()
}

// NextBatch returns the next batch of committed entries, or nil if there is none. The caller must
// call Apply on the batch and then pass it to Applied.
func (h *Host) NextBatch() *CommittedBatch {
	for h.HasBatch() {
		// Skip a replica that was removed from the host after it was queued.
		if r := h.batches.Pop(); h.replicas[r.group] == r {
			rest := r.unapplied.remaining()
			return r.beginBatch(rest[:r.beforeExclusive(rest)])
		}
	}
	return nil
}

// HasBatch reports whether NextBatch might return a batch.
func (h *Host) HasBatch() bool { return h.batches.Len() > 0 }

// beginBatch pairs entries with the waiters of their proposals. It reuses the group's single
// CommittedBatch, so the previous batch must have ended.
func (r *replica) beginBatch(entries []*raftpb.Entry) *CommittedBatch {
	b := &r.unapplied.batch
	*b = CommittedBatch{r: r, machine: r.c.Machine, entries: entries, waiters: b.waiters[:0]}
	for _, e := range entries {
		b.waiters = append(b.waiters, r.proposals.take(e.GetIndex(), e.GetTerm()))
	}
	return b
}

// Apply applies the entries to the group's Machine and notifies their waiters.
func (b *CommittedBatch) Apply() {
	for i, e := range b.entries {
		if err := b.applyEntry(e, b.waiters[i]); err != nil {
			b.err = fmt.Errorf("index %d: %w", e.GetIndex(), err)
			b.abandon(b.waiters[i:])
			return
		}
	}
}

// applyEntry applies e and notifies its waiter w, which may be nil. A RejectedError from the
// Machine goes only to the waiter. Any other error is returned, and stops the host.
func (b *CommittedBatch) applyEntry(e *raftpb.Entry, w Waiter) error {
	// An empty entry, such as the one that a new leader appends, only advances the applied index.
	if recordType(e) == RecordEmpty {
		b.machine.Advance(e.GetIndex(), e.GetTerm(), nil)
		return nil
	}
	err := b.machine.Apply(e.GetIndex(), e.GetTerm(), e.Data, w)
	_, rejected := err.(RejectedError)
	switch {
	case err != nil && !rejected:
		return err
	case w == nil:
	case err != nil:
		b.rejected++
		w.Failed(b.machine.ClientError(err))
	default:
		b.applied++
		w.Done()
	}
	return nil
}

// abandon fails the waiters of committed entries that this replica cannot apply. They receive
// ErrUnknown, because other replicas may still apply the entries.
func (b *CommittedBatch) abandon(waiters []Waiter) {
	for _, w := range waiters {
		if w != nil {
			w.Failed(b.machine.ClientError(ErrUnknown))
		}
	}
}

// Applied completes a batch after its Apply method has returned. The caller must call Work next, or
// stop using the host if Applied returns an error.
func (h *Host) Applied(b *CommittedBatch) error {
	r := b.r
	r.unapplied.handedOut = false
	r.markDirty()
	return r.endBatch()
}

// endBatch records the outcome of the batch that was just applied. It returns the error that
// interrupted the batch, if any.
func (r *replica) endBatch() error {
	b := &r.unapplied.batch
	entries := b.entries
	b.entries = nil
	clear(b.waiters)
	r.host.counters.Applied += b.applied
	r.host.counters.Rejected += b.rejected
	if b.err != nil {
		return fmt.Errorf("group %d, %w", r.group, b.err)
	}
	return r.recordApplied(entries)
}

// recordApplied advances the applied index past entries, which must be at the front of the apply
// queue. It notifies Raft once a whole message has been applied, and completes the reads that were
// waiting for these entries.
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

// setApplied sets the applied index and term, and notifies the group's History and Gate.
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
