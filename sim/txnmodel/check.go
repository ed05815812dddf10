package main

import "cmp"

// This file checks the states that the model reaches. It verifies the invariants of two-phase
// commit, and that the replies seen by clients are strictly serializable. A batch is a group of
// client requests that commit together (see the package documentation).

// history records the calls and replies that clients have observed.
type history struct {
	replies [nOps]values
	// after[i] is the set of operations that had returned before operation i was called.
	after            [nOps]set
	called, returned set
}

// call records that operation i has been called. The model records each call as late as possible
// and each reply as early as possible, which imposes the strictest real-time order.
func (s *state) call(i int) {
	if !s.called.has(i) {
		s.called |= one(i)
		s.after[i] = s.returned
	}
}

// reply records the reply to operation i, unless the operation has already returned.
func (m *model) reply(s *state, i int, reply values) {
	if !s.returned.has(i) {
		s.returned |= one(i)
		s.replies[i] = reply
		if m.trace != nil {
			m.tracef("=> %d: %s returns %s", i+1, m.ops[i].name, cmp.Or(reply.show(m.ops[i].keys), "OK"))
		}
	}
}

// A violation identifies the correctness property that a state violates, if any.
type violation uint8

const (
	none violation = iota
	torn
	committedAfterAbort
	outOfOrder
	stuck
	notSerializable
)

func (f violation) String() string {
	return [...]string{
		"no violation",
		"a batch is committed in one partition and aborted in another",
		"a batch is committed after it was reported as not executed",
		"a partition commits batches out of order",
		"a lock remains after recovery",
		"the replies and the final data are not strictly serializable",
	}[f]
}

// invariants checks the properties that must hold in every state.
func (s *state) invariants() violation {
	for n := range s.batches {
		switch batch := &s.batches[n]; {
		case batch.committedIn != 0 && batch.abortedIn != 0:
			return torn
		case batch.committedIn != 0 && batch.reportedAborted:
			return committedAfterAbort
		}
	}
	return s.violation
}

// check stops all coordinators, runs recovery with a new coordinator, and verifies the result. It
// operates on a copy and leaves the original state unchanged.
func (m *model) check(original *state) violation {
	s := &m.recovered
	*s = *original
	const epoch = nEpochs + 1
	if s.parts[a].high != 0 { // zero if there has never been a coordinator
		m.win(s, epoch)
	}
	for n := range m.batches {
		if !s.isPending(n) {
			continue
		}
		for p := range nParts {
			m.deliverFence(s, n, p, epoch, false)
		}
		for p := range nParts {
			m.deliverFinish(s, n, p, epoch)
		}
		if s.isPending(n) {
			return stuck
		}
	}
	if f := s.invariants(); f != none {
		return f
	}
	var final finalState
	for k := range nKeys {
		final.data[k] = s.parts[s.owner(k)].data[k].list
		for i := range s.parts[k].sessions.each { // a client that is still waiting retries its job
			m.reply(s, i, s.storedReplies[i])
		}
	}
	if m.trace != nil {
		m.tracef("final data: %s", final.data.show(one(nKeys)-1))
	}
	final.history = s.history
	ok, known := m.verdicts[final]
	if !known {
		ok = m.serializable(&final, 0, m.initial)
		m.verdicts[final] = ok
	}
	if !ok {
		return notSerializable
	}
	return none
}

// finalState is the observable result of an execution. It is the key under which the model caches
// the results of serializability checks.
type finalState struct {
	history
	data values
}

// serializable reports whether a single server could execute the completed operations in some order
// that produces the recorded replies and the final data. It searches recursively: done is the set
// of operations that have been ordered so far, and data is the state after executing them.
//
// The search is independent of the protocol. The order must respect real time, except that a key
// may expire at any point.
func (m *model) serializable(final *finalState, done set, data values) bool {
	if done == final.returned {
		return data == final.data
	}
	for i := range (final.returned &^ done).each {
		// Operation i cannot come next if an operation that returned before i was called has not
		// been ordered yet. Expiries are exempt on both sides.
		if m.ops[i].kind != expiry && final.after[i]&^done&^m.expiries != 0 {
			continue
		}
		for _, coin := range m.coins() {
			t := tx{data: data, present: one(nKeys) - 1, coin: coin}
			if t.run(i, &m.ops[i]) == final.replies[i] && m.serializable(final, done|one(i), t.data) {
				return true
			}
		}
	}
	return false
}
