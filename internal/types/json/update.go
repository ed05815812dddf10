package json

import (
	"bytes"
	"cmp"
	"slices"
)

// This file applies a write to every value that a path selects. Editing the document invalidates
// any search in progress, so a command first collects the location of each match (see locate), then
// edits the locations one at a time, and finally builds its reply from the results.

// transact makes all further edits to the open document atomic, so that they take effect only if
// the whole command succeeds. It detaches the collection, after which each edit copies the tree
// nodes that it modifies. If the command fails, execute discards the copies.
func (x *execution) transact() {
	x.doc.detached = true
	x.doc.records.Detach()
	x.doc.load(x.doc.records)
}

// checkDepth fails the command if storing the parsed values inside depth enclosing containers would
// exceed maxDepth.
func (x *execution) checkDepth(depth int) bool {
	return depth+x.parser.deepest <= maxDepth || x.exceed(errTooDeep, depthLimit)
}

// location is the concrete path to one value that a path has matched.
type location struct {
	steps []step
	match int // position in the original order of matches
}

// locate returns the locations of all values that x.path selects, and calls transact if there is
// more than one.
//
// The locations are sorted so that editing one never invalidates a later one. Nested values come
// before their container, and array elements are ordered from last to first.
func (x *execution) locate() (locations []location) {
	const locationBytes, stepBytes = 64, 40
	x.selection.eachInDocument(&x.path, func(value) bool {
		steps := slices.Concat(x.path.steps, x.selection.trail)
		size := locationBytes + stepBytes*len(steps)
		for i := len(x.path.steps); i < len(steps); i++ {
			steps[i].name = bytes.Clone(steps[i].name)
			size += len(steps[i].name)
		}
		locations = append(locations, location{steps, len(locations)})
		return x.borrow(size) && x.work(size/8) // includes its share of the sort
	})
	if !x.ok() {
		return nil
	}
	slices.SortFunc(locations, func(a, b location) int {
		for i := range min(len(a.steps), len(b.steps)) {
			if order := compareSteps(a.steps[i], b.steps[i]); order != 0 {
				return order
			}
		}
		return cmp.Or(len(b.steps)-len(a.steps), a.match-b.match)
	})
	if len(locations) > 1 {
		x.transact()
	}
	return locations
}

// compareSteps orders the children of a container, by ascending name or descending index. Redis
// removes members in the same order.
func compareSteps(a, b step) int { return cmp.Or(bytes.Compare(a.name, b.name), b.index-a.index) }

// eachLocation calls edit for each location, and charges the resulting growth of the document to
// the command.
func (x *execution) eachLocation(locations []location, edit func(l *location)) {
	for i := 0; i < len(locations) && x.ok(); i++ {
		size := x.doc.size
		edit(&locations[i])
		if i > 0 && x.doc.size > size { // the request's size already covers the first edit
			x.call.MayGrow(int(x.doc.size - size))
		}
	}
}

// eachOutermost calls edit with the steps to each value that x.path selects, skipping values that
// are nested inside another selected value. It returns the number of calls. For a singular path, it
// calls edit exactly once, even if the value does not exist.
func (x *execution) eachOutermost(edit func(steps []step)) int {
	if x.path.singular() {
		edit(x.path.steps)
		return 1
	}
	all := x.locate()
	first := len(all) // all[first:] holds the outermost locations
	// In reverse order, each container comes just before the values nested in it, so comparing with
	// the last location kept is enough.
	for _, l := range slices.Backward(all) {
		if first == len(all) || !hasPrefix(l.steps, all[first].steps) {
			first--
			all[first] = l
		}
	}
	x.eachLocation(all[first:], func(l *location) { edit(l.steps) })
	return len(all) - first
}

func hasPrefix(steps, prefix []step) bool {
	same := func(a, b step) bool { return compareSteps(a, b) == 0 }
	return len(steps) >= len(prefix) && slices.EqualFunc(steps[:len(prefix)], prefix, same)
}

// result is the outcome of a write for one selected value. Depending on the command, it is either a
// number, such as a new length, or a text, such as a popped element.
type result struct {
	applied bool // whether the value was of the required type
	number  int
	text    []byte
}

// update calls change for each value of type t that x.path selects. change follows the rules
// described at document.edit. When update returns, x.results holds an entry for every selected
// value, regardless of its type, in the order in which the path matched them.
func (x *execution) update(t ValueType, change func(old value, r *result) value) bool {
	edit := func(steps []step, r *result) (found bool) {
		x.depth = len(steps)
		x.doc.edit(steps, func(old value) value {
			found = true
			r.applied = old.is(t)
			if !r.applied {
				return nil
			}
			return change(old, r)
		})
		return found
	}
	if x.path.singular() {
		x.results = append(x.results, result{})
		if !edit(x.path.steps, &x.results[0]) {
			x.results = x.results[:0]
		}
		return x.ok()
	}
	locations := x.locate()
	x.results = make([]result, len(locations))
	x.eachLocation(locations, func(l *location) { edit(l.steps, &x.results[l.match]) })
	return x.ok()
}

// replyResults writes x.results as an array. For a legacy path, it writes only the last applied
// result.
func (x *execution) replyResults(t ValueType, reply func(r *result)) {
	if x.path.legacy {
		if r := x.lastApplied(t); r != nil {
			reply(r)
		}
		return
	}
	x.replyAll(reply)
}

// replyAll writes x.results as an array, with null for each value that was of the wrong type.
func (x *execution) replyAll(reply func(r *result)) {
	x.w.Array(len(x.results))
	for i := range x.results {
		if x.results[i].applied {
			reply(&x.results[i])
		} else {
			x.w.Null()
		}
	}
}

// lastApplied returns the last applied result, which is the one reported for a legacy path. If
// there is none, it fails the command and returns nil.
func (x *execution) lastApplied(t ValueType) *result {
	for i := range slices.Backward(x.results) {
		if x.results[i].applied {
			return &x.results[i]
		}
	}
	x.fail(errNoSuch(t))
	return nil
}

// updateLengths calls update and replies with the new length of each value.
func (x *execution) updateLengths(t ValueType, change func(old value, r *result) value) {
	if x.update(t, change) {
		x.replyResults(t, func(r *result) { x.w.Int(int64(r.number)) })
	}
}
