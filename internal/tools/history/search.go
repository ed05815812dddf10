package history

import (
	"github.com/anishathalye/porcupine"
)

// Verdict is the result of checking a history.
type Verdict string

const (
	Legal     Verdict = "legal"
	Illegal   Verdict = "illegal"
	Undecided Verdict = "unknown" // the search reached a limit; the history may be legal or not
)

// search checks whether the history of one key is linearizable from the given initial state.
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

// decide runs porcupine's search within the limits of the options.
func decide(m porcupine.Model, ops []porcupine.Operation, o Options) Verdict {
	stepsLeft := o.stepsFor(len(ops))
	step := m.Step
	m.Step = func(state, input, output any) (bool, any) {
		stepsLeft--
		if stepsLeft < 0 { // rejecting everything ends the search soon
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

// stepsFor returns the maximum number of steps for a history of n operations: for each step the search may
// store a set of n bits and a state.
func (o Options) stepsFor(n int) int {
	const state = 160
	return min(o.Steps, o.Memory/(n/8+state))
}

// model returns the model of one key for porcupine.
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
