package main

// A large value stays at its leader, and the commands travel. The batch copies only the key's version. The
// leader keeps nothing, so each request has that version and the batch's earlier writes to the key.
//
// A write in this model has no reply, so only reads need a round trip.

// trips has the results of the reads that have travelled, in their order.
type trips struct {
	results [nTrips]list
	count   uint8
}

// travel is the part of a tx for large values.
type travel struct {
	distant set // the keys of which data lacks the value
	trips
	asked   uint8  // reads of distant keys so far
	waits   bool   // the script lacks the result of a read of the key tx.missing
	history writes // before that read
}

// ask gives a distant key the result of its next read, or stops the script.
func (t *tx) ask(k int) {
	switch {
	case t.asked < t.count:
		t.data[k] = t.results[t.asked]
	case t.missing == 0:
		t.missing = k + 1
		t.waits = true
		t.history = t.writes
	}
	t.asked++
}

// executeAtLeader lets a replica execute a read of a distant key. The replica may lag, because it may have
// lost its leadership without knowing it.
func (m *model) executeAtLeader(s *state, batch *batch, k, lag int, history writes) bool {
	found := s.parts[s.owner(k)].behind(lag).data[k]
	if found.version != batch.copies[k].version && m.shortcut != executeAnyVersion {
		return false // the jobs begin again
	}
	result := found.list
	if m.shortcut != executeWithoutHistory {
		result = history.after(k, result)
	}
	batch.results[batch.count] = result
	batch.count++
	m.say("batch %v lets a leader read %c=%v", batch.id, 'a'+k, result)
	return true
}
