package main

import (
	"fmt"
	"slices"
)

// This file lists the events of the model, that is, every step that the transaction protocol can
// take. The search tries them in all possible orders. See the package documentation for the terms
// job, batch and epoch.

// state describes the entire cluster, including its clients and every message sent so far.
type state struct {
	parts         [nParts]partition
	batches       [nBatches]jobBatch
	storedReplies [nOps]values // replies stored in the partitions' sessions
	reader        reader
	won           set // epochs for which a coordinator has started
	history
	violation violation
}

// An event is a state transition. If the event is not possible in the given state, it leaves the
// state unchanged and returns false.
type event func(*state) bool

// A model combines a scenario with all the events that can occur in it.
type model struct {
	scenario
	shortcut shortcut
	events   []event
	weights  []int // weight of each event in random walks
	expiries set   // operations that are expiries
	expiring set   // the keys of those operations
	verdicts map[finalState]bool
	trace    *[]string

	tx        tx
	recovered state
}

// tracef appends a line to the trace, if tracing is enabled.
func (m *model) tracef(format string, args ...any) {
	if m.trace != nil {
		*m.trace = append(*m.trace, fmt.Sprintf(format, slices.Clone(args)...))
	}
}

var bools = []bool{false, true}

// coins returns the possible outcomes of a script's random choice in this scenario.
func (m *model) coins() []bool {
	if m.coin {
		return bools
	}
	return bools[:1]
}

// newModel returns the model of a scenario. If short is not correct, the protocol has that
// deliberate bug.
func newModel(sc scenario, short shortcut) *model {
	m := &model{scenario: sc, shortcut: short, verdicts: map[finalState]bool{}}
	m.lag = max(m.lag, 1)
	for epoch := 1; epoch <= m.epochs; epoch++ {
		m.add(func(s *state) bool { return m.win(s, epoch) })
	}
	m.addStep(func(s *state) bool { return m.win(s, 1) })
	for i := range m.ops {
		m.addRequest(i)
	}
	for n := range m.batches {
		m.addBatch(n)
		if m.expiries != 0 {
			m.addExpiry(n)
		}
	}
	for p := range nParts {
		m.add(func(s *state) bool { return m.elect(s, p) })
	}
	if m.splits {
		m.add(m.split)
	}
	return m
}

func (m *model) add(e event) {
	m.events = append(m.events, e)
	m.weights = append(m.weights, 1)
}

// addStep adds an event that moves a batch toward its commit. Random walks give these events a
// higher weight, because otherwise few batches would ever commit.
func (m *model) addStep(e event) {
	m.add(e)
	m.weights[len(m.weights)-1] = 30
}

// addRequest adds the events that can start or execute operation i.
func (m *model) addRequest(i int) {
	o := &m.ops[i]
	begin := func(jobs set, coin bool) {
		for epoch := 1; epoch <= m.epochs; epoch++ {
			m.add(func(s *state) bool { return m.begin(s, epoch, jobs, coin) })
		}
	}
	switch o.kind {
	case job:
		for _, coin := range m.coins() {
			for _, lost := range bools {
				m.add(func(s *state) bool { return m.local(s, i, coin, lost) })
			}
			begin(one(i), coin)
			for j := range i {
				if m.pairs && m.ops[j].kind == job {
					begin(one(i)|one(j), coin)
				}
			}
		}
	case backup:
		begin(one(i), false)
	case mget:
		for k := range o.keys.each {
			for lag := range m.lag + 1 {
				m.add(func(s *state) bool { return m.collect(s, i, k, lag) })
			}
			m.add(func(s *state) bool { return m.validate(s, i, k) })
		}
	case expiry:
		m.expiries |= one(i)
		m.expiring |= one(o.firstKey)
		fallthrough
	default:
		m.add(func(s *state) bool { return m.local(s, i, false, false) })
	}
}

// addBatch adds the events that can execute, commit, abort or recover batch n.
func (m *model) addBatch(n int) {
	for lag := range m.lag + 1 {
		m.addStep(func(s *state) bool { return m.advance(s, n, lag) })
	}
	for p := range nParts {
		for _, lost := range bools {
			m.addStep(func(s *state) bool { return m.deliverPrepare(s, n, p, lost) })
			for epoch := 2; epoch <= m.epochs; epoch++ {
				m.add(func(s *state) bool { return m.deliverFence(s, n, p, epoch, lost) })
			}
		}
		for epoch := 1; epoch <= m.epochs; epoch++ {
			m.addStep(func(s *state) bool { return m.deliverFinish(s, n, p, epoch) })
		}
	}
	for epoch := 1; epoch <= m.epochs; epoch++ {
		m.add(func(s *state) bool { return m.giveUp(s, n, epoch) })
	}
}

// start returns the initial state of the scenario.
func (m *model) start() (s state) {
	for k, l := range m.initial {
		// Key d starts in partition A.
		part := &s.parts[k%3]
		part.owns |= one(k)
		if l != 0 {
			part.data[k] = cell{l, 1}
		}
		part.index = 1
		for i := range m.lag {
			part.past[i] = part.replica
		}
	}
	return s
}
