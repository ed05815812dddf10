package json

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// execution is the state of one command. The next commands of a command.Call reuse its buffers.
type execution struct {
	budget
	args      [][]byte
	w         *resp.Writer
	doc       document
	parser    parser
	paths     pathParser
	path      path
	selection selection
	printer   printer

	depth   int      // of the value that is being changed
	results []result // see update
}

// execute returns Spec.Do for a command. If the command fails, its error replaces its reply.
func execute(do func(x *execution)) func(*command.Call) {
	return func(c *command.Call) {
		x, ok := c.Buffers[kind].(*execution)
		if !ok {
			x = newExecution()
			c.Buffers[kind] = x
		}
		x.budget = budget{call: c}
		x.args = c.Args
		x.w = c.W
		start := len(c.W.Buf)
		do(x)
		if x.err != nil {
			c.W.Buf = c.W.Buf[:start]
			c.W.Error(x.err)
		}
		if x.doc.detached && !x.ok() {
			command.Abandon(c)
		}
		x.reset()
	}
}

func newExecution() *execution {
	x := new(execution)
	x.doc.budget = &x.budget
	x.doc.scratch.budget = &x.budget
	x.parser.budget = &x.budget
	x.paths.budget = &x.budget
	x.selection.doc = &x.doc
	x.printer.doc = &x.doc
	return x
}

// reset drops large buffers, and the views into the request, which may be large.
func (x *execution) reset() {
	x.args = nil
	x.w = nil
	x.doc.detached = false
	x.parser.reset()
	x.printer.reset()
	x.paths.text = nil
	clear(x.path.steps)
	x.path = path{steps: reuse(x.path.steps)}
	x.selection.trail = nil
	clear(x.results)
	x.results = reuse(x.results)
	x.doc.root = nil
	x.doc.key = reuse(x.doc.key)
}

// pathArg parses the argument at a place as x.path. The default is the root, as a legacy path.
func (x *execution) pathArg(place int) bool {
	if place >= len(x.args) {
		x.path = path{steps: x.path.steps[:0], legacy: true}
		return true
	}
	return x.paths.parse(x.args[place], &x.path)
}

// intArg returns the integer at a place among the arguments, or absent. After an error, x has failed.
func (x *execution) intArg(place int, absent int64) int64 {
	if place >= len(x.args) {
		return absent
	}
	n, err := parse.Integer(x.args[place])
	if err != nil {
		x.fail(err)
	}
	return n
}

// atMost checks the number of arguments, with the command's name.
func (x *execution) atMost(n int) bool {
	return len(x.args) <= n || x.failArity()
}

func (x *execution) failArity() bool { return x.fail(parse.ErrArity(x.args[0])) }

// open opens the document at key, which may be absent.
func (x *execution) open(key []byte) bool {
	records := x.call.Open(key, kind)
	if records == nil {
		return x.fail(command.ErrWrongType) // a refusal takes the place of this error
	}
	if x.doc.root != nil && x.doc.records != records {
		// max-value-bytes bounds one decompressed document, but nothing bounds all documents of a JSON.MSET.
		x.doc.records.ForgetDecompressed()
	}
	x.doc.load(records)
	return x.ok()
}

// openAtPath reads the arguments key [path], and opens the document, which may be absent.
func (x *execution) openAtPath() bool { return x.atMost(3) && x.pathArg(2) && x.open(x.args[1]) }

// exists checks that the open document is present.
func (x *execution) exists() bool { return x.doc.root != nil || x.fail(errNoKey) }

// openPresent opens the document of the first argument, which must exist.
func (x *execution) openPresent() bool { return x.open(x.args[1]) && x.exists() }

// eachMatch calls found for the values that x.path selects, for a read.
func (x *execution) eachMatch(found func(v value) bool) {
	if !x.path.singular() {
		x.selection.eachInDocument(&x.path, found)
	} else if v := x.doc.find(x.doc.root, x.path.steps); v != nil {
		found(v)
	}
}

// firstMatch returns the first value that x.path selects, or nil.
func (x *execution) firstMatch() (first value) {
	x.eachMatch(func(v value) bool {
		first = v
		return false
	})
	return first
}
