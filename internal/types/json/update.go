package json

import (
	"bytes"
	"cmp"
	"slices"
)

// transact makes the edits of the open document take effect only if the whole command succeeds.
// Each of them then copies the nodes that it changes first.
func (x *execution) transact() {
	x.doc.detached = true
	x.doc.records.Detach()
	x.doc.load(x.doc.records)
}

// fitsBelow checks the depth of the parsed values, at a place with so many containers around it.
func (x *execution) fitsBelow(depth int) bool {
	return depth+x.parser.deepest <= maxDepth || x.fail(errTooDeep)
}

// location is a value that a path has selected.
type location struct {
	steps []step
	match int // its place among the matches
}

// locate returns the locations of the values that x.path selects, and prepares the document for an
// edit of each. No edit moves a value that comes later: the values in a container come before it,
// and the last elements first.
func (x *execution) locate() (all []location) {
	const locationBytes, stepBytes = 64, 40
	x.selection.eachInDocument(&x.path, func(value) bool {
		steps := slices.Concat(x.path.steps, x.selection.trail)
		size := locationBytes + stepBytes*len(steps)
		for i := len(x.path.steps); i < len(steps); i++ {
			steps[i].name = bytes.Clone(steps[i].name)
			size += len(steps[i].name)
		}
		all = append(all, location{steps, len(all)})
		return x.borrow(size) && x.work(size/8) // with its share of the sorting
	})
	if !x.ok() {
		return nil
	}
	slices.SortFunc(all, func(a, b location) int {
		for i := range min(len(a.steps), len(b.steps)) {
			if order := compareSteps(a.steps[i], b.steps[i]); order != 0 {
				return order
			}
		}
		return cmp.Or(len(b.steps)-len(a.steps), a.match-b.match)
	})
	if len(all) > 1 {
		x.transact()
	}
	return all
}

// compareSteps orders the children of one container. Redis removes members in the same order.
func compareSteps(a, b step) int { return cmp.Or(bytes.Compare(a.name, b.name), b.index-a.index) }

// eachLocation calls edit for the locations, and counts by how much the edits let the document grow.
func (x *execution) eachLocation(all []location, edit func(l *location)) {
	for i := 0; i < len(all) && x.ok(); i++ {
		size := x.doc.size
		edit(&all[i])
		if i > 0 && x.doc.size > size { // the request has paid for the first
			x.call.MayGrow(int(x.doc.size - size))
		}
	}
}

// eachOutermost calls edit with the steps to each value that x.path selects, unless the value is in
// another such value. It returns the number of calls. A singular path always causes one.
func (x *execution) eachOutermost(edit func(steps []step)) int {
	if x.path.singular() {
		edit(x.path.steps)
		return 1
	}
	all := x.locate()
	first := len(all) // all[first:] are kept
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

// result is what a write has done with one value.
type result struct {
	applied bool // the value has the right type
	number  int
	text    []byte
}

// update calls change for each value of a type that x.path selects; see document.edit. Then
// x.results has an entry for each selected value of any type, in the order of the path.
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
	all := x.locate()
	x.results = make([]result, len(all))
	x.eachLocation(all, func(l *location) { edit(l.steps, &x.results[l.match]) })
	return x.ok()
}

// replyResults writes x.results as an array, or the last applied one for a legacy path.
func (x *execution) replyResults(t ValueType, reply func(r *result)) {
	if x.path.legacy {
		if r := x.lastApplied(t); r != nil {
			reply(r)
		}
		return
	}
	x.replyAll(reply)
}

// replyAll writes x.results as an array, with null for values of another type.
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

// lastApplied returns the result for a legacy path. If there is none, the command fails.
func (x *execution) lastApplied(t ValueType) *result {
	for i := range slices.Backward(x.results) {
		if x.results[i].applied {
			return &x.results[i]
		}
	}
	x.fail(errNoSuch(t))
	return nil
}

// updateLengths is update for a command that replies with the new lengths.
func (x *execution) updateLengths(t ValueType, change func(old value, r *result) value) {
	if x.update(t, change) {
		x.replyResults(t, func(r *result) { x.w.Int(int64(r.number)) })
	}
}
