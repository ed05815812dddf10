package history

import (
	"cmp"
	"slices"
)

// unseen replaces the values of puts that no client has read: the model does not need to distinguish them.
const unseen = "(a value that no client has read)"

// events prepares the history of one key for the search. It leaves out operations without an effect or
// information: failed operations, reads without a reply, and reads with a level that is not linearizable.
//
// Unless withUnseen is true, it also leaves out writes with an unknown outcome that no client has seen. If the
// history is legal without them, it is legal with them, because they may take effect after everything else.
// So this cheaper search comes first. If it finds the history illegal, the full search is still needed: for
// example, a later delete may have found such a write.
func events(h History, start State, withUnseen bool) []event {
	delta, hasIncrements := commonDelta(h)
	seen := map[int]sighting{}
	if !hasIncrements { // a sum may be equal to a value that was put
		seen = sightings(h, start)
	}
	var out []event
	for i := range h {
		op := &h[i]
		sight, wasSeen := seen[i]
		switch {
		case irrelevant(*op):
		case op.Outcome == OK:
			out = append(out, event{op, true, -1})
		case wasSeen:
			out = append(out, event{proven(op, sight), true, -1})
		case withUnseen, op.Kind == Delete, op.Kind == Increment:
			out = append(out, event{op, false, -1})
		}
	}
	slices.SortStableFunc(out, func(a, b event) int { return cmp.Compare(a.Call, b.Call) })
	rank(out, delta, hasIncrements)
	return out
}

// sighting is the first proof that a write has taken effect.
type sighting struct {
	by      int64  // time by which it had taken effect
	version uint64 // its version; 0 if unknown
}

// sightings finds the proofs for writes with an unknown outcome: linearizable reads that returned their
// values.
func sightings(h History, start State) map[int]sighting {
	writer := make(map[string]int) // index of the write for each value; -1: several
	if start.Present {
		writer[start.Value] = -1
	}
	for i, op := range h {
		storesValue := op.Kind == Put || op.Kind == CompareAndPut
		if !storesValue || op.Outcome == Failed {
			continue
		}
		if _, taken := writer[op.Value]; taken {
			i = -1
		}
		writer[op.Value] = i
	}
	seen := make(map[int]sighting)
	for _, op := range h {
		if op.Kind != Get || irrelevant(op) || !op.Found {
			continue
		}
		i, ok := writer[op.Got]
		if !ok || i < 0 || h[i].Outcome != Unknown {
			continue
		}
		if s, ok := seen[i]; !ok || op.Return < s.by {
			seen[i] = sighting{op.Return, cmp.Or(s.version, op.Version)}
		}
	}
	return seen
}

// proven returns op with the knowledge from the sighting.
func proven(op *Op, s sighting) *Op {
	known := *op
	known.Outcome = OK
	known.Found = true
	known.Version = s.version
	// If a value was read before it was written, its interval is empty, and the search must report the
	// history as illegal.
	known.Return = max(s.by, op.Call)
	return &known
}

// commonDelta returns the most frequent delta of increments with an unknown outcome, and whether there are
// any increments.
func commonDelta(h History) (delta int64, hasIncrements bool) {
	count := make(map[int64]int)
	for _, op := range h {
		if op.Kind != Increment || op.Outcome == Failed {
			continue
		}
		hasIncrements = true
		if op.Outcome != Unknown {
			continue
		}
		count[op.Delta]++
		if count[op.Delta] > count[delta] {
			delta = op.Delta
		}
	}
	return delta, hasIncrements
}

// rank numbers the interchangeable events among the uncertain ones, which are in the order of their calls.
func rank(events []event, delta int64, hasIncrements bool) {
	var puts, deletes, increments int
	next := func(n *int) int { *n++; return *n - 1 }
	for i := range events {
		e := &events[i]
		switch {
		case e.certain:
		case e.Kind == Delete:
			e.rank = next(&deletes)
		case e.Kind == Increment && e.Delta == delta:
			e.rank = next(&increments)
		case e.Kind == Put && !hasIncrements && !readAnywhere(events, e.Value):
			anonymous := *e.Op
			anonymous.Value = unseen
			e.Op, e.rank = &anonymous, next(&puts)
		}
	}
}

func readAnywhere(events []event, value string) bool {
	return slices.ContainsFunc(events, func(e event) bool { return e.Kind == Get && e.Found && e.Got == value })
}

// irrelevant reports whether an operation says nothing about linearizability.
func irrelevant(op Op) bool {
	provesOrder := op.Outcome == OK && op.Level.Linearizes()
	return op.Outcome == Failed || (op.Kind == Get && !provesOrder)
}
