package json

import (
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// The read commands in this file reply with an array of results for a JSONPath (which starts with
// $), and with a single result for a legacy path (such as ".a.b"). Their replies for a missing key
// or value vary from command to command, as they do in Redis.

// replyEach writes an array, calling reply to write an element for each value that x.path selects.
func (x *execution) replyEach(reply func(v value)) {
	w := x.w
	collection.ReplyCounted(w, w.Array, func() (n int) {
		x.eachMatch(func(v value) bool {
			reply(v)
			n++
			return !w.Exceeded()
		})
		return n
	})
}

// typedRead describes a read command that applies only to values of one type, such as JSON.STRLEN.
type typedRead struct {
	typ   ValueType
	reply func(x *execution, v value)
	// noKey and noKeyLegacy are the errors for a missing key with a JSONPath and a legacy path,
	// respectively. noValue and otherType are the errors for a legacy path that matches nothing or
	// matches a value of another type. If one of the first three is nil, the command replies with
	// null instead.
	noKey, noKeyLegacy, noValue, otherType *resp.Error
}

// do executes the command, whose arguments are "key [path]".
func (r typedRead) do(x *execution) {
	if x.maxArgs(3) && x.pathArg(2) {
		r.replyTo(x, func(v value) { r.reply(x, v) })
	}
}

// replyTo opens the document and calls reply for each selected value of the required type. For a
// JSONPath, it writes null for values of other types.
func (r *typedRead) replyTo(x *execution, reply func(v value)) {
	if !x.open(x.args[1]) {
		return
	}
	switch {
	case x.doc.root == nil && x.path.legacy:
		x.replyNullOr(r.noKeyLegacy)
	case x.doc.root == nil:
		x.replyNullOr(r.noKey)
	case x.path.legacy:
		r.replyToLegacy(x, reply)
	default:
		x.replyEach(func(v value) {
			if v.is(r.typ) {
				reply(v)
			} else {
				x.w.Null()
			}
		})
	}
}

func (r *typedRead) replyToLegacy(x *execution, reply func(v value)) {
	switch v := x.firstMatch(); {
	case v == nil:
		x.replyNullOr(r.noValue)
	case v.is(r.typ):
		reply(v)
	default:
		x.fail(r.otherType)
	}
}

// replyNullOr fails the command with err, or replies with null if err is nil. After a failure,
// execute replaces the null with the error.
func (x *execution) replyNullOr(err *resp.Error) {
	if err != nil {
		x.fail(err)
	}
	x.w.Null()
}

func replyLength(x *execution, v value) { x.w.Count(x.doc.length(v)) }

func replyNames(x *execution, v value) {
	w := x.w
	w.Array(x.doc.length(v))
	x.doc.eachMember(v, func(name []byte, _ value) bool {
		w.Bulk(unescape(name))
		return !w.Exceeded()
	})
}

// arrIndex returns the implementation of JSON.ARRINDEX key path value [start [stop]].
func arrIndex() func(x *execution) {
	read := &typedRead{
		typ:   Array,
		noKey: errNoPath, noKeyLegacy: errNoPath, noValue: errNoPath, otherType: errExpected(Array),
	}
	return func(x *execution) {
		start := x.intArg(4, 0)
		stop := x.intArg(5, 0)
		if !x.maxArgs(6) || !x.pathArg(2) {
			return
		}
		if target := x.parser.parse(x.args[3]); target != nil {
			read.replyTo(x, func(v value) { x.w.Int(int64(x.doc.indexOf(v, target, start, stop))) })
		}
	}
}

// indexOf returns the index of the first occurrence of target in array between start and stop, or
// -1 if there is none. A stop of 0 means the end of the array. As in Redis, a start past the end is
// clamped to the last element.
func (d *document) indexOf(array, target value, start, stop int64) (index int) {
	n := d.length(array)
	from := min(clampIndex(start, n), n-1)
	to := clampIndex(stop, n)
	if stop == 0 {
		to = n
	}
	index = -1
	d.eachElement(array, from, func(i int, v value) bool {
		if i < to && d.equal(v, target, true) {
			index = i
		}
		return index < 0 && i+1 < to
	})
	return index
}

// doType implements JSON.TYPE. In RESP3, its reply is wrapped in an additional array.
func doType(x *execution) {
	if !x.openAtPath() {
		return
	}
	w := x.w
	if w.Proto >= 3 {
		w.Array(1)
	}
	if x.doc.root == nil {
		w.Null()
	} else if !x.path.legacy {
		x.replyEach(func(v value) { w.BulkString(v.typeName()) })
	} else if v := x.firstMatch(); v != nil {
		w.BulkString(v.typeName())
	} else {
		w.Null()
	}
}

// replyAny writes the reply for a command that accepts values of any type, calling reply for the
// values that x.path selects. The document must exist.
func (x *execution) replyAny(reply func(v value)) {
	if !x.path.legacy {
		x.replyEach(reply)
	} else if v := x.firstMatch(); v != nil {
		reply(v)
	} else {
		x.fail(errNoPath)
	}
}

func doResp(x *execution) {
	if !x.openAtPath() {
		return
	}
	if x.doc.root == nil {
		x.w.Null()
	} else {
		x.replyAny(x.replyAsResp)
	}
}

// replyAsResp writes v as nested RESP values, in the format of JSON.RESP.
func (x *execution) replyAsResp(v value) {
	w := x.w
	d := &x.doc
	switch v.valueType() {
	case Null:
		w.Null()
	case Boolean:
		w.Simple(string(v.body()))
	case Number:
		x.convert(v.body())
		replyNumber(w, v)
	case String:
		w.Bulk(unescape(d.text(v)))
	case Array:
		w.Array(1 + d.length(v))
		w.Simple("[")
	case Object:
		w.Array(1 + 2*d.length(v))
		w.Simple("{")
	}
	if !v.isContainer() {
		return
	}
	d.eachChild(v, func(s step, child value) bool {
		if s.name != nil {
			w.Bulk(unescape(s.name))
		}
		x.replyAsResp(child)
		return !w.Exceeded()
	})
}

// replyNumber writes v as a RESP integer if it is an int64, and as a double otherwise.
func replyNumber(w *resp.Writer, v value) {
	if n, ok := intOf(v); ok {
		w.Int(n)
	} else {
		w.Double(floatOf(v))
	}
}

// doDebugMemory implements JSON.DEBUG MEMORY key [path].
func doDebugMemory(x *execution) {
	w := x.w
	d := &x.doc
	if !x.maxArgs(4) || !x.pathArg(3) || !x.open(x.args[2]) {
		return
	}
	switch {
	case d.root == nil && x.path.legacy:
		w.Int(0)
	case d.root == nil:
		w.Array(0)
	default:
		x.replyAny(func(v value) {
			if x.path.isRoot() {
				w.Int(d.size)
			} else {
				w.Int(d.measure(v, false))
			}
		})
	}
}
