package json

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/command"
)

// replaceScalar is a fast path for the most common write, which replaces a number, string, boolean
// or null with another scalar. It applies if the value, which steps locates, is in the root record.
// That record holds all of a small document, encoded as nested values that each consist of a head
// (a type tag and a length) and a body.
//
// For example, setting $.a[0] to 100 in {"a":[1]} makes the element two bytes longer, so the
// lengths in the heads of the array and the object must each grow by two. replaceScalar copies the
// record once and patches those lengths, whereas the general method, edit, makes a copy for each
// step of the path.
//
// It returns false, without changing anything, if the fast path does not apply or the command has
// failed.
func (d *document) replaceScalar(steps []step, v value) bool {
	var containers [8]int // offsets in root of the containers along the path
	if len(steps) > len(containers) || v.tag() > tagString {
		return false
	}
	// Follow the path within the root record, remembering where each enclosing container starts.
	root := d.root
	at := 0
	end := len(root)
	for i := range steps {
		containers[i] = at
		if at, end = d.inlineChild(root, at, &steps[i]); at == end {
			return false
		}
	}
	old := root[at:end]
	growth := len(v) - len(old)
	// Only literals and inline strings have a tag that is at most tagString.
	if old.tag() > tagString || len(root)+growth > inlineBytes {
		return false
	}
	size := d.size + d.measure(v, false) - d.measure(old, false)
	if size+dumpOverhead > d.call.MaxValue {
		return false
	}
	record := d.scratch.alloc(len(root) + growth + 2*binary.MaxVarintLen64)
	record = append(append(append(record, root[:at]...), v...), root[end:]...)
	// Overwrite each container's head with its new length. Give up if a head would change in width,
	// because that would shift the bytes after it.
	for _, at := range containers[:len(steps)] {
		start, end := span(root, at)
		if head := appendHead(record[at:at], root[at:].tag(), end-start+growth); len(head) != start-at {
			return false
		}
	}
	record = appendTotals(record, size, d.nextID)
	if !d.work(lookupSteps + command.StepsOf(len(record))) {
		return false
	}
	d.key = append(d.key[:0], recordOfValue)
	d.records.Set(d.key, record)
	d.endEdit()
	return true
}

// inlineChild returns the start and end offsets of the child that s selects in the container at
// root[at:]. The offsets are equal if there is no such child or the container is not inline.
func (d *document) inlineChild(root value, at int, s *step) (from, to int) {
	start, end := span(root, at)
	switch t := root[at:].tag(); {
	case t == tagObject && s.name != nil:
		_, from, to = findMember(root[start:end], s.name)
		d.scan(to)
	case t == tagArray && s.name == nil:
		from, to = d.findElement(root[start:end], s.index)
	}
	return start + from, start + to
}
