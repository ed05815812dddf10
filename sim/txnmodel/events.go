package main

import (
	"fmt"
	"slices"
)

// state is the whole cluster with its clients and all messages that were ever sent.
type state struct {
	parts      [nParts]partition
	batches    [nBatches]batch
	remembered [nOps]values // the replies in the partitions' sessions
	reader     reader
	won        set // epochs that have a coordinator
	history
	fault fault
}

// event changes a state. If it cannot happen, it changes nothing and returns false.
type event func(*state) bool

// model is a scenario with all events that can happen in it.
type model struct {
	scenario
	shortcut shortcut
	events   []event
	weights  []int // of the events, in random walks
	expiries set
	verdicts map[ending]bool
	trace    *[]string

	tx        tx
	recovered state
}

func (m *model) say(format string, args ...any) {
	if m.trace != nil {
		*m.trace = append(*m.trace, fmt.Sprintf(format, slices.Clone(args)...))
	}
}

var both = []bool{false, true}

func (m *model) coins() []bool {
	if m.coin {
		return both
	}
	return both[:1]
}

func newModel(sc scenario, short shortcut) *model {
	m := &model{scenario: sc, shortcut: short, verdicts: map[ending]bool{}}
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

// addStep adds an event that lets a batch advance. Random walks prefer these, or few batches
// would ever commit.
func (m *model) addStep(e event) {
	m.add(e)
	m.weights[len(m.weights)-1] = 30
}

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
			for _, lost := range both {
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
		fallthrough
	default:
		m.add(func(s *state) bool { return m.local(s, i, false, false) })
	}
}

func (m *model) addBatch(n int) {
	for lag := range m.lag + 1 {
		m.addStep(func(s *state) bool { return m.advance(s, n, lag) })
	}
	for p := range nParts {
		for _, lost := range both {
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

func (m *model) start() (s state) {
	for k, l := range m.initial {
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
