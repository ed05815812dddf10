package json

import (
	"maps"
	"slices"
)

// tripleArgs is the number of arguments in each (key, path, value) triple of JSON.MSET.
const tripleArgs = 3

// targets holds the locations that one JSON.MSET triple writes to, and the condition that each
// location must still meet when it is written. A location is a concrete path without wildcards: a
// list of steps, each a member name or an array index.
type targets struct {
	locations []location
	cond      precondition // ifAbsent for a new member, otherwise ifPresent
}

// doMSet implements JSON.MSET key path value [key path value ...]. Like Redis, it resolves all
// paths before it writes anything. A path therefore does not match values added by earlier triples,
// and a location is skipped if an earlier triple has removed it.
//
// For example, suppose that k holds {"a":{"b":1}}. In JSON.MSET k $.a {} k $.a.b 2, the second path
// resolves to the existing member b. The first triple removes that member, so the second is
// skipped.
//
// A method of x that fails records the error, which then replaces the reply, so errors need no
// handling here.
func doMSet(x *execution) {
	if (len(x.args)-1)%tripleArgs != 0 {
		x.failArity()
		return
	}
	var resolved []targets
	for at := 1; at < len(x.args) && x.pathArg(at+1) && x.open(x.args[at]); at += tripleArgs {
		resolved = append(resolved, x.resolveTargets())
	}
	// Each triple's scratch memory is released after its write, but the resolved locations stay
	// charged.
	inUse := x.inUse
	for i, t := range resolved {
		triple := x.args[1+i*tripleArgs:]
		x.parser.reset()
		v := x.parser.parse(triple[2])
		if v == nil || !x.open(triple[0]) {
			return
		}
		// Edit a private copy of the document, so that a later failure can discard every triple's
		// changes.
		x.transact()
		x.eachLocation(t.locations, func(l *location) { x.replaceAt(l.steps, v, t.cond) })
		x.inUse = inUse
	}
	if x.ok() && x.call.RecordsSteps() {
		x.recordTriples()
	}
	x.w.OK()
}

// resolveTargets returns the locations that x.path refers to in the open document.
func (x *execution) resolveTargets() targets {
	d := &x.doc
	t := targets{cond: ifPresent}
	if d.root == nil && !x.path.isRoot() {
		x.fail(errNotAtRoot)
		return t
	}
	matches := x.eachOutermost(func(steps []step) {
		// The root and existing values can always be written. A missing array element is an error.
		// A missing member is added if its parent exists, and is skipped otherwise.
		switch last := len(steps) - 1; {
		case last < 0, d.find(d.root, steps) != nil:
		case steps[last].name == nil:
			x.fail(errIndexRange)
		case d.find(d.root, steps[:last]) == nil:
			return
		default:
			t.cond = ifAbsent
		}
		steps = slices.Clone(steps)
		for i, v := 0, d.root; i < len(steps) && x.ok(); i++ {
			// Resolve negative indexes now, because an earlier triple may change the length of the
			// array.
			if steps[i].index < 0 {
				steps[i].index += d.length(v)
			}
			v = d.child(v, steps[i])
		}
		t.locations = append(t.locations, location{steps: steps})
	})
	if matches == 0 {
		x.fail(errNotStatic)
	}
	return t
}

// recordTriples records the command in the change log as one JSON.MSET per key. The triples for a
// key cannot be split further, because all of their paths refer to the document as it was before
// the first triple.
func (x *execution) recordTriples() {
	byKey := map[string][][]byte{}
	for triple := range slices.Chunk(x.args[1:], tripleArgs) {
		byKey[string(triple[0])] = append(byKey[string(triple[0])], triple...)
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		// x.args[:1:1] is the command name. Its capacity of 1 makes append copy it instead of
		// overwriting the arguments.
		x.call.RecordCommand([]byte(key), append(x.args[:1:1], byKey[key]...))
	}
}
