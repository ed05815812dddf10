package lincheck

import (
	"cmp"
	"slices"
)

// This file reduces the cost of the linearizability search, which tries the possible orders of one
// key's operations. A write whose outcome is unknown may take effect at any later time, so each one
// multiplies the number of orders to try. If a client read the write's value, however, the write
// must have taken effect by then, and it can be treated as an ordinary successful write.
//
// For example, if "put a" is called at time 1 and times out, and a read returns a at time 5, the
// put is treated as having succeeded between times 1 and 5.

// unseenValue replaces the value of any put that no client read. The model has no need to tell such
// puts apart, so giving them the same value makes them interchangeable.
const unseenValue = "(a value that no client has read)"

// events prepares the history of one key for the search. It omits operations that do not constrain
// the order: failed operations, reads that received no reply, and reads at a level weaker than
// linearizable.
//
// If withUnseen is false, it also omits puts whose outcome is unknown and whose value no client
// read. A history that is legal without these puts is also legal with them, because they can be
// ordered after everything else, so search tries this cheaper variant first. The converse does not
// hold. For example, a later delete may have found an entry that only such a put can explain. If
// the cheaper search fails, the full search is therefore still needed.
func events(h History, start State, withUnseen bool) []event {
	delta, hasIncrements := commonDelta(h)
	seen := map[int]sighting{}
	if !hasIncrements { // otherwise a read could match both a put and a sum
		seen = sightings(h, start)
	}
	var out []event
	for i := range h {
		op := &h[i]
		sight, wasSeen := seen[i]
		switch {
		case irrelevant(*op):
		case op.Outcome == OK:
			// The fields are the operation, whether it certainly took effect, and its rank (-1
			// until assignRanks).
			out = append(out, event{op, true, -1})
		case wasSeen:
			out = append(out, event{asSuccessful(op, sight), true, -1})
		case withUnseen, op.Kind == Delete, op.Kind == Increment:
			out = append(out, event{op, false, -1})
		}
	}
	slices.SortStableFunc(out, func(a, b event) int { return cmp.Compare(a.Call, b.Call) })
	assignRanks(out, delta, hasIncrements)
	return out
}

// A sighting is the earliest evidence that a write took effect.
type sighting struct {
	by      int64  // time by which the write had taken effect
	version uint64 // version of the write, or 0 if unknown
}

// sightings finds the writes with an unknown outcome whose values were returned by a linearizable
// read. The result is keyed by the write's index in h.
func sightings(h History, start State) map[int]sighting {
	writer := make(map[string]int) // index of each value's write, or -1 if ambiguous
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

// asSuccessful returns a copy of op that is marked as successful, with the version and return time
// implied by s.
func asSuccessful(op *Op, s sighting) *Op {
	known := *op
	known.Outcome = OK
	known.Found = true
	known.Version = s.version
	// If the value was read before the write was even called, the write's interval becomes empty.
	// It then lies after the read, so the search reports the history as illegal.
	known.Return = max(s.by, op.Call)
	return &known
}

// commonDelta returns the most frequent delta among increments with an unknown outcome. It also
// reports whether h contains any increment that did not fail.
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

// assignRanks numbers the writes with an unknown outcome that are interchangeable: all deletes, all
// increments by delta, and all puts whose value was never read. It makes no difference which write
// of such a group takes effect first, so the search applies them only in rank order. For n writes,
// this leaves n+1 cases instead of 2ⁿ. The events must be sorted by call time.
func assignRanks(events []event, delta int64, hasIncrements bool) {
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
			anonymous.Value = unseenValue
			e.Op, e.rank = &anonymous, next(&puts)
		}
	}
}

func readAnywhere(events []event, value string) bool {
	return slices.ContainsFunc(events, func(e event) bool { return e.Kind == Get && e.Found && e.Got == value })
}

// irrelevant reports whether op has no bearing on linearizability.
func irrelevant(op Op) bool {
	provesOrder := op.Outcome == OK && op.Level.Linearizes()
	return op.Outcome == Failed || (op.Kind == Get && !provesOrder)
}
