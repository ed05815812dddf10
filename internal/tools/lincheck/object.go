package lincheck

import (
	"slices"

	"github.com/anishathalye/porcupine"
)

// An Object is a sequential model of something larger than a single entry, such as a queue or a
// group of keys that are accessed in transactions. It executes a request against a state and
// returns the reply and the next state. The initial state is "".
//
//	func counter(state, request string) (reply, next string) // "incr" in state "3": "4", "4"
//
// An operation on an object stores its request in Op.Value and its reply in Op.Got. Its Kind is Do
// if it may modify the object, and Get otherwise.
type Object func(state, request string) (reply, next string)

// CheckObject checks whether the history of one object is linearizable. If the object is a group of
// keys, this is equivalent to its transactions being strictly serializable. The returned Problem is
// nil unless the verdict is Illegal.
//
// Each request with an unknown outcome can double the search time, so a workload should switch to a
// new object after a few such requests.
func CheckObject(h History, object Object, o Options) (Verdict, *Problem) {
	h = h.without(func(op Op) bool {
		return op.Outcome == Failed || (op.Kind == Get && op.Outcome != OK)
	})
	ops := make([]porcupine.Operation, len(h))
	for i, op := range h {
		ops[i] = porcupine.Operation{ClientId: op.Client, Input: i, Call: op.Call, Return: op.Return}
	}
	// Track the furthest operation that the search reaches, which shows where an illegal history
	// fails.
	furthest := 0
	stateBefore := ""
	verdict := decide(porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, input, _ any) (bool, any) {
			i := input.(int)
			if i > furthest {
				furthest = i
				stateBefore = state.(string)
			}
			reply, next := object(state.(string), h[i].Value)
			return h[i].Outcome == Unknown || reply == h[i].Got, next
		},
	}, ops, o.withDefaults())
	if verdict != Illegal {
		return verdict, nil
	}
	p := newProblem(promiseObject, endOf(h[:furthest+1]),
		"no ordering explains the replies up to this point; one possible state before the last request is %q",
		stateBefore)
	p.Key = h[0].Key
	return Illegal, p
}

// endOf returns the last few operations of h, together with any earlier operations that overlap
// them.
func endOf(h History) History {
	const shown = 12
	since := h[max(0, len(h)-shown)].Call
	return slices.DeleteFunc(h, func(op Op) bool { return op.Return < since })
}
