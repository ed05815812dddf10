package json

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// execution holds the state of one running JSON command. It is cached in the command.Call, so that
// later commands can reuse its buffers.
//
// Methods that return a bool report whether the command may continue. When one returns false, the
// error has been recorded in the budget, and execute sends it as the reply. Commands can therefore
// chain their steps with &&.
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

	depth   int      // nesting depth of the value being modified
	results []result // see update
}

// execute wraps do as a Spec.Do function. If the command fails, any partial reply is replaced with
// the error.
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
			c.W.Error(x.errorReply())
		}
		// A command with several edits works on a private copy of the document (see transact).
		// Discard the copy if the command failed.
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

// reset releases large buffers and clears all references to the request, so that a large request is
// not kept alive.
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

// pathArg parses the argument at index into x.path. If the argument is missing, the path defaults
// to the root in legacy syntax.
func (x *execution) pathArg(index int) bool {
	if index >= len(x.args) {
		x.path = path{steps: x.path.steps[:0], legacy: true}
		return true
	}
	return x.paths.parse(x.args[index], &x.path)
}

// intArg parses the argument at index as an integer, and returns def if the argument is missing. If
// it is not an integer, intArg fails the command.
func (x *execution) intArg(index int, def int64) int64 {
	if index >= len(x.args) {
		return def
	}
	n, err := parse.Integer(x.args[index])
	if err != nil {
		x.fail(err)
	}
	return n
}

// maxArgs fails the command if it has more than n arguments, including the command name.
func (x *execution) maxArgs(n int) bool {
	return len(x.args) <= n || x.failArity()
}

func (x *execution) failArity() bool { return x.fail(parse.ErrArity(x.args[0])) }

// open opens the document at key, which need not exist.
func (x *execution) open(key []byte) bool {
	records := x.call.Open(key, kind)
	if records == nil {
		return x.fail(command.ErrWrongType) // overridden if a limit caused the failure
	}
	if x.doc.root != nil && x.doc.records != records {
		// Release the previous document's decompressed records. max-value-bytes bounds the size of
		// one document, but nothing bounds the total for all documents in a JSON.MSET.
		x.doc.records.ForgetDecompressed()
	}
	x.doc.load(records)
	return x.ok()
}

// openAtPath parses the arguments "key [path]" and opens the document, which need not exist.
func (x *execution) openAtPath() bool { return x.maxArgs(3) && x.pathArg(2) && x.open(x.args[1]) }

// exists fails the command if the open document does not exist.
func (x *execution) exists() bool { return x.doc.root != nil || x.fail(errNoKey) }

// openExisting opens the document at the command's key, and fails the command if it does not exist.
func (x *execution) openExisting() bool { return x.open(x.args[1]) && x.exists() }

// eachMatch calls found for each value that x.path selects. It is meant for reads only.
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
