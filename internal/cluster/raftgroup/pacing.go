package raftgroup

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/fifo"
)

// This file implements commit pacing, which makes a few concurrent writers share each commit.
//
// A commit costs several messages and an fsync on each replica, however many writes it carries. A
// dozen clients that each wait for one write at a time would normally keep several small commits in
// flight. A leader that sees this pattern alternates between two kinds of waiting instead:
//
//  1. While a commit is in progress, new proposals stay in the group's queue.
//  2. Once the commit is done, they stay there until the writers that were just answered have sent
//     their next writes. Otherwise, the first writer to return would start a commit of its own.
//
// Both waits normally end with an event. Their deadlines matter only if the commit is slow or the
// writers do not return, and pacing is suspended for longer and longer if that keeps happening.
// Pacing starts only when three batches of proposals overlap, which a client that waits for its
// replies does not cause alone, and only if the followers are near (see distance.go).
// testdata/traces/12-pacing.txt shows an example, and docs/design/replication.md has the measurements.
//
// Pacing delays only proposals that Raft has not seen, so it cannot affect safety.

const (
	// Larger batches gain little from growing further, and are faster if they overlap.
	maxPacedWrites = 64
	maxPacedBytes  = 64 << 10

	// A commit is awaited for at most maxPacedWait. Its writers are awaited for writerWaitFactor
	// times as long as the commit took, because a busy machine slows both down alike.
	maxPacedWait     = 25 * time.Millisecond
	writerWaitFactor = 2

	// Each missed deadline adds one to the penalty, and each successful wait subtracts one. From
	// minPausePenalty on, a miss suspends pacing for 2^penalty ms.
	minPausePenalty = 4
	maxPenalty      = 11
	// exemptTime is how long pacing is suspended after a proposal that must not be delayed.
	exemptTime = time.Second
)

// pacer decides when a leader passes its queued proposals to Raft. Its times are those of
// Host.precise.
type pacer struct {
	batches  fifo.Queue[proposedBatch] // proposed but not yet applied, oldest first
	inFlight int                       // number of proposals in batches

	phase      pacingPhase
	began      time.Duration // when the latest commit started
	deadline   time.Duration // of the current phase
	commitTime time.Duration // moving average
	// writers is the peak number of outstanding proposals since the last batch was released, and
	// previousWriters is the peak before that.
	writers, previousWriters int

	penalty     int
	pausedUntil time.Duration
}

type pacingPhase uint8

const (
	unpaced pacingPhase = iota
	awaitingCommit
	awaitingWriters
)

// proposedBatch describes the proposals that were passed to Raft in one step.
type proposedBatch struct {
	lastIndex uint64
	proposals int
}

// proposed records that n proposals were passed to Raft, in entries that end at lastIndex.
func (p *pacer) proposed(n int, lastIndex uint64) {
	p.batches.Push(proposedBatch{lastIndex, n})
	p.inFlight += n
}

// holds reports whether the queued proposals of the leader r must keep waiting.
func (p *pacer) holds(r *replica) bool {
	for p.batches.Len() > 0 && p.batches.Items()[0].lastIndex <= r.applied {
		p.inFlight -= p.batches.Pop().proposals
	}
	h := r.host
	now := h.precise
	queued := len(r.proposals.queue)
	outstanding := p.inFlight + queued
	tooLarge := outstanding > maxPacedWrites || r.proposals.bytes() > maxPacedBytes
	if p.phase == unpaced {
		overlapping := queued > 0 && p.batches.Len() >= 2
		if h.o.PaceFrom == 0 || outstanding < h.o.PaceFrom || !overlapping || tooLarge {
			return false
		}
		p.writers = 0
		p.awaitCommit(now)
		if !slices.Contains(h.paced, r) {
			h.paced = append(h.paced, r)
		}
	}
	h.distance.measure(r)
	p.writers = max(p.writers, outstanding)
	if p.phase == awaitingCommit && p.inFlight == 0 {
		p.awaitWriters(now)
	}

	switch {
	case now < p.pausedUntil, h.distance.isFar():
		p.phase = unpaced
		return false
	case now > p.deadline, tooLarge:
		p.miss(now)
	case p.phase == awaitingCommit, p.missing(queued) > 0:
		return true
	// A growing number of writers suggests that they do not wait for replies, so such a wait does
	// not count as a success.
	case p.writers <= p.previousWriters:
		p.penalty = max(p.penalty-1, 0)
	}
	if p.inFlight > 0 || queued < h.o.PaceFrom || tooLarge {
		p.phase = unpaced
	} else {
		p.awaitCommit(now)
		p.writers = queued
	}
	return false
}

func (p *pacer) awaitCommit(now time.Duration) {
	p.phase = awaitingCommit
	p.began = now
	p.deadline = now + maxPacedWait
	p.previousWriters = p.writers
	p.writers = 0
}

func (p *pacer) awaitWriters(now time.Duration) {
	took := now - p.began
	p.commitTime += (took - p.commitTime) / 8
	p.phase = awaitingWriters
	p.deadline = now + min(writerWaitFactor*max(took, p.commitTime), maxPacedWait)
}

// miss records a wait that did not pay off.
func (p *pacer) miss(now time.Duration) {
	p.penalty = min(p.penalty+1, maxPenalty)
	if p.penalty >= minPausePenalty {
		p.pausedUntil = now + time.Millisecond<<p.penalty
	}
}

// missing returns how many proposals, in addition to the queued ones, would end the current wait.
// The slowest tenth of the writers is not waited for.
func (p *pacer) missing(queued int) int {
	if p.phase == awaitingWriters {
		return p.writers - p.writers/10 - queued
	}
	return maxPacedWrites + 1 - p.inFlight - queued
}

// expirePacing makes Work visit the groups whose deadlines have passed.
func (h *Host) expirePacing() {
	for _, r := range h.paced {
		if h.precise > r.pacer.deadline {
			r.markDirty()
		}
	}
}

// schedulePacing removes the groups that are no longer paced from h.paced, and makes sure that
// h.wakeAt covers the deadlines of the others.
func (h *Host) schedulePacing() {
	h.paced = slices.DeleteFunc(h.paced, func(r *replica) bool { return r.pacer.phase == unpaced })
	for _, r := range h.paced {
		if at := r.pacer.deadline.Milliseconds() + 1; h.wakeAt == 0 || at < h.wakeAt {
			h.wakeAt = at
		}
	}
}

// pacedGroup tells the Inbox how many more proposals and bytes a paced group would only queue. The
// loop does not have to wake up for them.
type pacedGroup struct {
	group            uint32
	proposals, bytes int
}

// appendPaced appends the paced groups to dst.
func (h *Host) appendPaced(dst []pacedGroup) []pacedGroup {
	for _, r := range h.paced {
		proposals := r.pacer.missing(len(r.proposals.queue)) - 1
		dst = append(dst, pacedGroup{r.group, proposals, maxPacedBytes - int(r.proposals.bytes())})
	}
	return dst
}

// isPaced counts p against its group's entry in in.paced, and reports whether the group would only
// queue p. The caller must hold in.mu.
func (in *Inbox) isPaced(p *Proposal) bool {
	for i := range in.paced {
		if g := &in.paced[i]; g.group == p.Group {
			g.proposals--
			g.bytes -= len(p.Entry)
			return g.proposals >= 0 && g.bytes >= 0 && p.Early == nil
		}
	}
	return false
}
