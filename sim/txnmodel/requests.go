package main

// This file models the requests that run without the coordinator of two-phase commit: requests
// within one partition, and cross-partition reads. They must respect the locks of the partition's
// pending batch, which is a group of transactions that is prepared but not yet committed or
// aborted.
//
// The methods that return a bool are steps that the search tries in every order. They return false
// if the step is not possible in state s. Operations and keys are identified by the indexes i and
// k. A job is a script that clients may retry, so the partition records its execution in a session
// and replies to a retry with the stored reply. Comparisons with m.shortcut enable deliberate
// protocol bugs (see shortcuts.go).

// local executes operation i entirely within its own partition. It returns false if the operation
// needs a key from another partition or must wait for a lock. coin is the outcome of the script's
// random choice, if it makes one. If lost is true, the client does not receive the reply.
func (m *model) local(s *state, i int, coin, lost bool) bool {
	o := &m.ops[i]
	p := s.owner(o.firstKey)
	part := &s.parts[p]
	l := m.locks(s, p)
	if (o.kind != job && s.returned.has(i)) || l.sessions.has(i) {
		return false
	}
	if part.sessions.has(i) {
		m.reply(s, i, s.storedReplies[i])
		return true
	}
	t := &m.tx
	*t = tx{present: part.owns, coin: coin}
	for k := range nKeys {
		t.data[k] = part.data[k].list
	}
	reply := t.run(i, o)
	// Wait if the operation writes a key that the pending batch uses, or uses a key that the batch
	// writes.
	waits := t.keys&l.used != 0 || t.used&l.written != 0
	switch {
	case o.kind == expiry && m.shortcut == expireReadLocked:
		waits = t.keys&l.written != 0
	case o.kind == read && m.shortcut == checkBeforeRead && s.called.has(i):
		waits = false
	}
	if t.missing != 0 || waits {
		return false
	}
	if o.kind == expiry {
		if !m.mayExpire(part) {
			return false
		}
		m.saveExpired(part, o.firstKey)
	}
	if o.kind == read && m.shortcut == checkBeforeRead && !s.called.has(i) {
		s.call(i)
		m.tracef("%d: %s sees that its keys are unlocked", i+1, o.name)
		return true
	}
	s.call(i)
	m.apply(part, &t.writes, part.owns)
	if o.kind == job {
		part.sessions |= one(i)
		s.storedReplies[i] = reply
		m.tracef("%c: executes %d locally%s", 'A'+p, i+1, lostText(lost))
	}
	if !lost {
		m.reply(s, i, reply)
	}
	return true
}

// reader is the state of a cross-partition read, which has two steps. It first collects each key
// from any replica, and then validates with each key's leader that the key has not changed and is
// not locked for writing. Validation starts only after all keys have been collected, so all the
// values were current at one moment between the two steps.
type reader struct {
	found [nKeys]cell
	// since holds the index of the replica from which each key was collected.
	since                [nKeys]uint16
	collected, validated set
}

// collect performs the first step of a cross-partition read for key k, using a replica that is lag
// changes behind its leader.
func (m *model) collect(s *state, i, k, lag int) bool {
	r := &s.reader
	p := s.owner(k)
	part := &s.parts[p]
	single := m.shortcut == collectOnce // this shortcut reads each key linearizably instead
	isLinearizable := lag == 0 && !m.locks(s, p).written.has(k)
	if r.collected.has(k) || (single && !isLinearizable) {
		return false
	}
	s.call(i)
	from := part.behind(lag)
	if m.shortcut == copyAfterSplit && k == d {
		from = s.parts[a].replica
	}
	r.found[k] = from.data[k]
	r.since[k] = from.index
	r.collected |= one(k)
	m.tracef("%d: %s collects %c=%v", i+1, m.ops[i].name, 'a'+k, r.found[k].list)
	if single {
		m.markValidated(s, i, k)
	}
	return true
}

// validate performs the second step of a cross-partition read for key k.
func (m *model) validate(s *state, i, k int) bool {
	r := &s.reader
	p := s.owner(k)
	current := s.parts[p].data[k]
	if m.shortcut == validateAtFollower {
		current = s.parts[p].behind(1).data[k]
	}
	// An absent key has no version, but may have been created and deleted since it was collected.
	// The highest version of any deleted key reveals that possibility.
	changedAt := current.version
	if current.version == 0 && m.shortcut != absentIsVersionZero {
		changedAt = s.parts[p].removed
	}
	locked := m.locks(s, p).written.has(k) && m.shortcut != validatePastLock
	same := changedAt <= r.since[k] && current.version == r.found[k].version
	if r.collected != m.ops[i].keys || r.validated.has(k) || locked || !same {
		return false // the read must wait or restart
	}
	m.tracef("%d: %s finds %c unchanged", i+1, m.ops[i].name, 'a'+k)
	m.markValidated(s, i, k)
	return true
}

// markValidated records that key k is unchanged, and replies once all keys of operation i have been
// validated.
func (m *model) markValidated(s *state, i, k int) {
	r := &s.reader
	r.validated |= one(k)
	if r.validated == m.ops[i].keys {
		var reply values
		for k := range r.validated.each {
			reply[k] = r.found[k].list
		}
		m.reply(s, i, reply)
	}
}

// elect models a leader election in partition p. Because locks are replicated, an election has no
// effect on them except with the locksInMemory shortcut. A PREPARE that has only been proposed is lost,
// along with the hold on expiry, and may be sent again.
func (m *model) elect(s *state, p int) bool {
	if s.parts[p].proposed != 0 {
		s.parts[p].proposed = 0
		m.tracef("%c elects a new leader, which lacks the PREPARE", 'A'+p)
		return true
	}
	if m.shortcut != locksInMemory || s.parts[p].pending == 0 {
		return false
	}
	s.parts[p].locksLost = true
	m.tracef("%c elects a new leader", 'A'+p)
	return true
}
