package main

import (
	"hash/maphash"
	"math/rand/v2"
	"slices"
)

// This file explores the states of the two-phase commit model. m.events lists every possible step,
// such as the delivery of one message, as a function that modifies a state and reports whether the
// step was possible. A path is a list of indexes into m.events. m.check looks for a violation in a
// state, and caches its verdict for each distinct history of client replies in m.verdicts.

// result is the outcome of a search. If the search found a violation, path lists the events that
// lead to it.
type result struct {
	states, histories int
	commits           int // number of committed batches; set only by walk
	complete          bool
	violation         violation
	path              []int
}

// exhaust visits every reachable state in breadth-first order, so the path to any violation that it
// finds is as short as possible. It gives up after limit states.
//
// To save memory, it does not store the states themselves. It detects duplicates by a 64-bit hash,
// and reconstructs each state by replaying the events that lead to it.
func (m *model) exhaust(limit int) result {
	// Each state is stored as the index of its predecessor and the event that leads from there.
	type edge struct{ from, event int32 }
	edges := []edge{{}}
	seed := maphash.MakeSeed()
	pathTo := func(at int, path []int) []int {
		for ; at != 0; at = int(edges[at].from) {
			path = append(path, int(edges[at].event))
		}
		slices.Reverse(path)
		return path
	}
	s := new(state)
	next := new(state)
	*s = m.start()
	seen := map[uint64]struct{}{maphash.Comparable(seed, *s): {}}
	var path []int
	for at := 0; at < len(edges); at++ {
		if len(edges) > limit {
			return result{states: len(edges), histories: len(m.verdicts)}
		}
		*s, path = m.start(), pathTo(at, path[:0])
		for _, e := range path {
			m.events[e](s)
		}
		*next = *s
		for e, apply := range m.events {
			if !apply(next) || *next == *s {
				continue
			}
			h := maphash.Comparable(seed, *next)
			if _, ok := seen[h]; !ok {
				seen[h] = struct{}{}
				edges = append(edges, edge{int32(at), int32(e)})
				if f := m.check(next); f != none {
					return result{states: len(edges), violation: f, path: append(path, e)}
				}
			}
			*next = *s
		}
	}
	return result{states: len(edges), histories: len(m.verdicts), complete: true}
}

// walk executes one random sequence of events. Each walk draws its own event weights, so that some
// events are delayed or never occur.
func (m *model) walk(r *rand.Rand) (res result) {
	// An event appears in urn once for each unit of its weight. The walk ends after many
	// consecutive draws that change nothing.
	var urn []int
	for e, weight := range m.weights {
		// With probability 3/8, replace the event's usual weight with 0, 1 or 2.
		for range [...]int{0, 1, 2, weight, weight, weight, weight, weight}[r.IntN(8)] {
			urn = append(urn, e)
		}
	}
	s := new(state)
	before := new(state)
	*s = m.start()
	*before = *s
	for idle := 0; idle < len(urn)/2 && res.violation == none; idle++ {
		e := urn[r.IntN(len(urn))]
		if m.events[e](s) && *s != *before {
			*before = *s
			idle = 0
			res.states++
			res.path = append(res.path, e)
			res.violation = m.check(s)
		}
	}
	for n := range s.batches {
		if s.batches[n].committedIn != 0 {
			res.commits++
		}
	}
	res.histories = len(m.verdicts)
	return res
}

// replay executes the events in path with tracing enabled, and returns the trace.
func (m *model) replay(path []int) (lines []string) {
	m.trace = &lines
	defer func() { m.trace = nil }()
	s := m.start()
	for _, e := range path {
		m.events[e](&s)
	}
	if s.invariants() == none {
		m.tracef("-- a new coordinator recovers the pending batches")
		m.check(&s)
	}
	return lines
}
