package json

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/command"
)

// replaceScalar is a shortcut of edit for the most frequent write: a number, string, boolean or null in the
// root record becomes another one. It copies the record once, and edit once for each step. It returns false
// if it does not apply or the command has failed, and has then changed nothing.
func (d *document) replaceScalar(steps []step, v value) bool {
	var containers [8]int // offsets in the root of the values that the steps begin at
	if len(steps) > len(containers) || v.tag() > tagString {
		return false
	}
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
	if old.tag() > tagString || len(root)+growth > inlineBytes {
		return false
	}
	size := d.size + d.measure(v, false) - d.measure(old, false)
	if size+dumpOverhead > d.call.MaxValue {
		return false
	}
	record := d.scratch.alloc(len(root) + growth + 2*binary.MaxVarintLen64)
	record = append(append(append(record, root[:at]...), v...), root[end:]...)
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

// inlineChild returns where the value begins and ends to which a step leads from the container at
// root[at:]. Both are equal if there is none, or if the container has records of its own.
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
