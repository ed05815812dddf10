package main

import "cmp"

// history is what the clients have seen.
type history struct {
	replies          [nOps]values
	after            [nOps]set // the operations that were answered before this one was called
	called, answered set
}

// call notes the call at the last possible moment, and reply the reply at the first. That is the
// strictest order in real time.
func (s *state) call(i int) {
	if !s.called.has(i) {
		s.called |= one(i)
		s.after[i] = s.answered
	}
}

func (m *model) reply(s *state, i int, reply values) {
	if !s.answered.has(i) {
		s.answered |= one(i)
		s.replies[i] = reply
		if m.trace != nil {
			m.say("=> %d: %s returns %s", i+1, m.ops[i].name, cmp.Or(reply.show(m.ops[i].keys), "OK"))
		}
	}
}

type fault uint8

const (
	none fault = iota
	torn
	notCalledOff
	outOfOrder
	stuck
	notSerializable
)

func (f fault) String() string {
	return [...]string{
		"no fault",
		"a batch is committed in one partition and aborted in another",
		"a batch is committed that was reported as not executed",
		"a partition commits batches out of order",
		"a lock remains after recovery",
		"no single server could have given these replies and this data",
	}[f]
}

func (s *state) invariants() fault {
	for n := range s.batches {
		switch batch := &s.batches[n]; {
		case batch.committedIn != 0 && batch.abortedIn != 0:
			return torn
		case batch.committedIn != 0 && batch.calledOff:
			return notCalledOff
		}
	}
	return s.fault
}

// check kills all coordinators, lets a new one recover, and judges the result. It works on a copy of
// the state.
func (m *model) check(original *state) fault {
	s := &m.recovered
	*s = *original
	const epoch = nEpochs + 1
	if s.parts[a].high != 0 { // otherwise there has never been a coordinator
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
	var e ending
	for k := range nKeys {
		e.data[k] = s.parts[s.owner(k)].data[k].list
		for i := range s.parts[k].sessions.each { // a client that still waits repeats its job
			m.reply(s, i, s.remembered[i])
		}
	}
	if m.trace != nil {
		m.say("data at the end: %s", e.data.show(one(nKeys)-1))
	}
	e.history = s.history
	ok, known := m.verdicts[e]
	if !known {
		ok = m.serializable(&e, 0, m.initial)
		m.verdicts[e] = ok
	}
	if !ok {
		return notSerializable
	}
	return none
}

type ending struct {
	history
	data values
}

// serializable searches for an order of the answered operations in which one server gives the same
// replies and ends with the same data. It knows nothing about the protocol. A key may expire at
// any place in this order.
func (m *model) serializable(e *ending, done set, data values) bool {
	if done == e.answered {
		return data == e.data
	}
	for i := range (e.answered &^ done).each {
		if m.ops[i].kind != expiry && e.after[i]&^done&^m.expiries != 0 {
			continue
		}
		for _, coin := range m.coins() {
			t := tx{data: data, present: one(nKeys) - 1, coin: coin}
			if t.run(i, &m.ops[i]) == e.replies[i] && m.serializable(e, done|one(i), t.data) {
				return true
			}
		}
	}
	return false
}
