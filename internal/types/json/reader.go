package json

import (
	"cmp"
	"math"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Reader evaluates JSONPaths outside of a command, so that search indexes can extract fields from
// stored documents. Select and Text do not return errors; call Result afterward to check for one.
//
// The zero value is ready to use, and it reuses its buffers between calls. A Reader is not safe for
// concurrent use, and its methods must not be called from within Select's visit callback.
type Reader struct {
	Limits command.Limits // applied to each call separately

	x    *execution
	call command.Call
	path []byte
}

// start resets the Reader for a new call and returns its execution state.
func (r *Reader) start() *execution {
	if r.x == nil {
		r.x = newExecution()
	}
	r.x.reset()
	r.call = command.Call{MaxValue: math.MaxInt64, Limits: r.Limits}
	r.x.budget = budget{call: &r.call}
	return r.x
}

// Result returns the work done by the most recent call. It also returns an error if that call had
// an invalid path or exceeded a limit.
func (r *Reader) Result() (steps int64, err error) {
	if failure := cmp.Or(r.call.Rejection(), r.x.err); failure != nil {
		err = failure
	}
	return r.call.Used().Work, err
}

// CheckPath returns an error if path is syntactically invalid.
func (r *Reader) CheckPath(path []byte) error {
	x := r.start()
	x.paths.parse(path, &x.path)
	_, err := r.Result()
	return err
}

// Select calls visit for each value that path selects in the document. For a string, text is the
// unquoted and unescaped content, and for any other value it is compact JSON. text is valid only
// until visit returns.
func (r *Reader) Select(records *store.Collection, path string, visit func(typ ValueType, text []byte)) {
	x := r.start()
	r.path = append(r.path[:0], path...)
	x.doc.load(records)
	if !x.paths.parse(r.path, &x.path) {
		return
	}
	x.eachMatch(func(v value) bool {
		switch typ := v.valueType(); {
		case typ == String:
			visit(typ, unescape(x.doc.text(v)))
		case v.isContainer():
			visit(typ, x.compactText(v))
		default:
			visit(typ, v.body())
		}
		return true
	})
}

// Text returns the entire document as compact JSON. The result is valid until the next call to any
// method of r.
func (r *Reader) Text(records *store.Collection) []byte {
	x := r.start()
	x.doc.load(records)
	return x.compactText(x.doc.root)
}

// compactText returns v as compact JSON. The result is valid until the printer is used again.
func (x *execution) compactText(v value) []byte {
	x.printer.text = x.printer.text[:0]
	x.printer.value(v)
	return x.printer.text
}
