package main

// This file models how a batch gets along with keys that expire while it runs. The rule is that a batch
// takes effect after every expiry that it has seen, and before every expiry that it has not. Two
// mechanisms help it to do so, and neither may break that rule:
//
//   - A batch can be scheduled for a later time, and then treats the expiring keys as absent. Its PREPARE
//     succeeds only once they have actually expired.
//   - A PREPARE is validated as of the time at which the leader proposed it. Until it has been applied,
//     the leader holds the partition's expiry.
//
// Comparisons with m.shortcut enable deliberate protocol bugs (see shortcuts.go).

// addExpiry adds the events of this file for batch n.
func (m *model) addExpiry(n int) {
	m.add(func(s *state) bool { return m.schedule(s, n) })
	for p := range nParts {
		m.add(func(s *state) bool { return m.propose(s, n, p) })
	}
}

// schedule makes batch n, which must not have copied any key yet, run as of a time at which the
// expiring keys are gone.
func (m *model) schedule(s *state, n int) bool {
	batch := &s.batches[n]
	if batch.id == 0 || batch.parts != 0 || batch.scheduled {
		return false
	}
	batch.scheduled = true
	m.tracef("batch %v is scheduled for a later time", batch.id)
	return true
}

// propose makes the leader of partition p assign a timestamp to the PREPARE of batch n.
func (m *model) propose(s *state, n, p int) bool {
	batch := &s.batches[n]
	part := &s.parts[p]
	if !batch.sent || !batch.parts.has(p) || part.proposed != 0 || batch.id <= part.high {
		return false
	}
	part.proposed = uint8(n + 1)
	m.tracef("%c: the leader proposes PREPARE %v", 'A'+p, batch.id)
	return true
}

// mayExpire reports whether a key of part may expire now.
func (m *model) mayExpire(part *partition) bool {
	return part.proposed == 0 || m.shortcut == expireWhileProposed
}

// saveExpired saves key k of part, which is about to expire, if a shortcut lets a PREPARE ignore the
// expiry.
func (m *model) saveExpired(part *partition, k int) {
	if part.proposed != 0 || m.shortcut == expiryAtStart {
		part.expired[k] = part.data[k]
	}
}

// restoreExpired undoes the expiry of key k if saveExpired saved the value that batch copied. It has
// no effect without a shortcut.
func (p *partition) restoreExpired(batch *jobBatch, k int) {
	if p.data[k].version == 0 && p.expired[k] == batch.copies[k] {
		p.data[k] = p.expired[k]
	}
}

// validates reports whether key k of part is unchanged since batch copied it.
func (m *model) validates(part *partition, batch *jobBatch, k int) bool {
	early := m.shortcut == commitEarly && batch.scheduled && m.expiring.has(k)
	return early || part.data[k].version == batch.copies[k].version
}
