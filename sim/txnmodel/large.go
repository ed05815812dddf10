package main

// This file models how a cross-partition transaction uses large values. Normally, a coordinator
// executes a batch of scripts on its own copies of their keys, but a large value is too expensive
// to copy. Instead, the batch copies only the key's version, and sends its commands to the
// partition's leader for execution. The leader does not keep any state between requests, so each
// request carries that version and the batch's earlier writes to the key.
//
// For example, suppose that the large list a holds [1], and a batch appends 2 to it and then reads
// it. The script (whose context is a tx) reaches the read and is marked as waiting. The leader
// checks that the version is unchanged, applies the append to a temporary value, and returns [1 2].
// The script then runs again from the start, and this time finds the result.
//
// Writes in this model do not return a reply, so only reads require a round trip. Comparisons with
// m.shortcut enable deliberate protocol bugs.

// remoteResults holds the results of the reads that leaders have executed for a batch, in order.
type remoteResults struct {
	results [nTrips]list
	count   uint8
}

// remoteState is the part of a tx that tracks reads of large values.
type remoteState struct {
	remote set // keys whose values are not in tx.data
	remoteResults
	reads   uint8  // number of remote reads so far
	waits   bool   // whether the script is waiting for a remote read of tx.missing
	history writes // the writes that precede that read
}

// readRemote sets the value of the remote key k to the result of the next remote read. If that
// result is not available yet, it marks the script as waiting for it.
func (t *tx) readRemote(k int) {
	switch {
	case t.reads < t.count:
		t.data[k] = t.results[t.reads]
	case t.missing == 0:
		t.missing = k + 1
		t.waits = true
		t.history = t.writes
	}
	t.reads++
}

// executeAtLeader executes a read of the remote key k at the replica that the coordinator believes
// to be the leader. That replica may have lost its leadership without knowing it, so it lags by lag
// changes. history holds the batch's earlier writes. The result is false if the key's version
// differs from the copied one.
func (m *model) executeAtLeader(s *state, batch *jobBatch, k, lag int, history writes) bool {
	found := s.parts[s.owner(k)].behind(lag).data[k]
	if found.version != batch.copies[k].version && m.shortcut != executeAnyVersion {
		return false // the jobs must be restarted
	}
	result := found.list
	if m.shortcut != executeWithoutHistory {
		result = history.after(k, result)
	}
	batch.results[batch.count] = result
	batch.count++
	m.tracef("batch %v reads %c=%v at a leader", batch.id, 'a'+k, result)
	return true
}
