package json

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements the commands that modify numbers, booleans, strings and arrays. Each command
// applies to values of one type, and leaves selected values of other types unchanged. It passes a
// change function to execution.update, which calls that function for every match of the right type.
// The function returns the replacement value and fills in the result for the reply.

// do implements JSON.NUMINCRBY, JSON.NUMMULTBY and JSON.NUMPOWBY.
func (op operation) do(x *execution) {
	if !x.pathArg(2) {
		return
	}
	operand := x.parser.parse(x.args[3])
	if operand != nil && !operand.is(Number) {
		x.fail(errBadNumber)
	}
	if !x.ok() || !x.openExisting() {
		return
	}
	change := func(old value, r *result) value {
		// Append the result to the parser's buffer, which stays valid until the reply is written.
		start := len(x.parser.out)
		x.convert(old.body())
		x.convert(operand.body())
		out, err := op.apply(x.call, x.parser.out, old, operand)
		if err != nil {
			x.fail(err)
			return nil
		}
		x.work(op.cost(x.call, operand))
		x.parser.out = out
		r.text = out[start:]
		return x.doc.exchange(old, r.text)
	}
	if x.update(Number, change) {
		x.replyNumbers()
	}
}

// replyNumbers replies with the updated numbers, as an array in RESP3 and as JSON text in RESP2.
func (x *execution) replyNumbers() {
	w := x.w
	switch {
	case w.Proto >= 3:
		x.replyAll(func(r *result) { replyNumber(w, r.text) })
		return
	case x.path.legacy:
		x.replyResults(Number, func(r *result) { w.Bulk(value(r.text).body()) })
		return
	}
	// Build the text by hand. The printer enforces limits, which must not fail the command now that
	// the document has been modified.
	text := append(x.printer.text, '[')
	for i, r := range x.results {
		if i > 0 {
			text = append(text, ',')
		}
		if r.applied {
			text = append(text, value(r.text).body()...)
		} else {
			text = append(text, "null"...)
		}
	}
	x.printer.text = append(text, ']')
	w.Bulk(x.printer.text)
}

// doToggle implements JSON.TOGGLE. It reports each new value as 1 or 0, or as "true" or "false" for
// a legacy path (one that does not start with $).
func doToggle(x *execution) {
	if !x.openAtPath() || !x.exists() {
		return
	}
	change := func(old value, r *result) value {
		toggled := falseValue
		if string(old) == falseValue {
			toggled = trueValue
			r.number = 1
		}
		return x.doc.exchange(old, append(x.doc.scratch.alloc(len(toggled)), toggled...))
	}
	if !x.update(Boolean, change) {
		return
	}
	x.replyResults(Boolean, func(r *result) {
		if x.path.legacy {
			x.w.BulkString([...]string{"false", "true"}[r.number])
		} else {
			x.w.Int(int64(r.number))
		}
	})
}

// doStrAppend implements JSON.STRAPPEND key [path] value.
func doStrAppend(x *execution) {
	// If the path is omitted, an index past the last argument makes pathArg select the root.
	pathAt := 2
	if len(x.args) == 3 {
		pathAt = len(x.args)
	}
	if !x.maxArgs(4) || !x.pathArg(pathAt) {
		return
	}
	suffix := x.parser.parse(x.args[len(x.args)-1])
	if suffix != nil && !suffix.is(String) {
		x.fail(errExpected(String))
	}
	if !x.ok() || !x.openExisting() {
		return
	}
	d := &x.doc
	x.updateLengths(String, func(old value, r *result) value {
		joined := d.scratch.build(tagString, d.text(old), suffix.body(), nil)
		r.number = d.length(joined)
		return d.exchange(old, joined)
	})
}

func doArrAppend(x *execution) {
	x.insert(x.args[3:], func(n int) int64 { return int64(n) })
}

func doArrInsert(x *execution) {
	index := x.intArg(3, 0)
	x.insert(x.args[4:], func(n int) int64 {
		if index < 0 {
			return index + int64(n)
		}
		return index
	})
}

// insert parses texts and inserts the values into each selected array. indexFor returns the
// insertion index for an array of n elements.
func (x *execution) insert(texts [][]byte, indexFor func(n int) int64) {
	if !x.pathArg(2) {
		return
	}
	for _, text := range texts {
		if x.parser.parse(text) == nil {
			return
		}
	}
	if !x.openExisting() {
		return
	}
	d := &x.doc
	values := x.parser.out
	x.updateLengths(Array, func(old value, r *result) value {
		n := d.length(old)
		at := indexFor(n)
		if at < 0 || at > int64(n) {
			x.fail(errInsertAt)
		}
		// The new elements are one level below the array. x.work also returns false if the index
		// was rejected above.
		if !x.checkDepth(x.depth+1) || !x.work(len(texts)) {
			return nil
		}
		r.number = n + len(texts)
		return d.splice(old, spliceOp{from: int(at), to: int(at), added: d.adoptAll(values)})
	})
}

// doArrPop implements JSON.ARRPOP key [path [index]]. An out-of-range index is clamped to the first
// or last element.
func doArrPop(x *execution) {
	if len(x.args) > 3 && resp.EqualFold(x.args[2], "format") {
		x.fail(errFormat)
	}
	index := x.intArg(3, -1)
	if !x.maxArgs(4) || !x.pathArg(2) || !x.openExisting() {
		return
	}
	d := &x.doc
	p := &x.printer
	change := func(old value, r *result) value {
		n := d.length(old)
		if n == 0 {
			return nil
		}
		i := min(clampIndex(index, n), n-1)
		p.reset()
		if !p.value(d.element(old, i)) || !x.call.MayReply(len(p.text)+command.ElementOverhead) {
			return nil
		}
		r.text = bytes.Clone(p.text)
		return d.removeElements(old, i, i+1)
	}
	if !x.update(Array, change) {
		return
	}
	x.replyResults(Array, func(r *result) {
		if r.text == nil {
			x.w.Null()
		} else {
			x.w.Bulk(r.text)
		}
	})
}

// doArrTrim implements JSON.ARRTRIM key path start stop. The range is inclusive.
func doArrTrim(x *execution) {
	start := x.intArg(3, 0)
	stop := x.intArg(4, 0)
	if !x.pathArg(2) || !x.openExisting() {
		return
	}
	x.updateLengths(Array, func(old value, r *result) value {
		n := x.doc.length(old)
		from := clampIndex(start, n)
		to := min(clampIndex(stop, n)+1, n)
		r.number = max(to-from, 0)
		return x.doc.keepElements(old, from, to)
	})
}
