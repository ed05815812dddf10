package main

import "fmt"

// This file models the coordinator's side of two-phase commit. A coordinator groups jobs (client
// requests) into a batch, executes them on copies of their keys, and sends PREPARE to each
// partition involved. It then sends the outcome in FINISH entries. A successor, which has a higher
// epoch, recovers a pending batch by collecting the votes again with FENCE entries.
//
// The model's methods that take a state and return a bool are events: they return false if the step
// is not possible in that state. Comparisons with m.shortcut enable deliberate protocol bugs (see
// shortcuts.go).

// A jobBatch is a batch of one or two jobs that execute on the same copies of keys and commit
// together.
type jobBatch struct {
	copies  [nKeys]cell
	replies [2]values
	remote  set // keys that were copied without their values; see large.go
	remoteResults
	writes

	id   id // zero if this batch is unused
	jobs set
	coin bool
	all  bool // whether the batch locks entire partitions
	sent bool // whether its PREPARE entries have been sent
	// scheduled is set if the batch treats the expiring keys as absent; see expiry.go.
	scheduled bool

	parts      set
	keysIn     [nParts]set // keys to validate and lock
	sessionsIn [nParts]set
	slotsIn    [nParts]set // keys that the partition must still own

	tallies [nEpochs + 1]tally // the state of each epoch's coordinator

	// The remaining fields are used only by the checker.
	committedIn, abortedIn set
	reportedAborted        bool // its coordinator may have reported it as not executed
}

func newBatch(id id, jobs set, coin, all bool) jobBatch {
	return jobBatch{id: id, jobs: jobs, coin: coin, all: all, sent: all} // a backup does not copy any keys
}

// A tally holds what one coordinator knows about a batch: the votes that it has received and the
// outcome that it has decided.
type tally struct {
	fenceSent bool // whether its FENCE entries have been sent
	yes       set
	outcome   outcome // once decided, its FINISH entries have been sent
}

// recordVote counts the response from partition p, and decides the outcome if possible. It is
// called only while the outcome is undecided. The original coordinator and its successors all use
// this same rule.
func (o *tally) recordVote(r response, p int, participants set) {
	if r == prepared {
		o.yes |= one(p)
	}
	switch {
	case r == no:
		o.decide(abort)
	case r == committed, o.yes == participants:
		o.decide(commit)
	}
}

// decide sets the outcome. It also clears the votes, so that the search treats states that differ
// only in their votes as identical.
func (o *tally) decide(result outcome) {
	o.outcome = result
	o.yes = 0
}

type outcome uint8

const (
	open outcome = iota
	commit
	abort
)

func (o outcome) String() string { return [...]string{"open", "commit", "abort"}[o] }

func (i id) String() string { return fmt.Sprintf("%d.%d", i>>4, i&15) }

// own returns the tally of the coordinator that created the batch.
func (b *jobBatch) own() *tally { return &b.tallies[b.id.epoch()-1] }

func (b *jobBatch) replyOf(i int) values {
	if i == b.jobs.first() {
		return b.replies[0]
	}
	return b.replies[1]
}

// owner returns the partition that currently owns key k.
func (s *state) owner(k int) int {
	if k == d && s.parts[a].owns.has(d) {
		return a
	}
	return k
}

// win makes the leader of partition A the coordinator. The coordinator's epoch is the leader's Raft
// term.
func (m *model) win(s *state, epoch int) bool {
	first := &s.parts[a]
	if s.won.has(epoch) || epoch <= first.high.epoch() {
		return false
	}
	s.won |= one(epoch)
	if m.shortcut != epochWithoutFence {
		// This is the FENCE in partition A. An ID with counter 0 sorts above every batch of an
		// earlier epoch.
		first.high = id(epoch << 4)
	}
	m.tracef("coordinator %d starts", epoch)
	return true
}

// begin makes the coordinator of the given epoch start a new batch containing jobs.
func (m *model) begin(s *state, epoch int, jobs set, coin bool) bool {
	n := 0
	// Find an unused batch and the epoch's next ID. A coordinator must decide each of its batches
	// before it starts another.
	next := id(epoch<<4 | 1)
	for ; n < m.batches && s.batches[n].id != 0; n++ {
		if earlier := &s.batches[n]; earlier.id.epoch() == epoch {
			if earlier.own().outcome == open {
				return false
			}
			next++
		}
	}
	all := m.ops[jobs.first()].kind == backup
	repeatsBackup := all && s.called&jobs != 0
	if !s.won.has(epoch) || n == m.batches || repeatsBackup {
		return false
	}
	batch := &s.batches[n]
	*batch = newBatch(next, jobs, coin, all)
	for i := range jobs.each {
		s.call(i)
		m.tracef("batch %v includes %d: %s", next, i+1, m.ops[i].name)
	}
	for p := range nParts {
		if all && s.parts[p].owns != 0 {
			batch.parts |= one(p)
			batch.slotsIn[p] = s.parts[p].owns
		}
	}
	return true
}

// execute runs a batch's jobs on the keys that have been copied so far.
func (m *model) execute(batch *jobBatch) *tx {
	t := &m.tx
	*t = tx{coin: batch.coin, remoteState: remoteState{remote: batch.remote, remoteResults: batch.remoteResults}}
	for _, keys := range batch.keysIn {
		t.present |= keys
	}
	for k := range nKeys {
		t.data[k] = batch.copies[k].list
	}
	slot := 0
	for i := range batch.jobs.each {
		if reply := t.run(i, &m.ops[i]); t.missing == 0 {
			batch.replies[slot] = reply
		}
		slot++
	}
	return t
}

// copyKey copies key k into the batch from a replica that lags by lag changes. It ignores any lock
// on the key.
func (m *model) copyKey(s *state, batch *jobBatch, k, lag int) {
	p := s.owner(k)
	batch.copies[k] = s.parts[p].behind(lag).data[k]
	if m.shortcut == versionAfterValue {
		batch.copies[k].version = s.parts[p].data[k].version
	}
	if batch.scheduled && m.expiring.has(k) {
		batch.copies[k] = cell{}
	}
	if k == d && lag > 0 {
		p = a // the coordinator has not seen the split yet either
	}
	batch.keysIn[p] |= one(k)
	batch.slotsIn[p] |= one(k)
	batch.parts |= one(p)
	if m.large.has(k) && batch.copies[k].version != 0 {
		batch.remote |= one(k)
		batch.copies[k].list = 0
		m.tracef("batch %v records that %c has version %d", batch.id, 'a'+k, batch.copies[k].version)
		return
	}
	m.tracef("batch %v copies %c=%v", batch.id, 'a'+k, batch.copies[k].list)
}

// advance fetches the next key or remote result that the jobs of batch n need. When nothing more is
// needed, it sends the batch's PREPARE entries.
func (m *model) advance(s *state, n, lag int) bool {
	batch := &s.batches[n]
	if batch.id == 0 || batch.sent {
		return false
	}
	if t := m.execute(batch); !t.waits {
		m.copyKey(s, batch, t.missing-1, lag)
	} else if !m.executeAtLeader(s, batch, t.missing-1, lag, t.history) {
		return false
	}
	t := m.execute(batch)
	if t.missing != 0 {
		return true
	}
	batch.writes = t.writes
	batch.sent = true
	if t.keys == 0 && m.shortcut == replyNotStored && m.replyAsRead(s, batch) {
		return true
	}
	for i := range batch.jobs.each {
		partitionOfOp := m.ops[i].firstKey
		if m.shortcut == sessionWithWrites {
			partitionOfOp = t.keys.first()
		}
		p := s.owner(partitionOfOp)
		batch.sessionsIn[p] |= one(i)
		batch.slotsIn[p] |= one(partitionOfOp)
		batch.parts |= one(p)
	}
	return true
}

// replyAsRead implements the replyNotStored shortcut. It replies directly to a job that wrote
// nothing, provided that the job's copies are up to date and no session has recorded the job yet.
func (m *model) replyAsRead(s *state, batch *jobBatch) bool {
	i := batch.jobs.first()
	for p := range batch.parts.each {
		part := &s.parts[p]
		if part.pending != 0 || part.sessions.has(i) {
			return false
		}
		for k := range batch.keysIn[p].each {
			if part.data[k] != batch.copies[k] {
				return false
			}
		}
	}
	batch.parts = 0
	m.reply(s, i, batch.replyOf(i))
	return true
}

// deliverPrepare applies the PREPARE entry of batch n in partition p, and delivers the vote to the
// coordinator unless lost is true.
func (m *model) deliverPrepare(s *state, n, p int, lost bool) bool {
	batch := &s.batches[n]
	if !batch.sent || !batch.parts.has(p) {
		return false
	}
	vote := m.prepare(s, n, p)
	own := batch.own()
	m.tracef("%c: PREPARE %v: %v%s", 'A'+p, batch.id, vote, lostText(lost))
	if lost || own.outcome != open {
		return true
	}
	own.recordVote(vote, p, batch.parts)
	batch.reportedAborted = own.outcome == abort
	if own.outcome == commit && !batch.all {
		for i := range batch.jobs.each {
			m.reply(s, i, batch.replyOf(i))
		}
	}
	return true
}

// giveUp models a timeout, which aborts batch n. Only the coordinator that created a batch may
// abort it because of a timeout.
func (m *model) giveUp(s *state, n, epoch int) bool {
	batch := &s.batches[n]
	o := &batch.tallies[epoch-1]
	allowed := epoch == batch.id.epoch() || (o.fenceSent && m.shortcut == successorTimesOut)
	if !allowed || !batch.sent || o.outcome != open {
		return false
	}
	o.decide(abort)
	m.tracef("coordinator %d gives up on %v", epoch, batch.id)
	return true
}

// deliverFinish applies a FINISH entry in partition p, if the coordinator of the given epoch has
// decided the outcome of batch n.
func (m *model) deliverFinish(s *state, n, p, epoch int) bool {
	batch := &s.batches[n]
	outcome := batch.tallies[epoch-1].outcome
	if outcome == open || !batch.parts.has(p) {
		return false
	}
	r := m.finish(s, n, p, epoch, outcome == commit)
	if r == accepted && outcome == abort && epoch == batch.id.epoch() {
		batch.reportedAborted = true
	}
	m.tracef("%c: FINISH %v %v from coordinator %d: %v", 'A'+p, batch.id, outcome, epoch, r)
	return true
}

// deliverFence applies a FENCE entry in partition p, as part of recovering batch n from an earlier
// epoch. Recovery can start as soon as the batch is pending in any partition.
func (m *model) deliverFence(s *state, n, p, epoch int, lost bool) bool {
	batch := &s.batches[n]
	o := &batch.tallies[epoch-1]
	isSuccessor := s.won.has(epoch) && epoch > batch.id.epoch()
	if !isSuccessor || !batch.parts.has(p) || !(o.fenceSent || s.isPending(n)) {
		return false
	}
	o.fenceSent = true
	r := m.fence(s, n, p, epoch)
	m.tracef("%c: FENCE from coordinator %d: %v is %v%s", 'A'+p, epoch, batch.id, r, lostText(lost))
	if !lost && o.outcome == open {
		o.recordVote(r, p, batch.parts)
	}
	return true
}

func (s *state) isPending(n int) bool {
	for p := range s.parts {
		if int(s.parts[p].pending) == n+1 {
			return true
		}
	}
	return false
}

func lostText(lost bool) string {
	if lost {
		return " (reply lost)"
	}
	return ""
}
