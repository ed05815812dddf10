package main

import "slices"

// This file models a partition's side of two-phase commit. PREPARE validates the versions that a
// batch of requests has read and locks its keys, FINISH commits or aborts the batch, and FENCE lets
// a new coordinator shut out older ones and learn the batch's state. At most one batch is pending
// in a partition at a time.
//
// Comparisons with m.shortcut enable deliberate protocol bugs (see shortcuts.go). Ignore them to
// read the correct protocol.

// An id identifies a batch. The upper four bits hold the epoch of its coordinator, and the lower
// four bits hold a counter.
type id uint8

func (i id) epoch() int { return int(i >> 4) }

// replica holds a partition's data as of one log index.
type replica struct {
	data  [nKeys]cell
	index uint16 // incremented on each change to the data
}

// partition is the replicated state of a Raft group.
type partition struct {
	replica
	past    [nPast]replica // data on lagging replicas, newest first
	removed uint16         // highest version of any deleted key

	owns     set        // keys that the partition owns
	sessions set        // operations that it has executed
	high     id         // highest batch ID or epoch that it has seen
	pending  uint8      // 1 + the number of the prepared batch, or 0 if there is none
	shared   [nParts]id // last committed batch shared with each other partition
	last     id         // last committed batch

	// proposed is 1 + the number of the batch whose PREPARE the leader has proposed but not applied, or 0.
	proposed uint8

	locksLost bool        // set only by the locksInMemory shortcut
	expired   [nKeys]cell // set only by the shortcuts in expiry.go
}

// behind returns the data on a replica that lags by the given number of changes. A lag of zero
// returns the leader's data.
func (p *partition) behind(lag int) replica {
	if lag == 0 {
		return p.replica
	}
	return p.past[lag-1]
}

// apply applies to p the writes in w that affect the given keys.
func (m *model) apply(p *partition, w *writes, keys set) {
	keys &= w.keys
	if keys == 0 {
		return
	}
	copy(p.past[1:m.lag], p.past[:])
	p.past[0] = p.replica
	p.index++
	for k := range keys.each {
		if l := w.after(k, p.data[k].list); l != 0 {
			p.data[k] = cell{l, p.index}
		} else {
			p.removed = max(p.removed, p.data[k].version)
			p.data[k] = cell{}
		}
	}
}

// locks holds the keys and sessions that a partition's pending batch has locked.
type locks struct{ used, written, sessions set }

func (m *model) locks(s *state, p int) (l locks) {
	part := &s.parts[p]
	if part.pending == 0 || part.locksLost {
		return l
	}
	batch := &s.batches[part.pending-1]
	if batch.all {
		if m.shortcut != markWithoutLocks {
			l.used = part.owns
		}
		return l
	}
	l = locks{batch.keysIn[p], batch.keysIn[p] & batch.keys, batch.sessionsIn[p]}
	switch m.shortcut {
	case noReadLocks:
		l.used = l.written
	case readPastLock:
		l.written = 0
	case sessionNotLocked:
		l.sessions = 0
	}
	return l
}

// A response is the result of applying a PREPARE, FINISH or FENCE entry.
type response uint8

const (
	stale     response = iota // the sender's epoch has been superseded
	no                        // the batch is not prepared in this partition, and never will be
	prepared                  // the batch is pending in this partition
	committed                 // the batch was committed in this partition
	accepted                  // a FINISH entry was applied
)

func (r response) String() string {
	return [...]string{"rejected, stale epoch", "no", "prepared", "committed", "done"}[r]
}

// prepare applies the PREPARE entry of batch n in partition p, and returns the partition's vote.
func (m *model) prepare(s *state, n, p int) response {
	part := &s.parts[p]
	batch := &s.batches[n]
	part.proposed = 0 // any other entry that was proposed has been lost
	switch {
	case batch.id.epoch() < part.high.epoch():
		return stale
	case int(part.pending) == n+1:
		return prepared
	// A delayed or duplicate PREPARE must not prepare a batch that this partition has already
	// rejected or finished.
	case batch.id <= part.high:
		return no
	}
	// Vote yes only if no other batch is pending, no job has been executed already, the partition
	// still owns the keys, and the keys are unchanged since they were copied.
	valid := part.pending == 0 && part.sessions&batch.sessionsIn[p] == 0
	if m.shortcut != noBorderCheck {
		valid = valid && batch.slotsIn[p]&^part.owns == 0
	}
	for k := range batch.keysIn[p].each {
		if valid {
			part.restoreExpired(batch, k)
			valid = m.validates(part, batch, k)
		}
	}
	// Raise high even when voting no, so that a duplicate PREPARE cannot change the vote.
	if valid || m.shortcut != forgetNo {
		part.high = batch.id
	}
	if !valid {
		return no
	}
	part.pending = uint8(n + 1)
	return prepared
}

// finish applies the FINISH entry of batch n in partition p.
func (m *model) finish(s *state, n, p, epoch int, commit bool) response {
	part := &s.parts[p]
	batch := &s.batches[n]
	if epoch < part.high.epoch() && m.shortcut != finishIgnoresEpoch {
		return stale
	}
	part.high = max(part.high, batch.id, id(epoch<<4))
	if int(part.pending) != n+1 {
		return accepted
	}
	part.pending = 0
	part.locksLost = false
	if !commit {
		batch.abortedIn |= one(p)
		return accepted
	}
	if batch.id <= part.last {
		s.violation = outOfOrder
	}
	part.last = batch.id
	for q := range (batch.parts &^ one(p)).each {
		part.shared[q] = batch.id
	}
	m.apply(part, &batch.writes, batch.keysIn[p])
	part.sessions |= batch.sessionsIn[p]
	for i := range batch.sessionsIn[p].each {
		s.storedReplies[i] = batch.replyOf(i)
	}
	batch.committedIn |= one(p)
	if batch.all {
		m.takeSnapshot(s, batch, p)
	}
	return accepted
}

// takeSnapshot adds partition p's data to the reply of a backup, and completes the backup once all
// partitions have committed it.
func (m *model) takeSnapshot(s *state, batch *jobBatch, p int) {
	i := batch.jobs.first()
	for k := range s.parts[p].owns.each {
		s.replies[i][k] = s.parts[p].data[k].list
	}
	if batch.committedIn == batch.parts {
		m.reply(s, i, s.replies[i])
	}
}

// fence applies a FENCE entry in partition p, and returns the state of batch n in that partition.
func (m *model) fence(s *state, n, p, epoch int) response {
	part := &s.parts[p]
	batch := &s.batches[n]
	if epoch < part.high.epoch() {
		return stale
	}
	if m.shortcut != askWithoutFence {
		part.high = max(part.high, id(epoch<<4))
	}
	isCommitted := slices.Contains(part.shared[:], batch.id)
	if m.shortcut == lastOutcomeOnly {
		isCommitted = part.last == batch.id
	}
	switch {
	case int(part.pending) == n+1:
		return prepared
	case isCommitted:
		return committed
	}
	return no
}

// split moves key d from partition A to the new partition D.
func (m *model) split(s *state) bool {
	parent := &s.parts[a]
	if !parent.owns.has(d) || (parent.pending != 0 && m.shortcut != splitWhilePending) {
		return false
	}
	s.parts[d] = partition{
		replica: parent.replica, removed: parent.removed,
		past: parent.past, // replicas of A that have not applied the split still serve d
		owns: one(d), sessions: parent.sessions, high: parent.high, last: parent.last,
	}
	parent.owns &^= one(d)
	parent.data[d] = cell{}
	m.tracef("A splits: d moves to D")
	return true
}
