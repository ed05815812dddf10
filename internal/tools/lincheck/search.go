package lincheck

import (
	"github.com/anishathalye/porcupine"
)

// Verdict is the result of checking a history.
type Verdict string

const (
	Legal     Verdict = "legal"
	Illegal   Verdict = "illegal"
	Undecided Verdict = "unknown" // the search reached a limit before it could decide
)

// search checks whether the history of one key is linearizable from the given initial state, that
// is, whether some order of its operations respects real time and explains every reply.
//
// A put whose reply was lost may take effect at any later time, which makes it expensive to search.
// The first pass therefore leaves out any such put whose value no client read. If the rest is
// legal, so is the whole history, because those puts can be ordered last. Otherwise a second pass
// includes them, since one might explain, for example, why a delete found an entry. The function
// events selects the operations for each pass.
func search(h History, start State, o Options) Verdict {
	seen := events(h, start, false)
	verdict := searchEvents(seen, start, o)
	if verdict == Legal {
		return Legal
	}
	all := events(h, start, true)
	if len(all) == len(seen) {
		return verdict
	}
	return searchEvents(all, start, o)
}

func searchEvents(list []event, start State, o Options) Verdict {
	return decide(model(start), operations(list), o)
}

// decide runs the search of the porcupine linearizability checker, subject to the limits in o. It
// returns Undecided if the search reaches one of them.
func decide(m porcupine.Model, ops []porcupine.Operation, o Options) Verdict {
	stepsLeft := o.stepsFor(len(ops))
	step := m.Step
	m.Step = func(state, input, output any) (bool, any) {
		stepsLeft--
		if stepsLeft < 0 { // rejecting every step makes the search stop quickly
			return false, state
		}
		return step(state, input, output)
	}
	switch result := porcupine.CheckOperationsTimeout(m, ops, o.Timeout); {
	case result == porcupine.Ok:
		return Legal
	case result == porcupine.Illegal && stepsLeft >= 0:
		return Illegal
	}
	return Undecided
}

// stepsFor returns the step limit for a history of n operations. The limit also enforces o.Memory,
// since each step may store an n-bit set and a state.
func (o Options) stepsFor(n int) int {
	// stateBytes estimates the memory needed to store one state.
	const stateBytes = 160
	return min(o.Steps, o.Memory/(n/8+stateBytes))
}

// model returns the porcupine model of a single key. Its state is the key's value and version. The
// function step (see model.go) applies one operation, and reports whether it could have received
// its recorded reply in that state.
func model(start State) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return start },
		Step: func(state, input, _ any) (bool, any) {
			next, ok := step(state.(State), *input.(*event))
			return ok, next
		},
		Hash: func(state any) uint64 { return state.(State).Version },
		DescribeOperation: func(input, _ any) string {
			e := input.(*event)
			return e.call() + " → " + e.reply()
		},
		DescribeState: func(state any) string { return state.(State).String() },
	}
}

func operations(list []event) []porcupine.Operation {
	out := make([]porcupine.Operation, len(list))
	for i := range list {
		e := &list[i]
		out[i] = porcupine.Operation{ClientId: e.Client, Input: e, Call: e.Call, Return: e.Return}
	}
	return out
}
