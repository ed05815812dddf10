package json

import (
	"cmp"
	"math"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Reader evaluates JSONPaths outside of a command, for search. The zero value is ready to use, and keeps its buffers
// between calls. It is not safe for concurrent use, and its methods must not be called from visit.
type Reader struct {
	Limits command.Limits // for each call

	x    *execution
	call command.Call
	path []byte
}

// start prepares the next call, and returns its state.
func (r *Reader) start() *execution {
	if r.x == nil {
		r.x = newExecution()
	}
	r.x.reset()
	r.call = command.Call{MaxValue: math.MaxInt64, Limits: r.Limits}
	r.x.budget = budget{call: &r.call}
	return r.x
}

// Result returns the work of the last call, and its error: an invalid path, or a limit.
func (r *Reader) Result() (steps int64, err error) {
	if failure := cmp.Or(r.call.Refusal(), r.x.err); failure != nil {
		err = failure
	}
	return r.call.Used().Work, err
}

// CheckPath returns an error if a path has invalid syntax.
func (r *Reader) CheckPath(path []byte) error {
	x := r.start()
	x.paths.parse(path, &x.path)
	_, err := r.Result()
	return err
}

// Select calls visit for each value that a path selects in a document. text is a string without quotes and escapes,
// or else compact JSON. It is valid during the visit.
func (r *Reader) Select(records *store.Collection, path string, visit func(of ValueType, text []byte)) {
	x := r.start()
	r.path = append(r.path[:0], path...)
	x.doc.load(records)
	if !x.paths.parse(r.path, &x.path) {
		return
	}
	x.eachMatch(func(v value) bool {
		switch of := v.valueType(); {
		case of == String:
			visit(of, unescape(x.doc.text(v)))
		case v.isContainer():
			visit(of, x.printed(v))
		default:
			visit(of, v.body())
		}
		return true
	})
}

// Text returns a whole document as compact JSON. The result is valid until the next call.
func (r *Reader) Text(records *store.Collection) []byte {
	x := r.start()
	x.doc.load(records)
	return x.printed(x.doc.root)
}

func (x *execution) printed(v value) []byte {
	x.printer.text = x.printer.text[:0]
	x.printer.value(v)
	return x.printer.text
}
